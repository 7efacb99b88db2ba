// The examples of the chat and agent how-tos, as they are printed, in Chromium.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { build, preview } from "../../../client/node_modules/vite/dist/node/index.js";
import { newProject, root, sdkVersion } from "../../node/client/peers.mjs";
import { freePort } from "../../node/client/port.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const slow = { timeout: 5 * MAY_HANG.timeout };

let browser;
let server;
let serviceToken;
before(async () => {
  [browser, server] = await Promise.all([launch(), Server.start()]);
  serviceToken = await readFile(join(server.data, "keys", "service.token"), "utf8");
  process.env.VITE_TOKEN = await server.sign("alice", 3_600);
}, slow);
after(() => Promise.all([browser?.close(), server?.close()]));

/** Builds and serves a Vite project that has the client, the AI SDK and React. */
async function project(t, files, { minify = false } = {}) {
  const { folder, remove } = await newProject(sdkVersion);
  t.after(remove);
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text.replaceAll("http://127.0.0.1:8080", server.http));
  await build({ root: folder, logLevel: "error", build: { minify } });
  const site = await preview({ root: folder, logLevel: "error", preview: { host: "127.0.0.1", port: await freePort() } });
  t.after(() => void site.close());
  return { folder, url: site.resolvedUrls.local[0] };
}

/** Runs a Node program until it ends, or the test does. */
function start(t, cwd, args, env) {
  const child = spawn(process.execPath, args, { cwd, env, stdio: ["pipe", "pipe", "inherit"] });
  let printed = "";
  child.stdout.on("data", (text) => (printed += text));
  t.after(() => child.kill("SIGKILL"));
  return { child, exited: once(child, "exit"), prints: (text) => until(() => printed.includes(text), () => `${text}; it printed ${printed}`, MAY_HANG.timeout) };
}

const tab = (t, url) => openPage(t, browser, { url, before: (page) => page.setDefaultTimeout(MAY_HANG.timeout) });
const sees = (page, selector, pattern) => shows(page.locator(selector), pattern, MAY_HANG.timeout);

const clientModule = 'import { createClient } from "@statuswire/client";\nexport const client = createClient({ servers: "/ws", token: import.meta.env.VITE_TOKEN });';

const chatPage = `
  import { createElement as h, StrictMode, useState } from "react";
  import { createRoot } from "react-dom/client";
  import { StatuswireProvider } from "@statuswire/client/react";
  import { useRun, useRuns } from "@statuswire/client/react/runs";
  import { useAgent } from "./chat.js";
  import { client } from "./client.js";

  function Chat({ id }) {
    const { messages, status, error, sendMessage, stop } = useAgent(id);
    const { run, answer } = useRun("chat", useRuns("chat", { states: ["waiting"] }).runs[0]?.id);
    const open = Object.values(run?.questions ?? {}).filter(({ state }) => state === "open");
    return h("main", null,
      h("p", { id: "status" }, status, error && ": " + error.message),
      h("p", { id: "messages" }, messages.map(({ parts }) => parts.map((part) => part.text ?? part.output ?? "").join("")).join("|")),
      ["count", "deploy"].map((text) => h("button", { key: text, id: text, onClick: () => sendMessage({ text }) }, text)),
      h("button", { id: "stop", onClick: stop }, "stop"),
      open.map((one) => h("button", { key: one.id, id: "approve", onClick: () => answer(one.id, "yes") }, one.text)));
  }
  function Page() {
    const [id, setId] = useState("chat");
    return h("div", null, id && h(Chat, { id }), ["chat", "other", ""].map((to) => h("button", { key: to, id: "to-" + to, onClick: () => setId(to) }, "go")));
  }
  createRoot(document.getElementById("root")).render(h(StrictMode, null, h(StatuswireProvider, { client }, h(Page))));`;

