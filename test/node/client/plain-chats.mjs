// Chats whose page keeps its own `useChat`, and whose back end may pass only `chatId` and `runId`.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { MAY_HANG } from "../until.mjs";
import { denied, eventually, holdEnds, lineOf, plain, project, publisher, refunded, Room } from "./room.mjs";

const { streamChat } = await project.load("@statuswire/client/server");

const decide = (tab, approved) => tab.decide(approved).then(() => tab.chat.sendMessage());

describe("a reload calls onToolCall for no earlier call", { concurrency: 4 }, () => {
  const cases = {
    "a tool of another tab": { text: "locate", shown: "locate.done." },
    "an approved tool": { text: "refund", approved: true, shown: refunded[1] },
    "a denied tool": { text: "refund", approved: false, shown: denied[1] },
    "both kinds": { text: "locate refund", approved: true, shown: "locate.refund.[refund output-available]done." },
    "a stored approval": { text: "refund", approved: true, shown: refunded[1], stores: true },
  };
  for (const [name, { text, approved, shown, stores = false }] of Object.entries(cases)) {
    test(name, MAY_HANG, async (t) => {
      const room = await Room.create(t, { stores });
      const { chat, decide: respond } = await room.plain();
      await chat.sendMessage({ text });
      for (const { toolCallId } of chat.lastMessage.parts.filter(({ type }) => type === "tool-locate")) await chat.addToolOutput({ tool: "locate", toolCallId, output: "here" });
      if (approved !== undefined) await respond(approved);
      const { holding, resume } = holdEnds();
      t.after(resume);
      const runId = `chat-${"1".repeat(32)}`;
      const { finished } = await room.send({ chatId: room.id, runId, messages: chat.messages }, { publisher: holding, stream: { originalMessages: chat.messages, generateMessageId: () => "new" } });
      const calls = [];
      const reloaded = await room.plain("alice", { messages: chat.messages, onToolCall: (call) => void calls.push(call) });
      const resumed = reloaded.chat.resumeStream();
      await eventually(() => lineOf(reloaded.chat.lastMessage).endsWith("done."));
      resume();
      await Promise.all([resumed, finished]);
      assert.deepEqual([calls, reloaded.chat.messages.map(lineOf)], [[], [text, shown]]);
      await reloaded.chat.sendMessage({ text: "next" });
      await reloaded.shows([text, shown, "next", "next."]);
    });
  }
});

describe("a reload after addToolOutput keeps the tool's result", () => {
  const stored = new Map();
  before(() => (globalThis.sessionStorage = { getItem: (key) => stored.get(key) ?? null, setItem: (key, value) => stored.set(key, value), removeItem: (key) => stored.delete(key) }));
  after(() => delete globalThis.sessionStorage);

  const cases = {
    "an output": { result: { output: "here" } },
    "an error": { result: { state: "output-error", errorText: "lost" } },
    "a back end that passes the messages": { result: { output: "here" }, stores: true },
  };
  for (const [name, { result, stores = false }] of Object.entries(cases)) {
    test(name, MAY_HANG, async (t) => {
      const room = await Room.create(t, { stores });
      const { holding, resume } = holdEnds();
      t.after(resume);
      const send = (request) => room.send(request, { publisher: request.messages.length > 1 ? holding : publisher, stream: { originalMessages: request.messages, generateMessageId: () => "answer" } });
      const { chat } = await room.plain("alice", { send });
      await chat.sendMessage({ text: "locate" });
      const saved = structuredClone(chat.messages);
      await chat.addToolOutput({ tool: "locate", toolCallId: chat.lastMessage.parts.at(-1).toolCallId, ...result });
      const sent = chat.sendMessage();
      await eventually(() => lineOf(chat.lastMessage).endsWith("done."));
      const onToolCall = t.mock.fn();
      const { chat: reloaded } = await room.plain("alice", { messages: saved, onToolCall });
      const resumed = reloaded.resumeStream();
      await eventually(() => lineOf(reloaded.lastMessage).endsWith("done."));
      resume();
      await Promise.all([sent, resumed]);
      assert.deepEqual([plain(reloaded.messages), onToolCall.mock.callCount()], [plain(chat.messages), 0]);
      await reloaded.sendMessage({ text: "next" });
      assert.match(JSON.stringify(room.prompts.at(-1)), /"(here|lost)"/);
      assert.equal(stored.size, 0);
    });
  }
});

