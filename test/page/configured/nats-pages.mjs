// The manual's pages for NATS clients, in Chromium. Only the address and the conversation differ.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, sleep, until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { natsPage, snippet } from "../badday/clients.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const tutorial = "tutorial/nats-clients.md";
const recipe = "how-to/show-a-streamed-answer.md";
const scripts = { "/nats.js": readFileSync(new URL("../../node/node_modules/nats.ws/esm/nats.js", import.meta.url)) };
const numbered = (count, from = 1) => Array.from({ length: count }, (_, i) => `#${from + i} `);

let application, browser, server, service;
/** What the application serves for the current test. */
let site;

before(async () => {
  application = createServer(async ({ url }, response) => {
    if (url === "/token") return response.end(await site.token());
    response.setHeader("Content-Type", `text/${url in scripts ? "javascript" : "html"}; charset=utf-8`);
    return response.end(scripts[url] ?? site.html);
  }).listen(0, "127.0.0.1");
  await once(application, "listening");
  [browser, server] = await Promise.all([launch(), Server.start(undefined, `allowed_origins: ["${origin()}"]\nretention { max_bytes: 1MB }`)]);
  service = await server.service();
});

after(async () => {
  await browser?.close();
  await server?.close();
  application.close();
});

const origin = () => `http://127.0.0.1:${application.address().port}`;

async function begin(manualPage) {
  const { user } = await server.newUser();
  const c = await server.newConversation(user);
  const html = natsPage(manualPage, { ws: server.ws, conversation: c }, {});
  site = { html, token: server.tokensOf(user) };
  const publish = (texts) => Promise.all(texts.map((text) => service.request(`status.${c}.info`, JSON.stringify({ text }), MAY_HANG)));
  return { c, user, publish };
}

/** The page's pauses between connections are one second, their minimum. */
const open = (t, onSocket = () => {}) =>
  openPage(t, browser, { url: origin(), before: (page) => page.on("websocket", onSocket).addInitScript("Math.random = () => 0") });

async function expectTexts(locator, wanted) {
  const shown = async () => (await locator.allTextContents()).join("|");
  await until(async () => (await shown()) === wanted.join("|"), async () => `other texts than ${(await shown()).slice(0, 2_000)}`);
}

/** Fills the store with other conversations, none of which exceeds its share. Runs stay. */
async function displaceStatuses(c) {
  for (let i = 0; i < 24; i++) {
    const other = await server.newConversation("somebody");
    await service.request(`status.${other}.info`, JSON.stringify({ text: "x".repeat(55_000) }), MAY_HANG);
  }
  const headers = { Authorization: `Bearer ${await site.token()}` };
  const history = async () => (await fetch(`${server.http}/v1/conversations/${c}/history`, { headers })).text();
  await until(async () => (await history()).startsWith('{"end":'), "an empty history");
}

const rowsOf = (page) => page.locator("#statuses > li:not(:empty, .older)");
const statesOf = (page) => page.locator("li > b");

test("statuses and answers take 30 lines, and the controls 60 more", () => {
  const linesOf = (page, file) => snippet(page, `file: ${file}`).split("\n").filter(Boolean).length;
  assert.ok(linesOf(tutorial, "follow.mjs") <= 30);
  assert.ok(linesOf(recipe, "index.html") <= 60);
});

test("the tutorial's page shows a refused login and a refused conversation, until it has access", MAY_HANG, async (t) => {
  const { user, publish } = await begin(tutorial);
  await publish(["Hello"]);
  site.token = () => server.sign(user, 3_600, {}, "another secret");
  const page = await open(t);
  await shows(page.locator("#notice"), /^Not connected\. .*Authorization Violation.*signature/i);
  assert.ok(await page.locator("#notice").isVisible());
  site.token = server.tokensOf("mallory");
  await shows(page.locator("#notice"), /not found or not yours/);
  site.token = server.tokensOf(user);
  await expectTexts(page.locator("li"), ["Hello"]);
  assert.equal(await page.locator("#notice").textContent(), "");
});