// To "count" the model says a word, and then what the test writes to its standard input.
const mockModel = `
  import { jsonSchema, tool } from "ai";
  import { MockLanguageModelV3 } from "ai/test";

  const finish = { type: "finish", finishReason: { unified: "tool-calls" }, usage: { inputTokens: {}, outputTokens: {} } };
  export const model = new MockLanguageModelV3({
    doStream: async ({ prompt, abortSignal }) => ({ stream: new ReadableStream({
      start(controller) {
        const say = (text) => controller.enqueue({ type: "text-delta", id: "0", delta: String(text) });
        controller.enqueue({ type: "text-start", id: "0" });
        if (prompt.at(-1).content.at(-1).text === "deploy") {
          say("Asking. ");
          for (const part of [{ type: "text-end", id: "0" }, { type: "tool-call", toolCallId: "t1", toolName: "deploy", input: "{}" }, finish]) controller.enqueue(part);
          return controller.close();
        }
        say("one");
        process.stdin.on("data", say);
        abortSignal.addEventListener("abort", () => {
          process.stdin.off("data", say);
          console.log("model aborted");
        });
      },
    }) }),
  });
  export const toolsFor = (run) => ({
    deploy: tool({ inputSchema: jsonSchema({ type: "object" }), execute: async () => "Approved by " + (await run.ask("Deploy?", { options: ["yes", "no"] })).user }),
  });`;

const routeServer = `
  import { createServer } from "node:http";
  const { POST } = await import(process.argv[2]);
  createServer(async (request, response) => {
    const { status } = await POST(new Request("http://127.0.0.1/", { method: "POST", body: request, duplex: "half" }));
    response.writeHead(status, { Connection: "close" }).end();
  }).listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));`;

const snippetsOf = async (...path) => [...(await readFile(join(root, ...path), "utf8")).matchAll(/```js\n([^]*?)```/g)].map(([, text]) => text);
const chatSnippet = async (call) => (await snippetsOf("docs", "how-to", "build-a-chat.md")).find((text) => text.includes(call));

/** The how-to's back end, with the change that it prescribes for `chatTransport`. */
async function transportRoute() {
  const shared = await chatSnippet("streamChat(");
  const route = shared.replace(/publisher, \{ chatId, runId, after, [^}]*\}/, "publisher, { chatId, runId }");
  assert.notEqual(route, shared);
  return route;
}

/** For a page whose back end listens on this port. */
const siteFiles = (port) => ({
  "index.html": '<div id="root"></div><script type="module" src="./page.js"></script>',
  "vite.config.js": `export default { server: { proxy: { "/api": "http://127.0.0.1:${port}", "/ws": { target: "${server.http}", ws: true, changeOrigin: true, rewriteWsOrigin: true } } } };`,
  "model.js": mockModel,
  "worker.js": routeServer,
});

test("the how-to's transport: send, leave, reload, stop, send again, approve from a second tab, kill the worker", slow, async (t) => {
  const [chat, route] = await Promise.all([chatSnippet("chatTransport("), transportRoute()]);
  const withTimeout = (millis) => route.replace("publisher, { chatId, runId", `publisher, { timeoutMillis: ${millis}, chatId, runId`);
  assert.notEqual(withTimeout(1), route);
  const port = await freePort();
  await server.run("conversation", "create", "chat", "--owner", "alice");
  const { folder, url } = await project(t, {
    ...siteFiles(port),
    "client.js": clientModule,
    "page.js": chatPage,
    "chat.js": chat,
    // The timeout is the only change: too long for a slow machine to reach, or short enough to wait for.
    "route.js": withTimeout(3_600_000),
    "impatient.js": withTimeout(2_000),
  });
  const startWorker = async (file) => {
    const worker = start(t, folder, ["worker.js", file], { PORT: port, STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: serviceToken });
    await worker.prints("listening");
    return worker;
  };
  const [worker, page] = await Promise.all([startWorker("./route.js"), tab(t, url)]);

  await page.click("#count");
  await sees(page, "#messages", /^count\|one$/);
  await sees(page, "#status", /^streaming$/);

  // useChat calls stop() when the id changes and when the component unmounts: in the tab that asked, then in one that resumed.
  for (const away of ["#to-other", "#to-"]) {
    await page.click(away);
    await sees(page, "#messages", /^$/);
    await page.click("#to-chat");
    await sees(page, "#messages", /^one$/);
  }

  await page.reload();
  worker.child.stdin.write(" two");
  await sees(page, "#messages", /^one two$/);
  worker.child.stdin.write(" three");
  await sees(page, "#messages", /^one two three$/);
  await sees(page, "#status", /^streaming$/);

  await page.click("#stop");
  await sees(page, "#status", /^ready$/);
  await worker.prints("model aborted");

  await page.click("#deploy");
  await sees(page, "#messages", /^one two three\|deploy\|Asking\. $/);
  await sees(page, "#approve", /^Deploy\?$/);
  const second = await tab(t, url);
  await sees(second, "#messages", /^Asking\. $/);
  await second.click("#approve");
  await sees(page, "#messages", /^one two three\|deploy\|Asking\. Approved by alice$/);
  await sees(second, "#messages", /^Asking\. Approved by alice$/);
  for (const one of [page, second]) {
    await sees(one, "#status", /^ready$/);
    await sees(one, "#approve", /^$/);
  }

  worker.child.kill("SIGKILL");
  await worker.exited;
  const doomed = await startWorker("./impatient.js");
  await page.click("#count");
  await sees(page, "main", /\|count\|one|^error/); // a starved worker times out before it is killed
  doomed.child.kill("SIGKILL");
  await sees(page, "#status", /^error: the run timed out/);
});