describe("a back end that passes only chatId and runId", { concurrency: 4 }, () => {
  test("answers a second member during an answer", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false });
    const [alice, bob] = [await room.plain("alice"), await room.plain("bob")];
    room.hold();
    void alice.chat.sendMessage({ text: "slowly now" });
    await alice.shows(["slowly now", "slowly."], "streaming");
    await bob.chat.sendMessage({ text: "two" });
    assert.deepEqual([bob.chat.error, bob.chat.messages.map(lineOf)], [undefined, ["two", "two."]]);
    room.release();
    await alice.shows(["slowly now", "slowly.now."]);
  });

  test("keeps each member's approval, whatever the others send", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false });
    const tabs = await Promise.all(["alice", "bob", "bob"].map((name) => room.plain(name)));
    await Promise.all(tabs.map(({ chat }) => chat.sendMessage({ text: "refund" })));
    assert.deepEqual(tabs.map(({ chat }) => chat.error), [undefined, undefined, undefined]);
    for (const tab of tabs) await decide(tab, true);
    assert.deepEqual([room.refunds, ...tabs.map(({ chat }) => chat.messages.map(lineOf))], [3, refunded, refunded, refunded]);
  });

  test("restores the message that an answer continues, not another member's in between", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false });
    const [alice, bob, reloaded] = [await room.plain("alice"), await room.plain("bob"), await room.plain("alice")];
    await alice.chat.sendMessage({ text: "refund" });
    await bob.chat.sendMessage({ text: "two" });
    await alice.decide(true);
    const { holding, resume } = holdEnds();
    t.after(resume);
    await room.send({ chatId: room.id, runId: `chat-${"1".repeat(32)}`, messages: alice.chat.messages }, { publisher: holding });
    void reloaded.chat.resumeStream();
    await eventually(() => reloaded.chat.messages.some((message) => lineOf(message).endsWith("done.")));
    assert.deepEqual(reloaded.chat.messages.map(lineOf), [refunded[1]]);
  });

  test("takes an approval again after failing to act on it", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false });
    const failing = ({ chatId, runId }) => streamChat(publisher, { chatId, runId, onError: () => "No model." }, () => Promise.reject(new Error("down")));
    const backEnds = [room.send, failing, room.send];
    const tab = await room.plain("alice", { send: (request) => backEnds.shift()(request) });
    await tab.chat.sendMessage({ text: "refund" });
    const late = await room.plain("alice", { messages: tab.chat.messages });
    await decide(tab, true);
    assert.equal(tab.chat.error.message, "No model.");
    await tab.chat.sendMessage();
    await decide(late, true);
    assert.deepEqual([room.refunds, tab.chat.messages.map(lineOf), late.chat.messages.map(lineOf)], [1, refunded, refunded]);
  });
});

test("a reload resumes a worker that has its own metadata.worker", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const run = await publisher.startRun(room.id, { id: `chat-${"1".repeat(32)}`, metadata: { worker: "host-1" } });
  t.after(() => run.end());
  const { transport } = await room.plain();
  assert.notEqual(await transport.reconnectToStream({ chatId: room.id }), null);
});

describe("a Stop", { concurrency: 4 }, () => {
  for (const stores of [false, true]) {
    test(`cancels the first answer, and the next message gets its own${stores ? ", with messages" : ""}`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { stores });
      const { chat, transport, shows } = await room.plain();
      room.hold();
      const sent = chat.sendMessage({ text: "slowly now" });
      await shows(["slowly now", "slowly."], "streaming");
      await Promise.all([chat.stop(), transport.cancel(room.id), sent]);
      await chat.sendMessage({ text: "two" });
      assert.deepEqual([chat.error, chat.messages.map(lineOf)], [undefined, ["slowly now", "slowly.", "two", "two."]]);
      await eventually(async () => `${await room.states()}` === "cancelled,completed");
    });
  }

  test("without cancel leaves the answer alone, also at the next message", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false });
    const { chat, shows, runs } = await room.plain();
    room.hold();
    void chat.sendMessage({ text: "slowly" });
    await shows(["slowly", "slowly."], "streaming");
    await chat.stop();
    await chat.sendMessage({ text: "two" });
    assert.deepEqual((await runs.list()).runs.map((run) => [run.state, run.cancelRequested]), [["completed", false], ["running", false]]);
  });

  test("cannot be left to the SDK by an option", MAY_HANG, async (t) => {
    await assert.rejects((await Room.create(t)).plain("alice", { stopCancels: true }), /transport\.cancel/);
  });
});
