// Long logs in <statuswire-run>: what is loaded when, and that the reader's place stays.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { button, notice, stateOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const lines = (from, to) => Array.from({ length: to - from }, (_, i) => `línea ${from + i} ${".".repeat(50)}\n`).join("");
const endsAt = (n) => new RegExp(`línea ${n - 1} \\.+\n$`);
const textOf = (page) => page.locator("statuswire-run").evaluate(({ runs }) => runs[0]?.parts.log);

async function write(worker, from, to) {
  for (let at = from; at < to; at += 500) await worker.append("log", lines(at, Math.min(to, at + 500)));
}

/** Opens a run with 3,000 lines. Requests for its whole text wait in `held` until `release`. */
async function open(t, attributes, { prepare } = {}) {
  const { tag, start } = await host.team();
  const worker = await start("r", { replace: true }); // as exec and the job call do
  await write(worker, 0, 3_000);
  await prepare?.(worker);
  const held = [];
  let isHolding = true;
  const intercept = async (page) => {
    await page.addInitScript(() => {
      window.events = [];
      for (const type of ["change", "end", "question"]) addEventListener(`statuswire-${type}`, ({ detail }) => window.events.push([type, (detail.run ?? detail.runs[0]).parts?.log?.length]));
    });
    await page.routeWebSocket(/\/ws/, (socket) => {
      const server = socket.connectToServer();
      socket.onMessage((frame) => (isHolding && `${frame}`.includes('{"op":"get","run":"r"}') ? held.push(() => server.send(frame)) : server.send(Buffer.from(`${frame}`))));
    });
  };
  const release = async () => {
    await until(() => held.length > 0, "a request for the whole text");
    isHolding = false;
    for (const send of held) send();
  };
  const page = await openPage(t, browser, { url: host.page(tag(attributes)), before: intercept });
  return { page, worker, start, held, release, log: page.locator(".log") };
}

/** Scrolls up to a line, and returns a check that it is still at that place in the window. */
async function readAt(log, n) {
  await until(() => log.evaluate((box) => box.scrollTop > 0), "the log to scroll to its end");
  const line = await log.getByText(`línea ${n} `).elementHandle();
  await line.evaluate((span) => span.scrollIntoView());
  const place = await line.boundingBox();
  return async () => assert.deepEqual(await line.boundingBox(), place);
}

test("the end appears first, and events wait for the whole text", async (t) => {
  const { page, log, release } = await open(t, 'run="r"', { prepare: (worker) => worker.ask("q", "Go on?", ["Yes"]) });
  await shows(log, endsAt(3_000));
  assert.deepEqual([await page.evaluate(() => window.events), await textOf(page), await notice(page).count()], [[], undefined, 0]);
  const checkPlace = await readAt(log, 2_100);
  await release();
  await button(page, "Yes").waitFor();
  const { length } = lines(0, 3_000);
  assert.deepEqual(await page.evaluate(() => window.events), [["change", length], ["question", length]]);
  await checkPlace();
});

test("with tail, earlier text is loaded on demand while the run goes on", async (t) => {
  const { page, worker, log, held, release } = await open(t, 'run="r" tail');
  await shows(log, endsAt(3_000));
  await write(worker, 3_000, 3_010);
  await shows(log, endsAt(3_010));
  const omitted = await page.locator("statuswire-run").evaluate(({ runs }) => runs[0].omitted.log);
  assert.deepEqual([held.length, omitted + Buffer.byteLength(await textOf(page))], [0, Buffer.byteLength(lines(0, 3_010))]);
  await button(page, "Show earlier text").click();
  await button(page, "Loading…").waitFor();
  await write(worker, 3_010, 3_020);
  await shows(log, endsAt(3_020));
  await release();
  await shows(log, /^línea 0 /);
  assert.ok((await log.textContent()) === lines(0, 3_020) && (await textOf(page)) === lines(0, 3_020));
  assert.equal(await page.locator(".earlier:visible").count(), 0);
});

test("with tail, an ended run in a list loads its earlier text", async (t) => {
  const { page, log, release } = await open(t, "tail", { prepare: (worker) => worker.end("failed") });
  await button(page, "Show earlier text").click();
  await release();
  await shows(log, /^línea 0 /);
});

test("with tail, a new attempt has no earlier text", async (t) => {
  const { page, worker, start, log, release } = await open(t, 'run="r" tail');
  await shows(log, endsAt(3_000));
  await start("r", { attempt: 2 });
  await worker.publish("engine", "again", { append: "log", attempt: 2 });
  await release();
  await shows(log, /^again$/);
  assert.equal(await page.locator(".earlier:visible").count(), 0);
});

test("with tail, a part that was replaced has no earlier text", async (t) => {
  const { page, worker, log } = await open(t, 'run="r" tail');
  await button(page, "Show earlier text").waitFor();
  await worker.publish("engine", "again", { append: "log", replace: true });
  await shows(log, /^again$/);
  assert.equal(await page.locator(".earlier:visible").count(), 0);
});

test("a log does not move while the user reads further up", async (t) => {
  const { page, worker, log, release } = await open(t, 'run="r"');
  await release();
  await button(page, "Cancel").waitFor();
  const checkPlace = await readAt(log, 2_100);
  await write(worker, 3_000, 10_000);
  await until(async () => (await textOf(page)) === lines(0, 10_000), "all lines to arrive");
  await checkPlace();
  await worker.end("completed");
  await shows(stateOf(page.locator("article")), /Completed/);
  await checkPlace();
  await log.evaluate((box) => void (box.scrollTop = box.scrollHeight));
  await shows(log, /línea 2100 .*línea 8000 /s);
  await log.press("End");
  await shows(log, endsAt(10_000));
  await until(() => log.evaluate((box) => box.scrollHeight - box.scrollTop - box.clientHeight < 8), "the log to be at its end");
});
