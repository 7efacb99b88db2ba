// assistant-ui in Chromium, with a shared chat and with an AG-UI agent.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { streamAgUi } from "../../../client/dist/ag-ui/server.js";
import { createPublisher, streamChat } from "../../../client/dist/server.js";
import { build, preview } from "../../../client/node_modules/vite/dist/node/index.js";
import { newProject, root } from "../../node/client/peers.mjs";
import { freePort } from "../../node/client/port.mjs";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";

const slow = { timeout: 2 * MAY_HANG.timeout };

const script = `
  import { createElement as h } from "react";
  import { createRoot } from "react-dom/client";
  import { ActionBarPrimitive, AssistantRuntimeProvider, BranchPickerPrimitive, ComposerPrimitive, MessagePrimitive, ThreadPrimitive } from "@assistant-ui/react";
  import { useAISDKRuntime } from "@assistant-ui/react-ai-sdk";
  import { createClient } from "@statuswire/client";
  import { StatuswireAgent } from "@statuswire/client/ag-ui";
  import { StatuswireProvider } from "@statuswire/client/react";
  import { useSharedChat } from "@statuswire/client/react/ai";
  import { useThread } from "./thread.js";

  const { id, servers, token } = Object.fromEntries(new URLSearchParams(location.search));
  const client = createClient({ servers, token });
  const send = (request) => window.send(JSON.stringify(request));
  const agent = new StatuswireAgent({ client, threadId: id, send });
  const useRuntime = id.startsWith("ag-ui") ? () => useThread(agent) : () => useAISDKRuntime(useSharedChat({ id, send }));

  const composer = (name) => h(ComposerPrimitive.Root, null, h(ComposerPrimitive.Input, { "aria-label": name }), h(ComposerPrimitive.Send, null, "Send " + name));
  const Message = () => h(MessagePrimitive.Root, null,
    h("div", { className: "text" }, h(MessagePrimitive.Parts)), h(ActionBarPrimitive.Edit, null, "Edit"), h(BranchPickerPrimitive.Previous, null, "Previous"));
  const Thread = () => h(AssistantRuntimeProvider, { runtime: useRuntime() },
    h(ThreadPrimitive.Messages, { components: { Message, EditComposer: () => composer("edit") } }), composer("new"),
    h(ComposerPrimitive.Cancel, { onClick: () => id.startsWith("ag-ui") && agent.cancel() }, "Stop"));
  window.root = createRoot(document.getElementById("root"));
  window.root.render(h(StatuswireProvider, { client }, h(Thread)));`;

let browser;
let server;
let publisher;
let project;
let site;
before(async () => {
  const port = await freePort();
  const peers = ["@ag-ui/client", "@ai-sdk/react", "@assistant-ui/react", "@assistant-ui/react-ag-ui", "@assistant-ui/react-ai-sdk", "ai", "react", "react-dom", "rxjs"];
  [browser, server, project] = await Promise.all([launch(), Server.start(undefined, `allowed_origins: ["http://127.0.0.1:${port}"]`), newProject("assistant-ui", peers)]);
  publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
  const [, thread] = /## assistant-ui[^]*?```js\n([^]*?)```/.exec(await readFile(join(root, "docs", "how-to", "connect-an-ag-ui-agent.md"), "utf8"));
  const files = { "index.html": '<div id="root"></div><script type="module" src="./page.js"></script>', "page.js": script, "thread.js": thread };
  for (const [name, text] of Object.entries(files)) await writeFile(join(project.folder, name), text);
  await build({ root: project.folder, logLevel: "error", build: { minify: false } });
  site = await preview({ root: project.folder, logLevel: "error", preview: { host: "127.0.0.1", port } });
}, slow);
after(() => Promise.all([browser?.close(), server?.close(), site?.close(), project?.remove()]));

const chatBackEnd = (passesChanges) => ({ chatId, runId, after: seen, messages, changes }, prompts) =>
  streamChat(publisher, { chatId, runId, after: seen, messages, ...(passesChanges && { changes }) }, () => {
    prompts.push(messages.map(({ parts }) => parts.map(({ text }) => text).join("")));
    return ReadableStream.from([{ type: "start" }, { type: "text-start", id: "0" }, { type: "text-delta", id: "0", delta: `ok ${prompts.length}` }, { type: "text-end", id: "0" }, { type: "finish" }]);
  });