test("neither stop() nor dispose() cancels the answer of a page's own Chat, and cancel does", slow, async (t) => {
  const port = await freePort();
  await server.run("conversation", "create", "own", "--owner", "alice");
  const page = `
    import { Chat } from "@ai-sdk/react";
    import { createClient } from "@statuswire/client";
    import { chatTransport } from "@statuswire/client/ai";
    const client = createClient({ servers: "/ws", token: import.meta.env.VITE_TOKEN });
    const send = ({ chatId, runId, messages }) => fetch("/api/chat", { method: "POST", body: JSON.stringify({ chatId, runId, messages }) });
    window.transport = chatTransport({ client, send });
    window.newChat = () => (window.chat = new Chat({ id: "own", transport: window.transport }));`;
  const route = (await transportRoute()).replace("publisher, { chatId", "publisher, { timeoutMillis: 3_600_000, chatId");
  const { folder, url } = await project(t, { ...siteFiles(port), "page.js": page, "route.js": route }, { minify: true });
  const worker = start(t, folder, ["worker.js", "./route.js"], { PORT: port, STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: serviceToken });
  const [one] = await Promise.all([tab(t, url), worker.prints("listening")]);
  const has = (wanted) => one.waitForFunction((text) => window.chat.lastMessage?.parts.at(-1)?.text === text, wanted);
  await one.evaluate(() => void window.newChat().sendMessage({ text: "count" }));
  await has("one");
  await one.evaluate(async () => void (await window.chat.dispose?.(), window.newChat().resumeStream()));
  await has("one");
  worker.child.stdin.write(" two");
  await has("one two");
  await one.evaluate(async () => void (await window.chat.stop(), window.newChat().resumeStream()));
  worker.child.stdin.write(" three");
  await has("one two three");
  await one.evaluate(() => window.transport.cancel("own"));
  await worker.prints("model aborted");
});

const sharedPage = `
  import { createElement as h, StrictMode, useState } from "react";
  import { createRoot } from "react-dom/client";
  import { StatuswireProvider } from "@statuswire/client/react";
  import { useAgent } from "./chat.js";

  function Chat({ id }) {
    const { messages, status, error, sendMessage, stop } = useAgent(id);
    return h("main", null,
      h("p", { id: "messages" }, messages.map(({ parts }) => parts.map((part) => part.text ?? "").join("")).join("|"), " (", status, error && ": " + error.code, ")"),
      h("button", { id: "count", onClick: () => sendMessage({ text: "count" }) }, "count"),
      h("button", { id: "stop", onClick: stop }, "stop"));
  }
  function Page() {
    const [id, setId] = useState("shared");
    return h("div", null, id && h(Chat, { id }), ["shared", "other", ""].map((to) => h("button", { key: to, id: "to-" + to, onClick: () => setId(to) }, "go")));
  }
  createRoot(document.getElementById("root")).render(h(StrictMode, null, h(StatuswireProvider, { servers: "/ws", token: import.meta.env.VITE_TOKEN }, h(Page))));`;

