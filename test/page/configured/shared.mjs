// `@statuswire/client/shared` in the tabs of a browser: one connection for all of a user.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connectAs, newConversation, newUser, startService, statuswire, ws } from "../../node/server.mjs";
import { until } from "../../node/until.mjs";
import { startRun } from "../../node/worker.mjs";
import { launch, launchFreezable, newContext, shows } from "../chromium.mjs";

const patienceMillis = 60_000;

let browser;
let service;
before(async () => {
  browser = await launch();
  service = await startService();
});
after(async () => {
  await service?.close();
  await browser?.close();
});

/** Lists the statuses of a conversation. The socket is an expression. */
const script = (conversation, token, socket) => `
  import { createClient } from "/mod.js";
  import { httpFallback } from "/http.js";
  import { runsOf } from "/runs.js";
  import { sharedWebSocket } from "/shared.js";
  const [line, list] = ["p", "ol"].map((name) => document.createElement(name));
  document.body.replaceChildren(line, list);
  const show = (status) => list.append(Object.assign(document.createElement("li"), { textContent: status.text }));
  const client = createClient({
    servers: ${JSON.stringify(ws)},
    token: ${JSON.stringify(token)},
    WebSocket: sharedWebSocket({ patienceMillis: ${patienceMillis}, WebSocket: ${socket} }),
    reconnect: { firstMillis: 100, lastMillis: 500 },
    pingIntervalMillis: 600_000, // so that no ping notices a frozen leader
  });
  await client.conversation(${JSON.stringify(conversation)}).subscribe({ onStatus: show });
  const latest = document.body.appendChild(document.createElement("nav"));
  await client.latest({ onChange: ({ conversations }) => (latest.textContent = conversations.get(${JSON.stringify(conversation)})?.text) });
  window.runs = runsOf(client, ${JSON.stringify(conversation)});
  line.textContent = "begun";
`;

/** A browser with a user of its own, whose conversations its tabs may follow. */
async function openBrowser(t, socket = "WebSocket", given) {
  const { user, token } = await newUser("alice");
  const context = given ?? (await newContext(browser));
  if (given === undefined) t.after(() => context.close());
  const sessions = async () => (await statuswire("session", "list", "--json", "--user", user)).split("\n").filter(Boolean);
  return {
    newConversation: () => newConversation(user),
    async open(conversation) {
      const tab = await context.newPage();
      await tab.goto(process.env.STATUSWIRE_ALLOWED); // the modules of the client
      await tab.addScriptTag({ type: "module", content: script(conversation, token, socket) });
      await shows(tab.locator("p"), /begun/, patienceMillis);
      return tab;
    },
    connections: (count) => until(async () => (await sessions()).length === count, async () => `${count} connections; there are ${await sessions()}`, patienceMillis),
  };
}

test("the tabs of a user have one connection, also when the tab that holds it is closed", { timeout: 240_000 }, async (t) => {
  const { newConversation, open, connections } = await openBrowser(t);
  const [c, other] = [await newConversation(), await newConversation()];
  const tabs = [];
  while (tabs.length < 4) tabs.push(await open(c));
  await connections(1);
  await service.publish(c, "engine", "for all");
  for (const tab of tabs) await shows(tab.locator("ol"), /^for all$/, patienceMillis);

  await tabs.shift().close(); // it was the first, and had the connection
  await service.publish(c, "engine", ", and after it");
  for (const tab of tabs) await shows(tab.locator("ol"), /^for all, and after it$/, patienceMillis);
  for (const tab of tabs) await shows(tab.locator("nav"), /^, and after it$/, patienceMillis);
  await connections(1);

  // All categories of two conversations are more than this server allows a connection.
  const alone = await open(other);
  await service.publish(other, "engine", "elsewhere");
  await shows(alone.locator("ol"), /^elsewhere$/, patienceMillis);
  await connections(2);
  await service.publish(c, "engine", ", to the end");
  for (const tab of tabs) await shows(tab.locator("ol"), /^for all, and after it, to the end$/, patienceMillis);
});

test("tabs recover from a frozen leader, which catches up when it resumes", { timeout: 240_000 }, async (t) => {
  const { newConversation, open, connections } = await openBrowser(t, "WebSocket", await launchFreezable(t));
  const c = await newConversation();
  const [leader, ...others] = [await open(c), await open(c), await open(c)];
  await leader.evaluate(() => document.addEventListener("freeze", () => (window.wasFrozen = true)));
  const devtools = await leader.context().newCDPSession(leader);
  await devtools.send("Page.setWebLifecycleState", { state: "frozen" });
  const frozenAt = Date.now();
  await service.publish(c, "engine", "while frozen");
  for (const tab of others) await shows(tab.locator("ol"), /^while frozen$/, patienceMillis);
  t.diagnostic(`recovered after ${Date.now() - frozenAt} ms`);
  await connections(2);

  await devtools.send("Page.setWebLifecycleState", { state: "active" });
  assert.ok(await leader.evaluate(() => window.wasFrozen));
  await service.publish(c, "engine", ", and after");
  for (const tab of [leader, ...others]) await shows(tab.locator("ol"), /^while frozen, and after$/, patienceMillis);
  await connections(1);
});

test("where no WebSocket opens they share one over HTTP", { timeout: 240_000 }, async (t) => {
  const blocked = `httpFallback({ WebSocket: class { constructor() { setTimeout(() => this.onclose()); } close() {} } })`;
  const { newConversation, open, connections } = await openBrowser(t, blocked);
  const c = await newConversation();
  const tabs = [await open(c), await open(c)];
  await service.publish(c, "engine", "over HTTP");
  for (const tab of tabs) await shows(tab.locator("ol"), /^over HTTP$/, patienceMillis);
  for (const tab of tabs) await shows(tab.locator("nav"), /^over HTTP$/, patienceMillis);
  await connections(3); // one stream for the conversation, and one for each tab's feed
});

test("tabs follow one run on their one connection, and either may answer", { timeout: 240_000 }, async (t) => {
  const own = await openBrowser(t);
  const c = await own.newConversation();
  const nc = await connectAs("service");
  t.after(() => nc.close());
  const worker = await startRun(nc, c, "r");
  const tabs = [await own.open(c), await own.open(c)];
  for (const tab of tabs) {
    await worker.append("answer", "word ");
    await tab.evaluate(() => void runs.follow("r", { onChange: ({ run }) => (document.querySelector("p").textContent = `${run?.state}: ${run?.parts.answer}`) }));
  }
  await worker.ask("q", "Send?");
  await tabs[1].evaluate(() => runs.answer("r", "q", true));
  await worker.append("answer", "sent");
  await worker.end("completed");
  for (const tab of tabs) await shows(tab.locator("p"), /^completed: word word sent$/, patienceMillis);
  await own.connections(1);
});