const backEnds = {
  "with-changes": chatBackEnd(true),
  "without-changes": chatBackEnd(false),
  "ag-ui": (request, prompts) => streamAgUi(publisher, request, () => {
    prompts.push(request.input.messages.map(({ content }) => content));
    return ReadableStream.from([{ type: "TEXT_MESSAGE_CHUNK", messageId: `a${prompts.length}`, delta: `ok ${prompts.length}` }, { type: "RUN_FINISHED", threadId: "t", runId: "r" }]);
  }),
};

for (const [id, backEnd] of Object.entries(backEnds)) {
  test(`an edit of "Pay 500" to "Pay 50" leaves only the second: ${id}`, slow, async (t) => {
    await server.run("conversation", "create", id, "--owner", "alice");
    const prompts = [];
    const url = `${site.resolvedUrls.local[0]}?${new URLSearchParams({ id, servers: server.ws, token: await server.sign("alice", 3_600) })}`;
    const open = () => openPage(t, browser, { url, before: (one) => one.exposeFunction("send", async (body) => void (await backEnd(JSON.parse(body), prompts))) });
    const sees = (one, lines) => shows(one.locator(".text"), new RegExp(`^${lines.join("\n")}$`), MAY_HANG.timeout / 2);
    const page = await open();
    const enter = async (name, text) => {
      await page.getByLabel(name, { exact: true }).fill(text);
      await page.getByRole("button", { name: `Send ${name}` }).click();
    };
    const edit = (text) => page.getByRole("button", { name: "Edit" }).first().click().then(() => enter("edit", text));
    /** The agent got these messages, and this page and a new one show them with its answer. */
    const answered = async (...lines) => {
      await sees(page, lines);
      assert.deepEqual(prompts.at(-1), lines.slice(0, -1));
      await sees(await open(), lines);
      await sees(page, lines);
    };

    await enter("new", "Pay 500");
    await answered("Pay 500", "ok 1");
    await page.reload();
    await edit("Pay 50");
    await answered("Pay 50", "ok 2");
    await enter("new", "Thanks");
    await answered("Pay 50", "ok 2", "Thanks", "ok 3");
    if (id === "without-changes") return;

    await page.getByRole("button", { name: "Previous" }).first().click();
    await sees(page, ["Pay 500", "ok 1"]);
    await enter("new", "After all");
    await answered("Pay 500", "ok 1", "After all", "ok 4");
  });
}

test("Stop cancels an AG-UI turn, and leaving does not", slow, async (t) => {
  const id = "ag-ui-stop";
  await server.run("conversation", "create", id, "--owner", "alice");
  const url = `${site.resolvedUrls.local[0]}?${new URLSearchParams({ id, servers: server.ws, token: await server.sign("alice", 3_600) })}`;
  const turns = [];
  const backEnd = (body) => streamAgUi(publisher, JSON.parse(body), (run) => new ReadableStream({
    start(events) {
      events.enqueue({ type: "TEXT_MESSAGE_CHUNK", messageId: `a${turns.push({ run, events })}`, delta: `half ${turns.length}` });
    },
  }));
  const page = await openPage(t, browser, { url, before: (one) => one.exposeFunction("send", async (body) => void (await backEnd(body))) });
  const ask = async (number) => {
    await page.getByLabel("new", { exact: true }).fill("go");
    await page.getByRole("button", { name: "Send new" }).click();
    await shows(page.locator(".text"), new RegExp(`half ${number}`), MAY_HANG.timeout / 2);
  };
  const ended = async ({ run }) => {
    await until(async () => (await publisher.getRun(id, run.id)).endedAt, "the turn to end", MAY_HANG.timeout / 2);
    return publisher.getRun(id, run.id);
  };
  await ask(1);
  await page.getByRole("button", { name: "Stop" }).click();
  assert.equal((await ended(turns[0])).state, "cancelled");
  await ask(2);
  await page.evaluate(() => window.root.unmount());
  await page.reload();
  turns[1].events.enqueue({ type: "RUN_FINISHED", threadId: "t", runId: "r" });
  const { state, cancelRequested } = await ended(turns[1]);
  assert.deepEqual([state, cancelRequested], ["completed", false]);
});
