// A job's bar, and what remains of its failed attempts.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { checkLooks, stepOf } from "../element-parts.mjs";
import { startHost } from "../host.mjs";

let browser, host;
before(async () => ([browser, host] = await Promise.all([launch(), startHost()])));
after(() => Promise.all([browser?.close(), host?.close()]));

const progress = (worker, step) => worker.publish("progress", "Rows", { metadata: { step, total_steps: 100 } });

for (const [name, queues, want] of [
  ["steps in a row have no total until the end", "none", [100]],
  ["nor have steps that are queued one by one", "each", [100]],
  ["the bar of queued steps never goes back", "all", [0, 11, 33, 44, 67, 78, 100]],
]) {
  test(name, async (t) => {
    const { tag, start } = await host.team();
    const job = await start("r");
    const queue = (id) => start(id, { parent: "r", queued: true });
    const page = await openPage(t, browser, { url: host.page(tag('run="r"')) });
    await page.locator(".run > .body").evaluate((body) => {
      window.seen = [];
      new MutationObserver(() => {
        const bar = body.querySelector(":scope > .progress > .bar:not([hidden])");
        const percent = bar && Math.round(100 * bar.position);
        if (bar && percent !== window.seen.at(-1)) window.seen.push(percent);
      }).observe(body, { subtree: true, attributes: true });
    });
    const seen = () => page.evaluate(() => window.seen);
    if (queues === "all") {
      for (const id of "abc") await queue(id);
      await shows(page.locator(".count"), /0 of 3/);
    }
    for (const id of "abc") {
      if (queues === "each") await queue(id);
      const step = await start(id, { parent: "r" });
      await progress(step, 100 / 3);
      await shows(stepOf(page, id), /Rows33\.3 of 100/);
      await progress(step, 10);
      await shows(stepOf(page, id), /Rows10 of 100/);
      await step.end("completed");
      await shows(stepOf(page, id), /Completed/);
    }
    await job.end("completed");
    await until(async () => (await seen()).at(-1) === 100, "a full bar");
    assert.deepEqual(await seen(), want);
  });
}

test("the element and the commands agree on a retry and its cause", async (t) => {
  const { c, tag, start } = await host.team();
  const take = (worker) => start("r", { job: true, attempt: "next", worker });
  const page = await openPage(t, browser, { url: host.page(tag('run="r"')) });
  await (await take("a")).send({ op: "release" });
  await (await take("b")).send({ op: "release", attempt: 2, error: { message: "<b>busy</b>" } });
  await (await take("c")).end("completed", { attempt: 3 });
  const want = /^rCompletedAttempt 2.*Attempt 1 failed\. Error: <b>busy<\/b>/;
  await shows(page.locator(".run"), want);
  await page.reload();
  await shows(page.locator(".run"), want);
  await checkLooks(page, "retried");
  assert.match(await host.server.run("run", "show", c, "r"), /attempt +2\nearlier +attempt 1 failed at .*busy/);
  assert.match(await host.server.run("run", "list", "--conversation", c), /completed +2 /);
  assert.deepEqual((await host.server.run("tail", c, "--no-follow")).match(/attempt \d/g), ["attempt 2"]);
  await page.locator("statuswire-run").evaluate((element) => (element.labels = { retries: "Retry {retries}" }));
  await shows(page.locator(".attempt"), /^Retry 1$/);
});

test("a list does not show a completion before the run's text has arrived", async (t) => {
  const { tag, start } = await host.team();
  const job = await start("r");
  await job.append("answer", "Do ");
  const asksForText = /\.history |\{"op":"get","run":"r"\}/;
  const held = [];
  let isHolding = false;
  const intercept = (page) => page.routeWebSocket(/\/ws/, (socket) => {
    const server = socket.connectToServer();
    socket.onMessage((frame) => (isHolding && asksForText.test(`${frame}`) ? held.push(() => server.send(frame)) : server.send(frame)));
  });
  const page = await openPage(t, browser, { url: host.page(tag("")), before: intercept });
  await shows(page.locator(".text"), /^Do $/);

  isHolding = true;
  await job.send({ op: "start", attempt: 2 });
  await job.publish("engine", "Do not deploy.", { append: "answer", attempt: 2 });
  await job.end("completed", { attempt: 2 });
  await until(() => page.locator("statuswire-run").evaluate(({ runs }) => runs[0].state === "completed"), "the list to know of the end");
  await until(() => held.length > 0, "a request for the text");
  assert.deepEqual(await page.locator(".state").allTextContents(), ["Running"]);

  isHolding = false;
  for (const send of held) send();
  await shows(page.locator(".state"), /^Completed$/);
  assert.deepEqual(await page.locator(".text").allTextContents(), ["Do not deploy."]);
});