test("the how-to's shared chat: a second tab sees the turn, is refused, leaves, and stops it", slow, async (t) => {
  const [chat, route] = await Promise.all(["useSharedChat(", "streamChat("].map(chatSnippet));
  const port = await freePort();
  await server.run("conversation", "create", "shared", "--owner", "alice");
  const { folder, url } = await project(t, { ...siteFiles(port), "page.js": sharedPage, "chat.js": chat, "route.js": route.replace("publisher, { chatId", "publisher, { timeoutMillis: 3_600_000, chatId") });
  const worker = start(t, folder, ["worker.js", "./route.js"], { PORT: port, STATUSWIRE_URL: server.http, STATUSWIRE_TOKEN: serviceToken });
  const [first, second] = await Promise.all([tab(t, url), tab(t, url), worker.prints("listening")]);

  await first.click("#count");
  await sees(second, "#messages", /^count\|one \(streaming\)$/);
  await second.click("#count");
  await sees(second, "#messages", /^count\|one \(streaming: turn_in_progress\)$/);
  for (const [page, away] of [[first, "#to-other"], [second, "#to-"]]) {
    await page.click(away);
    await sees(page, "#messages", /^( \(ready\))?$/);
    await page.click("#to-shared");
  }
  worker.child.stdin.write(" two");
  for (const page of [first, second]) await sees(page, "#messages", /^count\|one two \(streaming\)$/);
  await second.click("#stop");
  await worker.prints("model aborted");
  for (const page of [first, second]) await sees(page, "#messages", /^count\|one two \(ready\)$/);
});

const question = { id: "m1", role: "user", content: "count", parts: [{ type: "text", text: "count" }] };
const routeRequests = {
  "build-a-chat.md": { chatId: "chat", runId: "r1", after: null, messages: [question] },
  "connect-an-ag-ui-agent.md": { input: { threadId: "chat", runId: "r1", messages: [question] } },
};

for (const [guide, request] of Object.entries(routeRequests)) {
  test(`the route of ${guide} replies while Statuswire is stopped, and works when it is back`, slow, async (t) => {
    const own = await Server.start(t);
    await own.run("conversation", "create", "chat", "--owner", "alice");
    const token = await readFile(join(own.data, "keys", "service.token"), "utf8");
    await own.kill();

    const snippets = await snippetsOf("docs", "how-to", guide);
    const route = snippets.find((text) => text.includes("function POST"));
    const port = await freePort();
    const { folder } = await project(t, { ...siteFiles(port), "page.js": "", "route.js": route });
    const agentUrl = `data:text/event-stream,${encodeURIComponent('data: {"type":"RUN_FINISHED"}\n\n')}`;
    const env = { PORT: port, STATUSWIRE_URL: own.http, STATUSWIRE_TOKEN: token, AGENT_URL: agentUrl };
    await start(t, folder, ["worker.js", "./route.js"], env).prints("listening");
    const post = async () => {
      const signal = AbortSignal.timeout(25_000); // less than a publisher retries by default
      const response = await fetch(`http://127.0.0.1:${port}/`, { method: "POST", body: JSON.stringify(request), signal });
      return response.status;
    };

    assert.equal(await post(), 503);
    await own.launch();
    assert.equal(await post(), 202);
  });
}

