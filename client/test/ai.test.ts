// With the SDK's own chat, as its hooks for the frameworks wrap it.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { AbstractChat, type ChatState, type ChatStatus, type UIMessage, type UIMessageChunk } from "ai";
import { chatTransport } from "../src/ai.ts";
import { createClient } from "../src/mod.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";

class State implements ChatState<UIMessage> {
  status: ChatStatus = "ready";
  error: Error | undefined = undefined;
  messages: UIMessage[] = [];
  pushMessage = (message: UIMessage): void => void this.messages.push(message);
  popMessage = (): void => void this.messages.pop();
  replaceMessage = (index: number, message: UIMessage): void => void this.messages.splice(index, 1, message);
  snapshot = <T>(thing: T): T => structuredClone(thing);
}

class Chat extends AbstractChat<UIMessage> {}

/** A page with a chat, whose back end does `run` when it is asked. */
function open(t: TestContext, server: TestServer, run: () => void): { chat: Chat; text: () => string } {
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());
  const state = new State();
  const chat = new Chat({ id: "chat-1", state, transport: chatTransport({ client, send: async () => run() }) });
  const text = (): string => (state.messages.at(-1)?.parts ?? []).map((part) => (part.type === "text" ? part.text : "")).join("");
  return { chat, text };
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, 1));
}

/** As the back end publishes what toUIMessageStream gives. */
const publish = (server: TestServer, ...chunks: UIMessageChunk[]): void => {
  for (const chunk of chunks) server.publish("chat-1", "engine", chunk.type, { metadata: { chunk } });
};

test("a run goes on after a reload of the page, from its first word", { timeout: 20_000 }, async (t) => {
  const server = createTestServer();
  server.createConversation("chat-1", ["alice"]);
  publish(server, { type: "start", messageId: "old" }, { type: "finish" });
  const first = open(t, server, () => publish(server, { type: "start", messageId: "m1" }, { type: "text-start", id: "1" }, { type: "text-delta", id: "1", delta: "Three regions" }));
  assert.equal(await first.chat.resumeStream(), undefined);
  assert.deepEqual([first.chat.status, first.chat.messages.length], ["ready", 0]); // nothing is under way
  const answered = first.chat.sendMessage({ text: "Which failed?" });
  await until(() => first.text() === "Three regions");

  const second = open(t, server, () => assert.fail("it is under way already"));
  const resumed = second.chat.resumeStream();
  await until(() => second.text() === "Three regions");
  server.cut();
  publish(server, { type: "text-delta", id: "1", delta: " did." }, { type: "text-end", id: "1" }, { type: "finish" });
  await Promise.all([answered, resumed]);
  for (const { chat, text } of [first, second]) assert.deepEqual([text(), chat.status, chat.lastMessage?.id], ["Three regions did.", "ready", "m1"]);
});

test("what the back end refuses is the chat's error, and a run can be stopped", { timeout: 20_000 }, async (t) => {
  const server = createTestServer();
  server.createConversation("chat-1", ["alice"]);
  let refusal: Error | undefined = new Error("not today");
  const { chat, text } = open(t, server, () => {
    if (refusal !== undefined) throw refusal;
    publish(server, { type: "start" }, { type: "text-start", id: "1" }, { type: "text-delta", id: "1", delta: "Well" });
  });
  await chat.sendMessage({ text: "Hello" });
  assert.deepEqual([chat.status, chat.error], ["error", refusal]);
  refusal = undefined;
  const answered = chat.sendMessage({ text: "Hello again" });
  await until(() => text() === "Well");
  await chat.stop();
  await answered;
  assert.deepEqual([chat.status, text()], ["ready", "Well"]);
});

test("a run is resumed by the server's clock, not by the device's", { timeout: 20_000 }, async (t) => {
  const server = createTestServer();
  server.createConversation("chat-1", ["alice"]);
  publish(server, { type: "start" });
  const settings = server.optionsFor("alice");
  let sent = "";
  const WebSocket = class extends (settings.WebSocket as new (url: string) => { send(text: string): void }) {
    override send(text: string): void {
      sent += text;
      super.send(text);
    }
  };
  const client = createClient({ ...settings, WebSocket });
  t.after(() => client.close());
  assert.ok(await chatTransport({ client, send: async () => {} }).reconnectToStream({ chatId: "chat-1" }));
  assert.deepEqual([sent.includes('"max_age_ms":3600000'), sent.includes('"since"')], [true, false]);
});

test("without runs, the next message waits for a stopped answer that uses the same part ids", { timeout: 120_000 }, async (t) => {
  const server = createTestServer();
  server.createConversation("chat-1", ["alice"]);
  let answers = 0;
  const { chat, text } = open(t, server, () => {
    const delta = `${++answers}`;
    const deltas = Array<UIMessageChunk>(20).fill({ type: "text-delta", id: "0", delta });
    const rest: UIMessageChunk[] = [{ type: "start" }, { type: "text-start", id: "0" }, ...deltas, { type: "text-end", id: "0" }, { type: "finish" }];
    const timer = setInterval(() => (rest.length > 0 ? publish(server, ...rest.splice(0, 1)) : clearInterval(timer)), 5);
  });
  void chat.sendMessage({ text: "Hello" });
  await until(() => text().startsWith("1"));
  await chat.stop();
  await chat.sendMessage({ text: "Hello again" });
  assert.deepEqual([chat.status, text()], ["ready", "2".repeat(20)]);
});
