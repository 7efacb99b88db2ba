// The manual's pages for NATS clients, in Chromium. Only the address and the conversation differ.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, sleep, until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { replace, snippet } from "../badday/clients.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const recipe = "how-to/show-a-streamed-answer.md";
const scripts = {
  "/nats.js": readFileSync(new URL("../../node/node_modules/nats.ws/esm/nats.js", import.meta.url)),
  "/chat.mjs": snippet(recipe, "file: chat.mjs"),
};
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
  [browser, server] = await Promise.all([launch(), Server.start(undefined, `allowed_origins: ["${origin()}"]`)]);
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
  const html = replace(snippet(manualPage, "file: index.html"), { "ws://127.0.0.1:8080": server.ws, "alice-import": c });
  site = { html, token: server.tokensOf(user) };
  const publish = (texts) => Promise.all(texts.map((text) => service.request(`status.${c}.info`, JSON.stringify({ text }), MAY_HANG)));
  return { c, user, publish };
}

/** The page's pauses between connections are one second, their minimum. */
const open = (t) => openPage(t, browser, { url: origin(), before: (page) => page.addInitScript("Math.random = () => 0") });

async function expectTexts(locator, wanted) {
  const shown = async () => (await locator.allTextContents()).join("|");
  await until(async () => (await shown()) === wanted.join("|"), async () => `other texts than ${(await shown()).slice(0, 2_000)}`);
}

test("the tutorial's page shows a refused login and a refused conversation, until it has access", MAY_HANG, async (t) => {
  const { user, publish } = await begin("tutorial/nats-clients.md");
  await publish(["Hello"]);
  site.token = () => server.sign(user, 3_600, {}, "another secret");
  const page = await open(t);
  await shows(page.locator("#problem"), /^Not connected\. .*Authorization Violation.*signature/i);
  assert.ok(await page.locator("#problem").isVisible());
  site.token = server.tokensOf("mallory");
  await shows(page.locator("#problem"), /not found or not yours/);
  site.token = server.tokensOf(user);
  await expectTexts(page.locator("li"), ["Hello"]);
  assert.equal(await page.locator("#problem").textContent(), "");
});

test("an answer is whole after a reload in its middle, and can be cancelled", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  site.html += "<style>li p { display: none }</style>"; // laying out the long text would take seconds
  await publish(["The question"]);
  const run = await startRun(service, c, "answer-1");
  const deltas = [];
  const append = (text) => run.append("answer", deltas[deltas.push(text) - 1]);
  for (const text of numbered(3)) await append(text.padEnd(50_000, "x")); // too long for one reply
  await Promise.all(numbered(250).map(append));
  const page = await open(t);
  const answer = page.locator("li p");
  await expectTexts(answer, [deltas.join("")]);

  const reloaded = new AbortController();
  const streaming = (async () => {
    while (!reloaded.signal.aborted) await Promise.all([append(`${deltas.length} `), sleep(5)]);
  })();
  for (let i = 0; i < 2; i++) {
    await page.reload();
    await shows(answer, /./);
    const shown = await answer.textContent();
    assert.ok(shown.length > 150_000 && deltas.join("").startsWith(shown), "the page shows a cut answer");
  }
  reloaded.abort();
  await streaming;
  await expectTexts(answer, [deltas.join("")]);
  await expectTexts(page.locator("li small"), ["running"]);
  assert.equal(await page.locator("li").first().textContent(), "The question");

  await page.getByRole("button", { name: "Cancel" }).click();
  await expectTexts(page.locator("li small"), ["cancelling"]);
  assert.equal((await run.get()).cancel_requested, true);
  await run.end("cancelled");
  await expectTexts(page.locator("li small"), ["cancelled"]);
  assert.equal(await page.getByRole("button").count(), 0);
});

test("a new attempt replaces the answer, and deltas without a run are not shown as one", MAY_HANG, async (t) => {
  const { c } = await begin(recipe);
  const page = await open(t);
  const first = await startRun(service, c, "r");
  await first.append("answer", "wrong");
  await expectTexts(page.locator("li p"), ["wrong"]);
  await first.end("failed");
  await expectTexts(page.locator("li small"), ["failed"]);
  const second = await startRun(service, c, "r", { attempt: 2, replace: true });
  await expectTexts(page.locator("li small"), ["running"]);
  await second.publish("engine", "draft", { append: "answer", attempt: 2 });
  await second.publish("engine", "right", { append: "answer", attempt: 2, replace: true });
  for (const text of ["the", "end"]) await second.publish("engine", text, { run: "unknown", append: "answer" });
  await expectTexts(page.locator("li small"), ["running", "not available"]);
  await expectTexts(page.locator("li p"), ["right", ""]);
});

test("older statuses and answers are loaded once each, until the conversation is deleted", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  const run = await startRun(service, c, "old");
  await run.append("answer", "An old answer");
  await run.end("completed");
  await publish(numbered(270));
  const page = await open(t);
  const older = page.getByRole("button", { name: "Load older" });
  await expectTexts(page.locator("li"), numbered(200, 71));
  await older.evaluate((button) => [button.click(), button.click()]);
  await expectTexts(page.locator("li"), numbered(250, 21));
  await older.click();
  await expectTexts(page.locator("li"), ["An old answercompleted Cancel", ...numbered(270)]);
  assert.equal(await page.getByRole("button").count(), 0);
  assert.equal(await page.locator("#gap").textContent(), "");

  await server.run("conversation", "delete", c);
  await expectTexts(page.locator("li"), []);
});

test("a run that is still open is shown, although its statuses precede the history", MAY_HANG, async (t) => {
  const { c, publish } = await begin(recipe);
  await publish(["The question"]);
  const run = await startRun(service, c, "open");
  await run.append("answer", "So far");
  await Promise.all(numbered(120).map((text) => run.publish("progress", text)));
  await publish(numbered(199));
  await service.request(`status.${c}.info`, JSON.stringify({ text: "No such run", run: "unknown" }), MAY_HANG);
  const page = await open(t);
  const rows = ["So farrunning Cancel", ...numbered(199), "No such run"];
  await expectTexts(page.locator("li"), rows);
  await page.getByRole("button", { name: "Load older" }).click();
  await expectTexts(page.locator("li"), ["The question", ...rows]);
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
  await expectTexts(page.locator("li small"), Array(200).fill("running"));
  assert.equal(logins, 1);
});