test("an answer is whole after a reload in its middle, and can be cancelled", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  site.html += "<style>pre { display: none }</style>"; // laying out the long text would take seconds
  await publish(["The question"]);
  const run = await startRun(service, c, "answer-1", { title: "Answer" });
  const deltas = [];
  const append = (text) => run.append("answer", deltas[deltas.push(text) - 1]);
  for (const text of numbered(2)) await append(text.padEnd(50_000, "x"));
  await Promise.all(numbered(250).map(append));
  const page = await open(t);
  const answer = page.locator("pre");
  await expectTexts(answer, [deltas.join("")]);

  const reloaded = new AbortController();
  const streaming = (async () => {
    while (!reloaded.signal.aborted) await Promise.all([append(`${deltas.length} `), sleep(5)]);
  })();
  for (let i = 0; i < 2; i++) {
    await page.reload();
    await expectTexts(statesOf(page), ["Answer (running)"]);
    const shown = await answer.textContent();
    assert.ok(shown.length > 100_000 && deltas.join("").startsWith(shown), "the page shows a cut answer");
  }
  reloaded.abort();
  await streaming;
  await expectTexts(answer, [deltas.join("")]);
  assert.equal(await rowsOf(page).first().textContent(), "The question");

  await page.getByRole("button", { name: "Cancel" }).click();
  await page.getByText("Cancelling…").waitFor();
  assert.equal((await run.get()).cancel_requested, true);
  await run.end("cancelled");
  await expectTexts(statesOf(page), ["Answer (cancelled)"]);
  assert.equal(await page.getByRole("button").count(), 0);
});

test("a new attempt replaces the answer, and a delta without a run is a status", MAY_HANG, async (t) => {
  const { c } = await begin(recipe);
  const page = await open(t);
  const first = await startRun(service, c, "r", { title: "R" });
  await first.append("answer", "wrong");
  await first.append("thought", "old");
  await expectTexts(page.locator("pre"), ["wrong", "old"]);
  await first.end("failed", { error: "<i>No luck</i>" });
  await expectTexts(rowsOf(page), ["R (failed)<i>No luck</i>wrongold"]);
  const second = await startRun(service, c, "r", { attempt: 2, replace: true, title: "R" });
  await second.publish("engine", "draft", { append: "answer", attempt: 2 });
  await second.publish("engine", "right", { append: "answer", attempt: 2, replace: true });
  await second.publish("engine", "stray", { run: "unknown", append: "answer" });
  await expectTexts(rowsOf(page), ["R (running)Cancelright", "stray"]);
});

test("older statuses and answers are loaded once each, and stay when the token expires", MAY_HANG, async (t) => {
  const { c, user, publish } = await begin(recipe);
  const run = await startRun(service, c, "old", { title: "Old" });
  await run.append("answer", "An old answer");
  await run.end("completed");
  await publish(numbered(270));
  let { token } = site;
  let logins = 0;
  site.token = () => {
    logins++;
    return token();
  };
  let hasAcknowledged = false;
  const onFrame = ({ payload }) => (hasAcknowledged ||= String(payload).includes("PONG"));
  const page = await open(t, (socket) => socket.on("framesent", onFrame));
  const older = page.getByRole("button", { name: "Load older" });
  await expectTexts(rowsOf(page), numbered(200, 71));
  await older.evaluate((button) => [button.click(), button.click()]);
  await expectTexts(rowsOf(page), numbered(250, 21));
  await older.click();
  const rows = ["Old (completed)An old answer", ...numbered(270)];
  await expectTexts(rowsOf(page), rows);
  assert.equal(await page.getByRole("button").count(), 0);

  await page.evaluate("scrollTo(0, 1000)");
  await until(() => hasAcknowledged, "the page to acknowledge the history");
  token = () => server.sign(user, 3, { conversations: [c] });
  await server.run("session", "kick", "--user", user);
  await until(() => logins === 2, "a login with a short token");
  token = server.tokensOf(user);
  await until(() => logins === 3, "a login after its expiry");
  await publish(["later"]);
  await expectTexts(rowsOf(page), [...rows, "later"]);
  assert.ok((await page.evaluate("scrollY")) > 900);

  await server.run("conversation", "delete", c);
  await expectTexts(rowsOf(page), []);
});

test("a run that is still open is shown, although its statuses precede the history", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  await publish(["The question"]);
  const run = await startRun(service, c, "open", { title: "Open" });
  await run.append("answer", "So far");
  await run.publish("tool", "first");
  await publish(numbered(199));
  await run.publish("tool", "second");
  const page = await open(t);
  await expectTexts(rowsOf(page), ["Open (running)CancelSo farsecond", ...numbered(199)]);
  await page.getByRole("button", { name: "Load older" }).click();
  await expectTexts(rowsOf(page), ["The question", "Open (running)CancelSo farfirstsecond", ...numbered(199)]);
});