test("the how-to has streaming, approval and cancel in at most 40 lines", slow, async (t) => {
  const guide = await readFile(join(root, "docs", "how-to", "use-javascript.md"), "utf8");
  const howTo = guide.split(/^## /m).find((section) => section.startsWith("Report a job"));
  const files = Object.fromEntries([...howTo.matchAll(/<!-- file: (\S+) -->\n```\w+\n([^]*?)```/g)].map(([, name, text]) => [name, text]));
  const lines = [...howTo.matchAll(/^```\w+\n([^]*?)^```/gm)].flatMap(([, text]) => text.trimEnd().split("\n")).length;
  t.diagnostic(`${lines} lines, with blank lines and shell commands`);
  assert.ok(lines <= 40, `${lines} lines`);
  await server.run(.../^statuswire (conversation create .*)$/m.exec(howTo)[1].split(" "));
  const { folder, url } = await project(t, files);
  const agent = (id) => start(t, folder, ["agent.mjs", id], { TOKEN: serviceToken });

  const page = await tab(t, `${url}?deploy-1`);
  const approved = agent("deploy-1");
  await sees(page, "#state", /^waiting$/);
  await page.reload();
  await sees(page, "#answer", /^All checks have passed\. $/);
  await page.getByRole("button", { name: "yes" }).click();
  await sees(page, "#state", /^completed$/);
  await sees(page, "#answer", /^All checks have passed\. Deployed for alice\.$/);
  await sees(page, "#question", /^$/);

  const cancelled = agent("deploy-2");
  await page.goto(`${url}?deploy-2`);
  await sees(page, "#answer", /^All/);
  await page.click("#cancel");
  await sees(page, "#state", /^cancelled$/);
  assert.deepEqual(await Promise.all([approved.exited, cancelled.exited]), [[0, null], [0, null]]);
});

const jobWithSteps = `
  import { createPublisher } from "@statuswire/client/server";
  const publisher = createPublisher({ url: "http://127.0.0.1:8080", token: process.env.TOKEN });
  await publisher.job("demo", "release", async (job) => {
    job.part("answer").write("Built. ");
    await job.step("build", async (step) => {
      for (let i = 0; i < 120; i++) await publisher.publish("demo", { category: "tool", text: "File " + i });
      step.part("answer").write("A step's own text.");
    });
    const value = await job.step("ship", async (step) => (await step.ask("Ship it?", { options: ["ship", "hold"] })).value);
    const last = await job.ask("Announce it?", { options: ["announce", "hush"] });
    job.part("answer").write(value + ", " + last.value);
  });`;

test("the React how-to shows statuses and a job, answers its and its steps' questions, and loads older statuses", slow, async (t) => {
  const [, app] = /```jsx\n([^]*?)```/.exec(await readFile(join(root, "docs", "how-to", "use-react.md"), "utf8"));
  const [agent] = await snippetsOf("docs", "how-to", "use-javascript.md");
  await server.run("conversation", "create", "demo", "--owner", "alice");
  const { folder, url } = await project(t, {
    ...siteFiles(await freePort()),
    "App.jsx": app,
    "agent.mjs": agent.replace('job("agent"', 'job("demo"'),
    "steps.mjs": jobWithSteps,
    "token.js": "export const getToken = () => import.meta.env.VITE_TOKEN;",
    "page.js": `
      import { createElement } from "react";
      import { createRoot } from "react-dom/client";
      import { App } from "./App.jsx";
      createRoot(document.getElementById("root")).render(createElement(App));`,
  });
  start(t, folder, ["agent.mjs", "deploy-1"], { TOKEN: serviceToken });
  const page = await tab(t, url);
  await page.getByRole("button", { name: "yes" }).click();
  await sees(page, "p", /^All checks have passed\. Deployed for alice\.$/);
  await sees(page, "li:last-child", /^Run completed$/);
  const first = await page.locator("li").first().textContent();

  start(t, folder, ["steps.mjs"], { TOKEN: serviceToken });
  await sees(page, "legend", /^Ship it\?$/);
  await page.reload();
  await sees(page, "p", /^Built\. $/);
  await page.getByRole("button", { name: "Load older" }).click();
  await page.getByRole("button", { name: "Load older" }).waitFor({ state: "detached" });
  for (const name of ["ship", "announce"]) await page.getByRole("button", { name }).click();
  await sees(page, "p", /^Built\. ship, announce$/);
  await sees(page, "li:last-child", /^Run completed$/);
  const texts = await page.locator("li").allTextContents();
  assert.deepEqual([texts[0], texts.filter((text) => text.startsWith("File ")).length], [first, 120]);
});
