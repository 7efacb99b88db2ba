// The console of node n1, in a cluster of three. Services use n2, and users connect to n3.
// The tests share one window and run in order.
import assert from "node:assert/strict";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import axe from "axe-core";
import { clients } from "../../node/clients.mjs";
import { accessInToken, needsDirectory } from "../../node/directory.mjs";
import { conversations, inSeconds, signToken } from "../../node/server.mjs";
import { MAY_HANG, sleep, until } from "../../node/until.mjs";
import { http, isShort, launch, newContext, shows } from "../chromium.mjs";

const admin = process.env.STATUSWIRE_ADMIN;
const shots = process.env.STATUSWIRE_SHOTS;
const patience = MAY_HANG.timeout;
const markup = "<img src=x onerror=alert(1)><b>bold</b>";
const markupUser = "<i>eve</i>&amp;";
const conversation = "order-4711";

const tokens = {};
const connections = [];
const complaints = [];
const urls = [];
let browser, page, alice;

/** Sends a request, again while the cluster is temporarily unavailable, and returns the reply. */
async function call(token, method, url, body) {
  let response, text;
  await until(async () => {
    response = await fetch(url, { method, headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" }, ...(body && { body: JSON.stringify(body) }) });
    text = await response.text();
    return response.status !== 503;
  }, () => `${method} ${url}: ${text}`, patience);
  assert.ok(response.ok, `${method} ${url}: ${text}`);
  return JSON.parse(text);
}
const operate = (method, path, body) => call(tokens.operator, method, `${admin}/v1/admin${path}`, body);
const serve = (method, path, body, token = tokens.service) => call(token, method, `${http}/v1/conversations/${conversation}${path}`, body);
const publish = (category, text, more) => serve("POST", "/statuses", { category, text, id: crypto.randomUUID(), ...more });
const tokenOf = (user) => signToken({ sub: user, exp: inSeconds(3600) });

/** Connects a user to n3 and subscribes; `heard` gets the texts, or the error. */
async function connect(user, { reconnect = true } = {}) {
  let nc;
  const options = { servers: process.env.STATUSWIRE_OTHER_WS, token: await tokenOf(user), name: crypto.randomUUID(), reconnect, maxReconnectAttempts: -1, timeout: patience };
  await until(async () => (nc = await clients[0].connect(options).catch(() => undefined)), `${user} to connect`, patience);
  connections.push(nc);
  const heard = [];
  nc.subscribe(`status.${conversation}.*`, { callback: (error, message) => heard.push(error ?? message.json().text) });
  await nc.flush();
  return { nc, heard };
}

const main = () => page.locator("main");
const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const link = (name) => page.getByRole("link", { name, exact: true }).first();
const field = (name) => page.getByLabel(name, { exact: true });
const dialog = () => page.getByRole("dialog");
const row = (text) => page.locator("tbody tr").filter({ hasText: text });
const sees = (text) => main().getByText(text).filter({ visible: true }).first().waitFor();
const loaded = () => page.locator(".loading").first().waitFor({ state: "detached" });
const open = (path) => page.goto(`${admin}/console/${path}`);

async function signIn(token) {
  await field("Token").fill(token);
  await page.keyboard.press("Enter");
}

async function switchTo(token) {
  await button("Sign out").click();
  await signIn(token);
  await button("Sign out").waitFor();
}

/** Opens the confirmation of an action, fills it in and confirms. */
async function act(name, values = {}, confirmation = name) {
  await button(name).click();
  for (const [label, value] of Object.entries(values)) await dialog().getByLabel(label, { exact: true }).fill(value);
  await button(confirmation, dialog()).click();
}

const wide = { width: 1280, height: 860 };
const phone = { width: 360, height: 740 };
const looks = [["light", "light", wide], ["dark", "dark", wide], ["phone", "light", phone], ["phone-dark", "dark", { ...phone, width: 320 }]];
let inspected = 0;

/** Checks what is shown with axe, for width and for injected markup: in one look, or in all for screenshots. */
async function inspect(name) {
  assert.equal(await page.locator("body :is(img, b, i)").count(), 0, `${name} renders markup`);
  assert.doesNotMatch(await page.locator("body").innerText(), /`/, `${name} shows backticks`);
  if (isShort) return;
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  for (const [look, colorScheme, viewport] of shots ? looks : [looks[inspected++ % looks.length]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    await page.evaluate(() => scrollTo(0, 0));
    await page.mouse.move(0, 0);
    const { violations } = await page.evaluate(() => window.axe.run({ preload: false, resultTypes: ["violations"] }));
    if (shots) await page.screenshot({ path: join(shots, `console-${name}-${look}.png`), fullPage: true, caret: "initial" });
    assert.deepEqual(violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`)), [], `${name}, ${look}`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name}, ${look}: it scrolls sideways`);
  }
  await page.setViewportSize(wide);
}

/** Presses Tab until every visible control has had the focus. */
async function tabThroughEverything(name) {
  const controls = await page.evaluateHandle(() => {
    const unreached = new Set([...document.querySelectorAll("a, button, input, select, textarea, summary")].filter((control) => control.checkVisibility()));
    unreached.delete(document.activeElement);
    addEventListener("focusin", ({ target }) => unreached.delete(target));
    return unreached;
  });
  const left = () => controls.evaluate((unreached) => [...unreached].filter((control) => control.isConnected).map((control) => control.outerHTML));
  // A date field has several stops, and live lists grow.
  for (let round = 0, missing; (missing = await left()).length > 0; round++) {
    assert.ok(round < 50, `${name}: Tab never reaches ${missing}`);
    for (const _ of missing) await page.keyboard.press("Tab");
  }
}

before(async () => {
  if (shots) await mkdir(shots, { recursive: true });
  browser = await launch();
  page = await (await newContext(browser, { viewport: wide })).newPage();
  page.setDefaultTimeout(patience);
  page.on("pageerror", (error) => complaints.push(String(error)));
  page.on("console", (message) => /content.security.policy|trusted/i.test(message.text()) && complaints.push(message.text()));
  page.on("request", (request) => urls.push(request.url()));
  page.on("framenavigated", (frame) => urls.push(frame.url()));

  for (const name of ["operator", "service"]) tokens[name] = (await readFile(join(process.env.STATUSWIRE_DATA, "keys", `${name}.token`), "utf8")).trim();
  for (const [name, role] of [["on-call", "operator"], ["support", "viewer"], ["backend", "manager"]]) {
    tokens[name] = (await operate("POST", "/keys", { name, role })).token;
  }
  const tickets = Array.from({ length: 52 }, (_, i) => ({ id: `ticket-${1000 + i}`, owner: `user-${i}` }));
  if (accessInToken) {
    await conversations.create(conversation, "alice", "--member", "bob", "--member", markupUser);
    for (const { id, owner } of tickets) {
      await conversations.create(id, owner);
      await work(id, "POST", "/statuses", { category: "info", text: "Ticket opened", id: "opened" });
    }
  } else {
    await operate("POST", "/conversations", { id: conversation, title: "Double payment", owner: "alice", members: ["bob", markupUser] });
    await operate("POST", "/imports", tickets);
  }
  await operate("PUT", "/users/spammer/block", { reason: markup });
  await operate("POST", "/revocations", { user: "carol" });
  await serve("PUT", "/runs/refund", { title: `Refund ${markup}`, timeout: "24h" });
  await publish("engine", "The order was paid twice. ", { run: "refund", append: "answer" });
  await publish("engine", "I can refund the second payment.", { run: "refund", append: "answer" });
  await serve("PUT", "/runs/refund/questions/approve", { text: "Refund 49.90 EUR?", options: ["Approve", "Reject"] });
  await publish("tool", "Looking up the payment", { metadata: { provider: "bank" } });
  await publish("error", "The payment provider timed out", { priority: "high" });
  await publish("info", markup);
  alice = await connect("alice");
  await connect(markupUser);
});

after(async () => {
  await Promise.all(connections.map((nc) => nc.close()));
  await browser?.close();
});

test("sign-in explains a token that cannot be used, and keeps the deep link", async () => {
  await open("conversations");
  for (const [token, message] of [["pässword", "starts with swk_"], [`swk_nobody_${"a".repeat(64)}`, "does not accept"], [tokens.service, "cannot use the console"]]) {
    await signIn(token);
    await page.getByRole("alert").getByText(message).waitFor();
  }
  await inspect("sign-in");
  await signIn(` ${tokens["on-call"]} `);
  await link(conversation).waitFor();
});

test("an operator pages, finds a conversation, watches a status arrive and publishes one", async () => {
  assert.equal(await page.locator("tbody tr").count(), 50);
  await button("Next").click();
  await link("ticket-1051").click();
  await sees(accessInToken ? "Ticket opened" : "Waiting for the first status");
  await page.goBack();
  await sees("Page 2");
  await page.reload();
  await sees("Page 2");
  await link("ticket-1051").waitFor();
  await field("Search").fill("nothing");
  await sees("No conversation matches");
  await field("Search").fill("ORDER");
  await link(conversation).click();
  await sees("Looking up the payment");
  await publish("progress", "Refund prepared");
  await shows(page.locator(".statuses li").first(), /Refund prepared/, patience);

  await field("Text").fill("Hello from the console");
  await field("Metadata").fill("{");
  await button("Publish").click();
  await sees("not valid JSON");
  await field("Metadata").fill('{"order": 1234567890123456789}');
  await button("Publish").click();
  await until(() => alice.heard.includes("Hello from the console"), "alice to receive the status", patience);
  await shows(page.locator(".statuses li").first(), /Hello from the console/, patience);
  await page.locator(".statuses li .seq").first().click();
  await shows(page.locator(".statuses li").first(), /1234567890123456789/, patience);
  assert.equal(await page.locator(".statuses li").filter({ hasText: "Refund prepared" }).count(), 1);

  await link("History").click();
  await page.getByRole("search").getByLabel("Priority").selectOption("high");
  await page.waitForURL(/min_priority=high/);
  await page.reload();
  await sees("timed out");
  assert.equal(await page.locator(".statuses li").count(), 1);
  assert.equal(await field("Priority").inputValue(), "high");
});

test("Why explains a refusal", async () => {
  const { heard } = await connect("mallory");
  await until(() => heard.length > 0, "the refusal", patience);
  await until(async () => (await operate("GET", "/audit?stream=security&user=mallory")).records.length > 0, "its audit record", patience);
  await link("Explain access").click();
  await field("User").fill("mallory");
  await page.keyboard.press("Enter");
  await sees("Access is denied");
  // The answer leaves out a node that replies late.
  await until(async () => {
    await loaded();
    if (await row("n3/").first().isVisible()) return true;
    await button("Explain").click();
    return false;
  }, "mallory's session", patience);
  await row("refused").getByText(`status.${conversation}.*`).first().waitFor();
});

test("a kick by keyboard closes a session on another node, and is audited under the key's name", async () => {
  const bob = await connect("bob", { reconnect: false });
  await link("Users").press("Enter");
  await row("bob").filter({ hasText: "n3/" }).filter({ hasText: "WebSocket" }).getByRole("link").press("Enter");
  await button("Kick").press("Enter");
  await dialog().waitFor();
  await inspect("kick");
  await page.keyboard.press("Escape");
  await dialog().waitFor({ state: "detached" });
  await bob.nc.flush(); // still connected
  await page.keyboard.press("Enter"); // the focus is back on the button
  await dialog().waitFor();
  await page.keyboard.type(markup);
  await page.keyboard.press("Enter");
  await page.getByText(/^Closed \d session/).waitFor();
  await until(() => bob.nc.isClosed(), "bob's connection to close", patience);

  await link("Audit").click();
  await field("Key").fill("on-call");
  await page.waitForURL(/actor=on-call/);
  await row("kicked").filter({ hasText: "on-call" }).filter({ hasText: "bob" }).filter({ hasText: "node n3" }).waitFor();
  await row("conversation_read").first().waitFor();
  await row(markup).first().waitFor();
  await call(tokens["on-call"], "POST", `${admin}/v1/admin/revocations`, { user: "dave" });
  await row("token_revoked").filter({ hasText: "dave" }).waitFor();
  if (accessInToken) return; // only a directory has members
  await call(tokens["on-call"], "PUT", `${admin}/v1/admin/conversations/ticket-1000/members/dave`);
  await row("member_added").filter({ hasText: "dave" }).waitFor();
});

const work = (id, method, path, body) => call(tokens.service, method, `${http}/v1/conversations/${id}${path}`, body);
/** Appends a text in deltas of a few characters, which splits its records and escape codes. */
const stream = (id, fields, text, size) => work(id, "POST", "/statuses", text.match(new RegExp(`.{1,${size}}`, "gs")).map((piece) => ({ category: "engine", id: crypto.randomUUID(), text: piece, ...fields })));
const record = (event) => `\u001e${JSON.stringify(event)}\n`;
async function hasTexts(selector, want) {
  let got;
  await until(async () => JSON.stringify((got = await page.locator(selector).allTextContents())) === JSON.stringify(want), () => `${JSON.stringify(want)}, not ${JSON.stringify(got)}`, patience);
}

test("chat turns of both formats read as messages", async () => {
  const turns = {
    "ai-sdk": [{ parts: [{ type: "text", text: markup }] }, `${record({ type: "tool-input-available", toolCallId: "t", toolName: "track", input: { order: 7 } })}${record({ type: "tool-output-available", toolCallId: "t", output: "packed" })}${record({ type: "text-delta", id: "0", delta: "" })}It ships today.`],
    "ag-ui": [{ content: "Thanks" }, `${record({ type: "TEXT_MESSAGE_CONTENT", messageId: "a", delta: "" })}You are welcome.${record({ type: "RUN_FINISHED" })}`],
  };
  for (const [run, [message, answer]] of Object.entries(turns)) {
    await work("ticket-1001", "PUT", `/runs/${run}`, { timeout: "1h", metadata: { format: run } });
    await stream("ticket-1001", { run, append: "input" }, record({ type: "input", messages: [{ role: "user", content: "earlier" }, { role: "user", ...message }] }), 30);
    await stream("ticket-1001", { run, append: "chat" }, answer, 5);
  }
  await visit("conversations/ticket-1001", "It ships today.");
  await hasTexts(".message > *", ["User", "Thanks", "Assistant", "You are welcome.", "User", markup, "Tool track", '{"order":7}', "Tool result", "packed", "Assistant", "It ships today."]);
});

test("deltas are joined by attempt and part, in colour, and a stuck run can be ended", async () => {
  const [id, run] = ["ticket-1002", "build/7 #a"];
  const start = (attempt) => work(id, "PUT", `/runs/${encodeURIComponent(run)}`, { title: "Build", timeout: "1h", attempt, replace: true });
  await start(1);
  await stream(id, { run, append: "log" }, "\u001b[1;31mFAIL\u001b[0m out of memory", 3);
  await start(2);
  await stream(id, { run, attempt: 2, append: "log" }, `\u001b]0;title\u0007 10%\r\u001b[K100%\r\n\u001b(B${markup}\n\u001b[3`, 3);
  await stream(id, { run, attempt: 2, append: "step", replace: true }, "1/22/2", 3);
  await visit(`conversations/${id}`, "A later attempt");
  const texts = ".run-text :is(samp, .prose)";
  await hasTexts(texts, [`100%\n${markup}\n`, "2/2", "FAIL out of memory"]);
  await stream(id, { run, attempt: 2, append: "log" }, "2mPASS", 2);
  const whole = [`100%\n${markup}\nPASS`, "2/2"];
  await hasTexts(texts, [...whole, "FAIL out of memory"]);
  assert.equal(await page.getByText("PASS", { exact: true }).evaluate((span) => getComputedStyle(span).color), "rgb(128, 221, 128)");
  await visit(`conversations/${id}/history?q=SS`, "1 delta"); // a page that has only a part of the deltas
  await hasTexts(texts, whole);

  await visit("runs", "Build");
  await shows(row("Build").locator("td"), /running\s+2\n.* ago\n\d+ (s|min)\n.* ago/, patience);
  await button(`End run ${run}`).click();
  await dialog().evaluate((opened) => opened.addEventListener("submit", () => (opened.dataset.submitted = "true")));
  await button("End run", dialog()).evaluate((confirm) => confirm.dispatchEvent(new MouseEvent("click", { detail: 2, bubbles: true, cancelable: true })));
  assert.equal(await dialog().getAttribute("data-submitted"), null, "the second click of a double click confirms");
  await dialog().getByLabel("Reason", { exact: true }).fill("stuck since noon");
  await button("End run", dialog()).click();
  await row("Build").waitFor({ state: "detached" });
  await field("State").selectOption("cancelled");
  await link("Build").click();
  await sees("stuck since noon");
  await hasTexts(texts, whole);
});

test("a worker's own attempt and replace do not change the joined text", async () => {
  const id = "ticket-1000";
  await work(id, "PUT", "/runs/own", { timeout: "1h" });
  await stream(id, { run: "own", append: "log", attempt: 2 }, "fetched", 4);
  await visit(`conversations/${id}`, "fetched");
  await stream(id, { run: "own", append: "log", attempt: 3, replace: true }, " and saved", 4);
  await hasTexts(".run-text :is(samp, .prose)", ["fetched and saved"]);
  await work(id, "POST", "/runs/own/end", { state: "completed" });
});

test("a publish that another node rejected is listed with its key", async () => {
  await assert.rejects(publish("billing", "Invoice sent"));
  await visit(`failures?conversation=${conversation}`, "Unknown category");
  await row("Unknown category").filter({ hasText: "service" }).filter({ hasText: conversation }).waitFor();
});

const runRows = "tbody tr > td:first-child > div :is(strong, a:only-child)";
const tile = (name) => page.getByRole("list", { name: "Runs" }).getByRole("link", { name });

test("the overview counts more runs than fit on a page, and each count links to its list", async () => {
  const id = "ticket-1003";
  await Promise.all(Array.from({ length: 53 }, (_, i) => work(id, "PUT", `/runs/mail-${i}`, { title: i === 0 ? "Überweisung prüfen" : "Send mail", queued: true })));
  await work(id, "PUT", "/runs/export", { title: "Export" });
  await work(id, "POST", "/runs/export/end", { state: "failed", error: { type: "OSError", message: `disk full ${markup}` } });
  await work(id, "PUT", "/runs/lost", { title: "Lost", timeout: "100ms" });
  await visit("", "cluster leader");
  await shows(page.locator(".tiles strong"), /^53\n1\n0\n2$/, patience);

  await tile("Queued runs").click();
  await until(async () => (await row("no worker").filter({ hasText: "queued" }).count()) === 50, "a page of queued runs", patience);
  await shows(row("no worker").first(), /waited \d/, patience);
  await button("Next").click();
  await until(async () => (await page.locator("tbody tr").count()) === 3, "the other queued runs", patience);
  await link("Overview").click();
  await tile("Waiting runs").click();
  await hasTexts(runRows, [`Refund ${markup}`]);
  await link("Overview").click();
  await tile("Failed runs").click();
  await hasTexts(runRows, ["Lost", "Export"]);
  await hasTexts("tbody .error", ["No worker reported in time.", `disk full ${markup}`]);
  await link("Export").click();
  await hasTexts(".run-error", [`disk full ${markup}`]);
  await sees("OSError");
});

test("a run whose worker misses its heartbeats is counted and listed as silent", async () => {
  await work("ticket-1004", "PUT", "/runs/stuck", { title: "Stuck", timeout: "30s" });
  await visit("", "cluster leader");
  await shows(tile("Silent runs").locator("strong"), /^1$/, patience);
  await tile("Silent runs").click();
  await hasTexts(runRows, ["Stuck"]);
  await work("ticket-1004", "POST", "/runs/stuck/end", { state: "completed" });
  await sees("No run is in this state");
});

test("a search finds runs beyond the first page by id, title and conversation, in any case", async () => {
  await visit("runs", "Send mail");
  assert.equal(await row("Refund").count(), 0);
  for (const [text, title] of [["ORDER-47", `Refund ${markup}`], ["üBERWEISUNG", "Überweisung prüfen"], ["MAIL-52", "Send mail"]]) {
    await field("Search").fill(text);
    await hasTexts(runRows, [title]);
  }
  await field("Search").fill("expo");
  await link("Search all runs").click();
  await hasTexts(runRows, ["Export"]);
  assert.equal(await field("State").inputValue(), "all");
  await visit("conversations/ticket-1003/runs?q=refund", "No run matches");
});

test("steps appear under their parent", async () => {
  const id = "ticket-1005";
  await work(id, "PUT", "/runs/import", { title: "Import customers", queued: true });
  await work(id, "PUT", "/runs/other", { title: "Other", timeout: "1h" });
  const parts = Array.from({ length: 11 }, (_, i) => `Part ${i}`);
  for (const [i, title] of parts.entries()) await work(id, "PUT", `/runs/part-${i}`, { title, parent: "import", timeout: "1h" });
  await work(id, "POST", "/runs/part-9/end", { state: "failed", error: "row 17 has no address" });
  await visit(`runs?conversation=${id}`, "Part 9");
  await hasTexts(runRows, ["Other", "Import customers", ...parts.slice(0, 10), "Show all 11 steps"]);
  await hasTexts(".nested .error", ["row 17 has no address"]);
  await button("11 steps: 10 running, 1 failed").press("Enter");
  await hasTexts(runRows, ["Other", "Import customers"]);
  await page.keyboard.press("Enter");
  await link("Show all 11 steps").click();
  await hasTexts(`[aria-label=Steps] ${runRows}`, parts);
  await link("Part 9").click();
  await hasTexts(".run-error", ["row 17 has no address"]);
  await link("import").click();
  await shows(page.locator(".facts > div"), /^Statequeued.*heartbeatno worker.*Duration\d.*Queue timeout24h$/s, patience);

  await visit(`runs?conversation=${id}&state=failed`, "Steps of import");
  await hasTexts(".nested strong", ["Part 9"]);
  await visit(`runs?conversation=${id}&state=running`, "Other");
  await hasTexts(runRows, ["Import customers", ...parts.filter((title) => title !== "Part 9"), "Other"]);
});

test("a job that waits for its retry is queued with its error, and a wait is no attempt", async () => {
  const id = "ticket-1006";
  for (const [attempt, release] of [[1, {}], [2, { error: "no route", retry_in: "1h" }]]) {
    await work(id, "PUT", "/runs/sync", { job: true, attempt: "next", worker: `w${attempt}`, timeout: "1h" });
    await work(id, "POST", "/runs/sync/release", { attempt, ...release });
  }
  await visit(`conversations/${id}/runs`, "queued for a retry");
  await link("sync").click();
  await hasTexts(".run-error.wait", ["no route"]);
  await shows(page.locator(".facts > div"), /^Statequeued for a retry.*Attempt1\nExpected again.*Duration\d/s, patience);
  await work(id, "PUT", "/runs/sync", { job: true, attempt: "next", worker: "w3" });
  await work(id, "POST", "/runs/sync/end", { attempt: 3, state: "completed" });
  await shows(page.locator(".facts > div"), /^Statecompleted.*Attempt2\n/s, patience);
  await hasTexts("[aria-label='Failed attempts'] .run-error", ["no route"]);
});

test("a question names its approvers, and then who answered", async () => {
  const id = "ticket-1006";
  await work(id, "PUT", "/runs/deploy", { timeout: "1h" });
  for (const [question, approvers] of [["named", ["user-6", markupUser]], ["nobody", []], ["anyone", undefined]]) {
    await work(id, "PUT", `/runs/deploy/questions/${question}`, { text: `Question ${question}`, approvers });
  }
  await visit(`conversations/${id}/runs/deploy`, "Question anyone");
  await hasTexts("[aria-label=Questions] .hint", [`Only user-6, ${markupUser} may answer.`, "Nobody may answer."]);
  await call(await tokenOf("user-6"), "POST", `${http}/v1/conversations/${id}/runs/deploy/questions/named/answer`, { value: "ship it" });
  await row("Question named").filter({ hasText: "ship it" }).getByRole("link", { name: "user-6" }).waitFor();
});

test("a deleted run leaves its open page, the list, the counts and the history", async () => {
  const id = "ticket-1007";
  await work(id, "PUT", "/runs/gone", { title: "Gone" });
  await stream(id, { run: "gone", append: "log" }, "private text", 20);
  await work(id, "POST", "/runs/gone/end", { state: "failed" });
  const { failed } = await operate("GET", "/runs/counts");
  await visit(`conversations/${id}/runs/gone`, "private text");
  await operate("DELETE", `/conversations/${id}/runs/gone`);
  await sees("This run does not exist");
  assert.equal(await main().getByText("private text").count(), 0);
  await visit(`conversations/${id}/runs`, "No runs");
  await visit("", "cluster leader");
  await shows(tile("Failed runs").locator("strong"), new RegExp(`^${failed - 1}$`), patience);

  await work(id, "PUT", "/runs/listed", { title: "Listed" });
  await work(id, "POST", "/statuses", { category: "tool", run: "listed", text: "private status" });
  await visit(`conversations/${id}/history`, "private status");
  await operate("DELETE", `/conversations/${id}/runs/listed`);
  await main().getByText("private status").waitFor({ state: "detached" });
});

test("each chart has several time labels from its first sample on, also on a phone", async () => {
  const labels = await page.evaluateHandle(() => {
    const drawn = new Map();
    const { prototype } = CanvasRenderingContext2D;
    const { clearRect, fillText } = prototype;
    prototype.clearRect = function (...area) {
      drawn.set(this.canvas, new Set());
      clearRect.apply(this, area);
    };
    prototype.fillText = function (text, x, y) {
      const half = this.measureText(text).width / 2;
      if (/\d:\d\d:\d\d/.test(text) && x >= half && x + half <= this.canvas.width) drawn.get(this.canvas).add(text);
      fillText.call(this, text, x, y);
    };
    return {
      counts: () => [...document.querySelectorAll(".plot canvas")].map((canvas) => drawn.get(canvas)?.size ?? 0),
      undo: () => void Object.assign(prototype, { clearRect, fillText }),
    };
  });
  const end = Date.parse("2020-01-01T00:00:07Z");
  const nodes = [{ node: "a", since: new Date(0).toJSON(), browsers: 0 }];
  await page.route("**/v1/admin/overview", (route) => route.fulfill({ json: { time: new Date(end).toJSON(), ready: true, latency_bounds: [], nodes } }));
  for (const seconds of [0, 100, 400, 900]) {
    const samples = seconds ? [{ time: new Date(end - seconds * 1000).toJSON(), connections: 1, published: 0, delivered: 0, refused: 0, rejected: 0 }] : [];
    await page.route("**/v1/admin/traffic", (route) => route.fulfill({ json: { latency_bounds: [], samples } }));
    for (const viewport of [{ ...phone, width: 320 }, wide]) {
      await visit("why", "Enter a user");
      await page.setViewportSize(viewport);
      await Promise.all([page.waitForResponse(/traffic$/), visit("", "1 of 1 node")]);
      const counts = () => labels.evaluate((drawn) => drawn.counts());
      await until(async () => (await counts()).filter((n) => n > 1).length === 4, async () => `labels for ${seconds} s in ${viewport.width} px: ${await counts()}`, patience);
    }
  }
  await labels.evaluate(({ undo }) => undo());
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await visit("why", "Enter a user");
});

// With access in the token, every id is a conversation.
const unusedConversation = accessInToken ? "Waiting for the first status" : "does not exist";

// Each view, with a text that shows that it has loaded.
const views = [
  ["overview", "", "3 of 3 nodes ready"],
  ["conversations", "conversations?q=ticket-100", "ticket-1009"],
  ["live", `conversations/${conversation}`, markup],
  ["history", `conversations/${conversation}/history`, markup],
  ["runs", `conversations/${conversation}/runs`, markup],
  ["run", `conversations/${conversation}/runs/refund`, "The order was paid twice. I can refund the second payment."],
  ["all-runs", "runs?q=refund", "Refund 49.90 EUR?"],
  ["steps", "runs?conversation=ticket-1005", "row 17 has no address"],
  ["parent", "conversations/ticket-1005/runs/import", "row 17 has no address"],
  ["failed-runs", "runs?state=recent_failures", "Steps of import"],
  ["failed-run", "conversations/ticket-1003/runs/export", "OSError"],
  ["retried-run", "conversations/ticket-1006/runs/sync", "no route"],
  ["approvers", "conversations/ticket-1006/runs/deploy", "Nobody may answer"],
  ["deleted-run", "conversations/ticket-1007/runs/gone", "This run does not exist"],
  ["chat", "conversations/ticket-1001", "It ships today."],
  ["log", "conversations/ticket-1002/history", "A later attempt"],
  ["failures", "failures", "Unknown category"],
  ["webhooks", "failures/webhooks", "HTTP status 404"],
  ["members", `conversations/${conversation}/members`, markupUser],
  ["sessions", "users", markupUser],
  ["user", `users?user=${encodeURIComponent(markupUser)}`, `status.${conversation}.*`],
  ["blocked", "users/blocked", markup],
  ["revoked", "users/revoked", "carol"],
  ["why", `why?user=mallory&conversation=${conversation}`, "Access is denied"],
  ["audit", "audit?user=spammer", markup],
  ["refusals", "audit/security", "mallory"],
  ["keys", "keys", "on-call"],
  ["missing", "conversations/none", unusedConversation],
];

/** Goes to a view as the back button does, without loading the console again. */
async function visit(path, text) {
  await page.evaluate(async (url) => {
    history.pushState(null, "", url);
    dispatchEvent(new PopStateEvent("popstate"));
    await new Promise(requestAnimationFrame); // until then the previous view is shown
  }, `/console/${path}`);
  await sees(text);
  await loaded();
  await page.getByRole("alert").first().waitFor({ state: "detached" });
}

for (const [name, path, text] of views) {
  test(`${name}: markup is text${isShort ? "" : ", axe finds nothing, and Tab reaches everything"}`, async () => {
    await visit(path, text);
    await inspect(name);
    if (!isShort) await tabThroughEverything(name);
  });
}

test("the charts show traffic, and a view recovers when the server is back", async () => {
  await visit("", "cluster leader");
  const values = () => page.locator(".chart").filter({ hasText: /Statuses|latency/ }).locator("dd").allTextContents();
  await until(async () => {
    await publish("info", "tick");
    await sleep(100);
    return (await values()).filter((value) => parseFloat(value) > 0).length === 4;
  }, async () => `rates and latencies; they are ${await values()}`, patience);
  await page.route("**/v1/admin/overview", (route) => route.abort());
  await sees("may be out of date");
  await inspect("unreachable");
  await page.unrouteAll();
  await sees("3 of 3 nodes ready");
});

test("rates add up the nodes, and leave out one that restarted", async () => {
  const node = (name, since, n) => ({
    node: name, since, browsers: 2,
    counters: { statuses: 10 * n, deliveries: 40 * n, rejected: n, refusals: { token: 2 * n, limit: 4 * n }, latency: [0, 10 * n, 0] },
  });
  let polls = 0;
  await page.route("**/v1/admin/overview", (route) => {
    const time = new Date(++polls * 2000).toJSON();
    const nodes = [node("a", "2020-01-01T00:00:00Z", polls), node("b", "2020-01-01T00:00:00Z", polls), node("restarting", time, polls)];
    return route.fulfill({ json: { time, node: "a", ready: true, latency_bounds: [0.01, 0.02], nodes } });
  });
  await shows(page.locator(".chart dd"), /^6\n10\n40\n15 ms\n19\.9 ms\n6\n1$/, patience);
  await page.unrouteAll();
});

test("a cluster that serves without one node is degraded, not down", async () => {
  const since = "2020-01-01T00:00:00Z";
  const nodes = [{ node: "a", since, browsers: 0 }, { node: "b", since, browsers: 0 }, { node: "c", since, browsers: 0, silent_since: since }];
  for (const [leader, verdict] of [["a", "Degraded"], [undefined, "Not ready"]]) {
    const streams = [{ name: "STATUS", leader, messages: 0, bytes: 0, max_bytes: 0 }];
    await page.route("**/v1/admin/overview", (route) => route.fulfill({ json: { time: since, ready: false, latency_bounds: [], nodes, streams } }));
    await visit("why", "Enter a user");
    await visit("", verdict);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  }
});

test("the overview shows each node's connection to the external NATS", async () => {
  const since = "2020-01-01T00:00:00Z";
  const refused = { state: "refused", server: "10.0.0.7:4222", error: "allow <b>this</b> user to subscribe" };
  for (const [state, notices] of [["active", 0], ["standby", 1]]) {
    const nodes = [{ node: "a", since, browsers: 0, external_nats: { state, server: "10.0.0.8:4222" } }, { node: "b", since, browsers: 0, external_nats: refused }];
    await page.route("**/v1/admin/overview", (route) => route.fulfill({ json: { time: since, ready: true, latency_bounds: [], nodes } }));
    await visit("why", "Enter a user");
    await visit("", `${state} 10.0.0.8:4222`);
    await page.getByText(`refused ${refused.error}`).waitFor();
    assert.equal(await page.getByText("No node receives statuses from the external NATS").count(), notices);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  }
});

test("a search continues past an empty page", async () => {
  await page.route(/v1\/admin\/audit\?.*user=sparse.*order=newest/, (route) => {
    const found = { seq: 1, time: "2020-01-01T00:00:00Z", kind: "kicked", count: 1, reason: "long ago" };
    return route.fulfill({ json: { up_to_seq: 1, ...(route.request().url().includes("cursor=older") ? { records: [found] } : { records: [], next_cursor: "older" }) } });
  });
  await visit("audit?user=sparse", "long ago");
  assert.equal(await button("Next").count(), 0);
  await page.unrouteAll();
});

test("an emptied later page does not say that the list is empty", async () => {
  await page.route("**/v1/admin/users?*", (route) => route.fulfill({
    json: route.request().url().includes("cursor=") ? { revocations: [] } : { revocations: [{ user: "first" }], next_cursor: "gone" },
  }));
  await visit("users/blocked", "first");
  await button("Next").click();
  await sees("Nothing is left on this page");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("a dialog opens again before the browser has reported that it closed", async () => {
  await visit("users?user=nobody", "Not connected");
  const closeEvents = await page.evaluateHandle(() => {
    const [closed, holding] = [[], new AbortController()];
    addEventListener("close", (event) => {
      event.stopPropagation();
      closed.push(event.target);
    }, { capture: true, signal: holding.signal });
    return { closed, holding };
  });
  try {
    await button("Kick").press("Enter");
    for (const close of [() => page.keyboard.press("Escape"), () => button("Cancel").press("Enter")]) {
      await dialog().waitFor();
      await close();
      await dialog().waitFor({ state: "detached" });
      await page.keyboard.press("Enter");
    }
    await dialog().waitFor();
  } finally {
    await closeEvents.evaluate(({ closed, holding }) => {
      holding.abort();
      for (const element of closed) element.dispatchEvent(new Event("close"));
    });
  }
  await button("Cancel", dialog()).click(); // the late events have left it open
});

test("a new view does not take the focus from a field that the user has chosen", async () => {
  await visit("keys", "on-call");
  const focused = await page.evaluate(async () => {
    document.querySelector("nav a[href$='/why']").click();
    await Promise.resolve(); // rendered, but not drawn yet
    document.querySelector("input[name=user]").focus();
    while (!document.title.startsWith("Why")) await new Promise(requestAnimationFrame); // an effect sets it
    return document.activeElement.getAttribute("name");
  });
  assert.equal(focused, "user");
});

test("a refresh that moves a row costs neither the focus nor a click", async (t) => {
  let users = ["ann", "ben", "cy", "di"];
  let requests = 0;
  await page.route("**/v1/admin/users?*", (route) => {
    requests++;
    return route.fulfill({ json: { revocations: users.map((user) => ({ user })) } });
  });
  const oldBrowser = await page.evaluateHandle(() => {
    const { moveBefore } = Element.prototype;
    Element.prototype.moveBefore = undefined;
    return { undo: () => void Object.assign(Element.prototype, { moveBefore }) };
  });
  t.after(async () => {
    await oldBrowser.evaluate(({ undo }) => undo());
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });
  await visit("users/blocked", "ann");
  await button("Unblock di").focus();
  users = ["di", "ann", "ben", "cy"];
  await hasTexts("tbody strong", users);
  assert.equal(await page.evaluate(() => document.activeElement.ariaLabel), "Unblock di");

  await button("Unblock ben").hover();
  await page.mouse.down();
  users = ["eve", ...users];
  const second = requests + 2; // it is sent once the first reply has been handled
  await until(() => requests >= second, "a refresh", patience);
  await page.mouse.up();
  await dialog().getByText("Unblock ben?").waitFor();
  await hasTexts("tbody strong", users);
  await button("Cancel").click();
});

test("Why keeps the spaces around a user id from a link", async () => {
  await visit(`why?user=alice+&conversation=${conversation}`, accessInToken ? "Not connected" : "Access is denied");
  await button("Explain").click();
  assert.equal(new URL(page.url()).searchParams.get("user"), "alice ");
});

test("an open conversation is not stale after it is created, fails or is replaced", async () => {
  const fasterRefresh = await page.evaluateHandle(() => {
    const real = window.setTimeout;
    window.setTimeout = (callback, millis) => real(callback, millis / 5);
    return { undo: () => void (window.setTimeout = real) };
  });
  await visit("conversations/%6Cate", unusedConversation);
  if (!accessInToken) await operate("PUT", "/conversations/late", { owner: "alice" });
  await operate("POST", "/conversations/late/statuses", { category: "info", text: "first life", id: "1" });
  await sees("first life");

  // While it is cut off, the view cannot notice the deletion. Afterwards the history is a mock,
  // because a replica may still have the deleted status for a moment.
  let cutOff = true;
  await page.route(/v1\/admin\/conversations\/late/, (route) => {
    if (cutOff) return route.abort();
    return route.request().url().includes("/history") ? route.fulfill({ json: { statuses: [], up_to_seq: 0 } }) : route.continue();
  });
  await sees("Interrupted");
  await operate("DELETE", "/conversations/late");
  if (!accessInToken) await operate("PUT", "/conversations/late", { owner: "bob", categories: ["billing"] });
  cutOff = false;
  await sees("Waiting for the first status");
  if (!accessInToken) await field("Category").selectOption("billing");
  await fasterRefresh.evaluate(({ undo }) => undo());
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

test("an operator blocks, unblocks and revokes", async () => {
  await visit("users?user=a%2Fb", "Not connected");
  await act("Block", { Reason: "abuse", "Message to the user": "ask support" });
  await sees("Blocked by on-call");
  const { block } = await operate("GET", "/users/a%2Fb");
  assert.deepEqual([block.reason, block.message], ["abuse", "ask support"]);
  await act("Unblock a/b", {}, "Unblock");
  await button("Block").waitFor();
  await act("Revoke tokens");
  await sees("are revoked");
});

test("an operator manages conversations and members", needsDirectory("only a directory stores conversations and members"), async () => {
  await visit("conversations", "ticket-1000");
  await act("Create conversation", { Id: "not valid", Owner: "zoë" });
  await dialog().getByRole("alert").waitFor();
  await field("Id").fill("scratch");
  await page.keyboard.press("Enter");
  await link("Members").click();
  await act("Add member", { "User id": "dave" });
  await act("Remove dave", {}, "Remove");
  await row("dave").waitFor({ state: "detached" });
  await act("Delete conversation scratch", {}, "Delete conversation");
  await page.waitForURL(/conversations$/);
});

test("the console opens a typed id, and offers no change of members", { skip: !accessInToken && "the built-in directory lists every conversation" }, async () => {
  await visit("conversations", "ticket-1000");
  assert.equal(await button("Create conversation").or(field("Member")).count(), 0);
  await act("Open conversation", { Id: "not valid" });
  await dialog().getByRole("alert").waitFor();
  await field("Id").fill("scratch");
  await page.keyboard.press("Enter");
  await field("Text").fill("Hello");
  await button("Publish").click();
  await page.locator(".statuses li").waitFor();
  await link("Members").click();
  await sees("tokens decide");
  assert.equal(await button("Add member").count(), 0);
  await visit("conversations?q=scr", "scratch");
  await link("scratch").click();
  await act("Delete conversation scratch", {}, "Delete conversation");
  await page.waitForURL(/conversations$/);
  await visit("conversations?q=scr", "No conversation matches");
});

test("Why describes a user's connections together", async () => {
  await connect("alice");
  await connect("alice");
  await until(async () => {
    await visit("keys", "on-call");
    await visit(`why?user=alice&conversation=${conversation}`, "Access decision");
    return (await row("n3/").count()) === 3; // the answer leaves out a node that replies late
  }, "alice's sessions", patience);
  const names = await page.locator(".steps li > strong").allTextContents();
  assert.deepEqual(names.filter((name) => /^(membership|grant|limits)$/.test(name)), ["membership", "grant", "limits"]);
  await sees(/each of the connections n3\/\d+, n3\/\d+, n3\/\d+/);
});

test("an operator manages keys", async () => {
  await link("Keys").click();
  await act("Create key", { Name: "temporary" });
  assert.equal((await call(await field("Token").inputValue(), "GET", `${admin}/v1/admin/whoami`)).role, "viewer");
  await inspect("token");
  await button("Done").click();
  await act("Rotate on-call", {}, "Rotate"); // its own key, and it stays signed in
  await button("Done").click();
  await page.reload();
  await act("Revoke temporary", {}, "Revoke");
  await page.getByText("Revoked the key temporary.").waitFor();
});

test("a manager sees only conversations and members", async () => {
  await switchTo(tokens.backend);
  await sees("needs an operator or viewer key");
  assert.deepEqual(await page.getByRole("navigation").getByRole("link").allTextContents(), ["Conversations"]);
  await visit(`conversations/${conversation}`, accessInToken ? "tokens decide" : markupUser);
  assert.equal(await button("Add member").count(), accessInToken ? 0 : 1);
});

test("a viewer sees every view and no action, and is signed out when the key is revoked", async () => {
  await switchTo(tokens.support);
  await page.getByText("read-only").waitFor();
  for (const [name, path, text] of views) {
    await visit(path, name === "live" || name === "history" ? "tick" : text);
    const buttons = await main().getByRole("button").allTextContents();
    assert.deepEqual(buttons.filter((label) => !/^(#\d+|Pause|Refresh|Previous|Next|Explain|Open conversation|Try again|Show earlier text|Show records|\d+ steps: .*)$/.test(label)), [], name);
  }
  await operate("DELETE", "/keys/support");
  await sees("You were signed out");
  assert.equal(await page.evaluate(() => sessionStorage.length + localStorage.length + document.cookie.length), 0);
});

test("no URL had a token or another origin, and the browser reported no error", () => {
  assert.deepEqual(urls.filter((url) => url.includes("swk_") || !url.startsWith(`${admin}/`)), []);
  assert.deepEqual(complaints, []);
});