test("a job shows its steps and its question, also after its statuses have expired", MAY_HANG, async (t) => {
  const { c } = await begin(recipe);
  const job = await startRun(service, c, "job", { title: "Refund" });
  const step = await startRun(service, c, "job/check", { title: "Check", parent: "job" });
  await step.append("log", "Checked");
  await step.end("completed");
  const ask = (question, fields) => service.request(`status.${c}._run`, JSON.stringify({ op: "ask", run: "job", question, ...fields }), MAY_HANG);
  await ask("go", { text: "Refund it?", options: ["yes", "no"] });
  await ask("why", { text: "Why?" });
  const page = await open(t);
  page.on("dialog", (dialog) => dialog.accept("Broken"));
  async function expectJob(state, controls) {
    await expectTexts(page.locator("#statuses > li > b"), [`Refund (${state})`]);
    await expectTexts(page.locator("#statuses > li > ol > li"), ["Check (completed)Checked"]);
    await expectTexts(page.locator("#statuses > li > div > *"), controls);
  }
  const waiting = ["Refund it? (open)", "yes", "no", "Why? (open)", "Answer", "Cancel"];
  await expectJob("waiting", waiting);

  await displaceStatuses(c);
  await page.reload();
  await expectJob("waiting", waiting);
  await page.getByRole("button", { name: "yes" }).click();
  await page.getByText(/Refund it\? \(.*: yes\)/).waitFor();
  await page.getByRole("button", { name: "Answer" }).click();
  await page.getByText(/Why\? \(.*: Broken\)/).waitFor();
  await job.end("completed");
  const answers = await page.locator("#statuses > li > div > p").allTextContents();
  await expectJob("completed", answers);

  await displaceStatuses(c);
  await page.reload();
  await expectJob("completed", answers);
});

test("older runs and steps keep their order, and a deleted run stops nothing", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  async function answer(id, options) {
    const run = await startRun(service, c, id, { title: id, ...options });
    for (const part of ["reasoning", "answer"]) await run.append(part, part[0]);
    await run.end("completed");
  }
  await answer("expired");
  await displaceStatuses(c);
  for (const id of ["a1", "a2", "gone", "again"]) {
    await publish([`before ${id}`]);
    await answer(id);
  }
  for (const id of ["gone", "again"]) await server.run("run", "delete", c, id);
  const job = await startRun(service, c, "job", { title: "job" });
  for (const id of ["s1", "s2"]) await answer(id, { parent: "job" });
  await publish(numbered(200));
  await answer("s3", { parent: "job" });
  await job.end("failed", { error: { code: 7 } });
  await service.request(`status.${c}._run`, JSON.stringify({ op: "start", run: "again", title: "again", queued: true }), MAY_HANG);
  const page = await open(t);
  await expectTexts(statesOf(page), ["job (failed)", "s3 (completed)", "again (queued)"]);
  await page.getByRole("button", { name: "Load older" }).click();
  const done = (id) => `${id} (completed)ra`;
  const older = [done("expired"), "Some statuses may be missing.", "before a1", done("a1"), "before a2", done("a2"), "before gone", "before again"];
  const rows = [...older, ...numbered(200), `job (failed){"code":7}${["s1", "s2", "s3"].map(done).join("")}`, "again (queued)Cancel"];
  await expectTexts(rowsOf(page), rows);
});

test("more than a hundred runs whose statuses have expired can all be loaded", MAY_HANG, async (t) => {
  const { c } = await begin(recipe);
  const complete = async (id, options) => (await startRun(service, c, id, { title: id, ...options })).end("completed");
  await complete("first");
  const job = await startRun(service, c, "job", { title: "job" });
  for (const id of numbered(102)) await complete(id, { parent: "job" });
  await job.end("completed");
  await displaceStatuses(c);
  const page = await open(t);
  const titles = (ids) => ids.map((id) => `${id} (completed)`);
  await expectTexts(statesOf(page), titles(["first", "job", ...numbered(100, 3)]));
  const older = page.getByRole("button", { name: "Load older" });
  await older.click();
  await older.click();
  await expectTexts(statesOf(page), titles(["first", "job", ...numbered(102)]));
});

test("a history of many runs loads on one connection", MAY_HANG, async (t) => {
  const { c } = await begin(recipe);
  await Promise.all(numbered(200).map((_, i) => service.request(`status.${c}._run`, JSON.stringify({ op: "start", run: `r${i}`, queued: true }), MAY_HANG)));
  const { token } = site;
  let logins = 0;
  site.token = () => {
    logins++;
    return token();
  };
  const page = await open(t);
  await expectTexts(statesOf(page), Array(200).fill(" (queued)"));
  assert.equal(logins, 1);
});
