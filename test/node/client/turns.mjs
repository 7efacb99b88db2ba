// Chats with several tabs and users, with the AI SDK's own chat, `streamText` and a real server.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { applyAccess } from "../directory.mjs";
import { MAY_HANG } from "../until.mjs";
import { sdkVersion } from "./peers.mjs";
import { asked, denied, eventually, holdEnds, lineOf, plain, project, publisher, refunded, Room, service } from "./room.mjs";

const { createUIMessageStream, jsonSchema, lastAssistantMessageIsCompleteWithToolCalls, simulateReadableStream, streamText, tool } = await project.load("ai");
const { MockLanguageModelV3 } = await project.load("ai/test");
const { httpFallback } = await project.load("@statuswire/client/http");
const { createPublisher, isTurnRefusal, streamChat } = await project.load("@statuswire/client/server");

describe("a shared chat", { concurrency: 4 }, () => {
  test("shows every member's turns, edits and regenerations in every tab", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = [await room.shared("alice"), await room.shared("bob")];
    const [alice, bob] = tabs;
    room.hold();
    void alice.chat.sendMessage({ text: "slowly now" });
    await bob.shows(["slowly now", "slowly."], "streaming");
    room.release();
    await bob.shows(["slowly now", "slowly.now."]);
    await bob.chat.sendMessage({ text: "two" });
    await room.converges(tabs, ["slowly now", "slowly.now.", "two", "two."]);
    await alice.chat.regenerate();
    await room.converges(tabs, ["slowly now", "slowly.now.", "two", "two."]);
    await bob.chat.sendMessage({ text: "edited", messageId: bob.chat.messages[0].id });
    await room.converges(tabs, ["edited", "edited."]);
    assert.deepEqual(room.prompts.map(({ length }) => length), [1, 3, 3, 1]);
  });

  for (const passes of [true, false]) {
    test(`an edit that has a new id replaces the message, ${passes ? "with" : "without"} changes in the back end`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { run: passes ? {} : { changes: undefined } });
      const tabs = [await room.shared("alice"), await room.shared("bob")];
      const { chat } = tabs[0];
      for (const text of ["zero", "500", "more"]) await chat.sendMessage({ text });
      const history = plain(chat.messages);
      chat.messages = chat.messages.slice(0, 2);
      await chat.sendMessage({ text: "50" });
      await room.converges(tabs, ["zero", "zero.", "50", "50."]);
      for (const messages of [history, plain(chat.messages)]) for (const turns of [1, 50]) await (await room.shared("bob", { messages, turns })).shows(["zero", "zero.", "50", "50."]);
      chat.messages = [];
      await chat.sendMessage({ text: "5" });
      const left = [...(passes ? [] : ["zero", "zero.", "50", "50."]), "5", "5."];
      await tabs[1].shows(left);
      await tabs[1].chat.sendMessage({ text: "next" });
      await room.converges(tabs, [...left, "next", "next."]);
      assert.deepEqual(room.prompts.at(-1).map(({ content }) => content[0].text), [...left, "next"]);
    });
  }

  test("a member removes no turns unless the back end passes changes", MAY_HANG, async (t) => {
    const room = await Room.create(t, { run: { changes: undefined } });
    const tabs = [await room.shared("alice"), await room.shared("bob")];
    const [alice, bob] = tabs;
    const wanted = [];
    const say = async ({ chat }, text) => {
      await chat.sendMessage({ text });
      wanted.push(text, `${text}.`);
      for (const tab of tabs) await tab.shows(wanted);
    };
    for (const text of ["one", "two"]) await say(alice, text);
    for (const kept of [0, 1, 2]) {
      bob.chat.messages = bob.chat.messages.slice(0, kept);
      await say(bob, `kept${kept}`);
    }
    await room.converges(tabs, wanted);
  });

  test("a run's id removes turns only as an edit of a user's message, or as release 0.5 has stored it", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const message = (id, role = "user") => ({ id, role, parts: [{ type: "text", text: id }] });
    const idOf = (named, mark) => {
      const hash = [...named].reduce((sum, character) => Math.imul(sum ^ character.charCodeAt(0), 0x01000193), 0x811c9dc5) >>> 0;
      return `chat-ed17ed00${hash.toString(16).padStart(8, "0")}${mark}${randomBytes(6).toString("hex")}`;
    };
    const send = async (runId, last) => (await streamChat(publisher, { chatId: room.id, runId, messages: [last] }, () => ReadableStream.from([]))).finished;
    await send("r1", message("first"));
    await send("r2", message("reply", "assistant"));
    await send(idOf("first", "0000"), message("cut"));
    await send(idOf("reply", "ed17"), message("of a reply"));
    await send(idOf("first", "ed17"), message("as assistant", "assistant"));
    await room.converges([], ["first", "reply", "cut", "of a reply", "as assistant"]);

    const stored = await publisher.startRun(room.id, { id: idOf("reply", "0000"), exclusive: "chat", metadata: { format: "ai-sdk" } });
    stored.part("input").write(`\x1e${JSON.stringify({ type: "input", messages: [message("old")] })}\n`);
    await stored.end();
    await room.converges([], ["first", "old"]);
  });

  test("earlier messages that were deleted, rewritten or added stay so after the next message", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = [await room.shared("alice"), await room.shared("bob")];
    const { chat } = tabs[0];
    for (const text of ["one", "two", "three"]) await chat.sendMessage({ text });
    await room.converges(tabs, ["one", "one.", "two", "two.", "three", "three."]);
    const [one, answer, , , ...rest] = chat.messages;
    const added = ["system", "user"].map((role) => ({ id: role, role, parts: [{ type: "text", text: `${role} note` }] }));
    chat.messages = [one, { ...answer, parts: [{ type: "text", text: "corrected" }] }, ...rest, ...added];
    await chat.sendMessage({ text: "four" });
    const wanted = ["one", "corrected", "three", "three.", "user note", "four", "four."];
    await room.converges(tabs, wanted);
    await tabs[1].chat.sendMessage({ text: "five" });
    assert.deepEqual(room.prompts.at(-1).map(({ content }) => content[0].text), [...wanted, "five"]);
    assert.doesNotMatch(JSON.stringify(await publisher.getRun(room.id, chat.messages[6].id)), /system note/);
    await assert.rejects(streamChat(publisher, { chatId: room.id, messages: [], changes: { removed: "all" } }, assert.fail), /changes must be/);
  });

  test("gives a turn a readable title and preview", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const { chat, runs } = await room.shared();
    await chat.sendMessage({ text: `a\nb ${"é😀".repeat(100)}` });
    const { title, parts } = await runs.get(chat.lastMessage.id);
    assert.deepEqual([title, parts.preview], [`a b ${"é😀".repeat(77)}é…`, `a b.${"é😀".repeat(77)}é…`]);
  });

  test("adds an answer that ended after the application read its history, and sends early messages after it", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const old = [{ id: "s", role: "system", parts: [{ type: "text", text: "secret" }] }];
    const first = await room.shared("alice", { messages: old });
    await first.chat.sendMessage({ text: "one" });
    const second = await room.shared("bob", { messages: first.chat.messages.slice(0, 2) });
    await second.chat.sendMessage({ text: "two" });
    await first.shows(["secret", "one", "one.", "two", "two."]);
    assert.equal(room.prompts[1].length, 4);
    await room.converges([], ["one", "one.", "two", "two."]);
  });

  for (const isQueued of [false, true]) {
    test(`refuses one of two simultaneous messages${isQueued ? " that a queue has accepted" : ""}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      const requests = [];
      const errors = [];
      const send = async (request) => {
        requests.push(request);
        await eventually(() => requests.length === 2);
        const job = room.send(request);
        job.catch((error) => errors.push(error));
        if (!isQueued) await job.catch(() => assert.fail("HTTP 500"));
      };
      const tabs = [await room.shared("alice", { send }), await room.shared("bob", { send })];
      room.hold();
      const sent = tabs.map((tab, n) => tab.chat.sendMessage({ text: `slowly ${n}` }).then(() => n));
      const loser = await Promise.race(sent);
      const { chat, shared, shows } = tabs[loser];
      await shows([`slowly ${1 - loser}`, "slowly."], "streaming");
      await eventually(() => errors.length > 0);
      assert.deepEqual([chat.error.code, lineOf(shared.current.unsent), errors.map(isTurnRefusal), room.prompts.length], ["turn_in_progress", `slowly ${loser}`, [true], 1]);
      await chat.sendMessage({ text: "again" });
      assert.deepEqual([chat.error.code, requests.length], ["turn_in_progress", 2]);
      room.release();
      chat.clearError();
      await room.converges(tabs, [`slowly ${1 - loser}`, `slowly.${1 - loser}.`]);
    });
  }

  test("the back end refuses a message that does not follow the newest turn, and repeats no request", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const request = (runId, seen) => ({ chatId: room.id, runId, after: seen, messages: [{ id: runId, role: "user", parts: [{ type: "text", text: runId }] }] });
    await (await room.send(request("a", null))).finished;
    await assert.rejects(room.send(request("b", null)), { code: "turn_outdated" });
    await (await room.send(request("c", "a"))).finished;
    await (await room.send(request("a", null))).finished;
    await assert.rejects(room.send(request("d", 7)), /after is 7/);
    await assert.rejects(streamChat(publisher, { chatId: room.id, messages: [{ role: "user", content: "old" }] }, assert.fail), /no UIMessage/);
    await room.converges([], ["a", "a.", "c", "c."]);
    assert.equal(room.prompts.length, 2);
  });

  test("leaving cancels nothing, and any member's Stop does", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const [alice, bob] = [await room.shared("alice"), await room.shared("bob")];
    room.hold();
    const sent = alice.chat.sendMessage({ text: "slowly now" });
    await bob.shows(["slowly now", "slowly."], "streaming");
    alice.shared.close();
    await sent;
    assert.deepEqual((await bob.runs.list()).runs.map((run) => [run.state, run.cancelRequested]), [["running", false]]);
    void bob.chat.stop();
    await bob.chat.sendMessage({ text: "next" });
    await room.converges([bob], ["slowly now", "slowly.", "next", "next."]);
    assert.deepEqual(await room.states(), ["cancelled", "completed"]);
  });

  test("a Stop before the run has started cancels it, also after leaving", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    let queued;
    const { chat, shared } = await room.shared("alice", { send: async (request) => (queued = request) });
    room.hold();
    void chat.sendMessage({ text: "slowly" });
    await eventually(() => queued);
    await chat.stop();
    shared.close();
    await (await room.send(queued)).finished;
    assert.deepEqual(await room.states(), ["cancelled"]);
  });

  test("a stopped turn whose worker is gone does not block the next", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    await (await publisher.startRun(room.id, { exclusive: "chat", timeout: "1h", metadata: { format: "ai-sdk" } })).release();
    const tab = await room.shared();
    await tab.shows([], "submitted");
    await tab.chat.stop();
    await tab.chat.sendMessage({ text: "next" });
    assert.deepEqual(await room.states(), ["cancelled", "completed"]);
  });

  test("the first message may create the conversation", MAY_HANG, async (t) => {
    const room = await Room.create(t, { exists: false });
    const tab = await room.shared("alice", { send: (request) => room.create().then(() => room.send(request)) });
    await tab.loaded();
    await tab.chat.sendMessage({ text: "one" });
    await room.converges([tab], ["one", "one."]);
  });

  test("a retried job replaces its text, after a timeout too", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const silent = createPublisher({ ...service, fetch: (url, init) => (url.endsWith("/heartbeat") ? Promise.reject(new Error("lost")) : fetch(url, init)) });
    const jobs = [];
    const attempt = (number, text, { using = publisher, timeoutMillis = 600_000 } = {}) =>
      streamChat(using, { ...jobs[0], attempt: number, timeoutMillis }, () => new ReadableStream({
        start(controller) {
          for (const chunk of [{ type: "start" }, { type: "text-start", id: "0" }, { type: "text-delta", id: "0", delta: text }]) controller.enqueue(chunk);
          if (number === 3) controller.close();
        },
      }));
    const send = async ({ chatId, runId, messages, after: seen }) => jobs.push({ chatId, runId, messages, after: seen }) && attempt(1, "The capital of");
    const tabs = [await room.shared("alice", { send }), await room.shared("bob")];
    void tabs[0].chat.sendMessage({ text: "Where?" });
    const old = await room.plain();
    for (const tab of tabs) await tab.shows(["Where?", "The capital of"], "streaming");
    const resumed = old.chat.resumeStream();
    await old.shows(["The capital of"], "streaming");
    await attempt(2, "It is", { using: silent, timeoutMillis: 1_500 });
    await resumed;
    assert.deepEqual([old.chat.messages.map(lineOf), old.chat.error.code], [["The capital of"], "text_replaced"]);
    for (const tab of tabs) await eventually(() => tab.chat.error?.kind === "timeout");
    await attempt(3, "Paris.");
    await room.converges(tabs, ["Where?", "Paris."]);
    await tabs[1].chat.sendMessage({ text: "next" });
    await (await attempt(4, "Late")).finished;
    await room.converges(tabs, ["Where?", "Paris.", "next", "next."]);
  });

  test("a tool of the page runs in the tab that asked, and every tab gets its result", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    let calls = 0;
    const options = (self) => ({
      sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
      onToolCall: ({ toolCall }) => void (calls++, self().chat.addToolOutput({ tool: "locate", toolCallId: toolCall.toolCallId, output: "here" })),
    });
    const tabs = [await room.shared("alice", options(() => tabs[0])), await room.shared("bob", options(() => tabs[1]))];
    await tabs[0].chat.sendMessage({ text: "locate" });
    await room.converges(tabs, ["locate", "locate.[locate output-available]done."]);
    assert.equal(calls, 1);
  });

  test("finds its turns behind more than a page of other runs", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    await (await room.shared()).chat.sendMessage({ text: "one" });
    for (let batch = 0; batch < 3; batch++) await Promise.all(Array.from({ length: 35 }, async () => (await publisher.startRun(room.id)).end()));
    const tab = await room.shared("bob");
    await tab.chat.sendMessage({ text: "two" });
    await tab.shows(["one", "one.", "two", "two."]);
  });

  test("a stopped turn that then times out shows no error", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const run = await publisher.startRun(room.id, { exclusive: "chat", timeout: "3s", metadata: { format: "ai-sdk" } });
    run.part("chat").write("Half");
    await run.askWithoutWaiting("Go on?"); // a waiting run does not time out
    await run.release();
    const tab = await room.shared();
    await tab.shows(["Half"], "streaming");
    await tab.chat.stop();
    await eventually(async () => (await publisher.getRun(room.id, run.id)).endedAt);
    await room.converges([tab], ["Half"]);
  });

  test("a message is offered again if its worker dies before storing it", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const send = async ({ runId }) => {
      await (await publisher.startRun(room.id, { id: runId, exclusive: "chat", timeout: "300ms", metadata: { format: "ai-sdk" } })).release();
      throw new Error("connection reset");
    };
    const { chat, shared, shows } = await room.shared("alice", { send });
    await chat.sendMessage({ text: "one" });
    await shows([], "error");
    assert.deepEqual([chat.error.kind, shared.current.unsent?.parts], ["timeout", [{ type: "text", text: "one" }]]);
  });

  test("works where WebSockets are blocked", MAY_HANG, async (t) => {
    class Blocked {
      constructor() {
        setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
      }

      close() {}
    }
    const room = await Room.create(t);
    const tabs = [await room.shared("alice", { socket: httpFallback({ WebSocket: Blocked, patienceMillis: MAY_HANG.timeout }) })];
    await tabs[0].chat.sendMessage({ text: "refund" });
    await tabs[0].decide(true);
    await room.converges(tabs, refunded);
  });

  test("an invalid id and lost access are the chat's error", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const invalid = await room.shared("alice", { id: "no/such" });
    await invalid.chat.sendMessage({ text: "one" });
    assert.deepEqual([invalid.chat.error.kind, invalid.shared.current.isLoading], ["bad_conversation", false]);
    const bob = await room.shared("bob");
    await bob.chat.sendMessage({ text: "one" });
    await room.create([]);
    await applyAccess(bob.client);
    await eventually(() => bob.chat.error?.name === "AccessError");
  });

  test("screenshots reach the model in every later turn, and a message that is too large is offered again", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.shared();
    const send = (text, bytes) => tab.chat.sendMessage({ parts: [{ type: "text", text }, { type: "file", mediaType: "image/png", url: `data:image/png;base64,${randomBytes(bytes).toString("base64")}` }] });
    for (const text of ["1", "2", "3", "4"]) await send(text, 850_000);
    await send("huge", 4_000_000);
    await eventually(() => tab.shared.current.unsent && tab.chat.messages.length === 8);
    assert.match(tab.chat.error.message, /runs\.text/);
    await tab.chat.sendMessage({ text: "5" });
    assert.equal(room.prompts.at(-1).filter(({ content }) => content[1]?.type === "file").length, 4);
    assert.deepEqual(await room.states(), ["completed", "completed", "completed", "completed", "failed", "completed"]);
  });

  test("only services get the text of an error chunk", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const logged = [];
    const produce = () => createUIMessageStream({ execute: () => assert.fail("SECRET"), onError: (error) => error.message });
    const send = ({ chatId, runId, after, messages }) => streamChat(publisher, { chatId, runId, after, messages, onError: ({ message }) => void logged.push(message) }, produce);
    const [alice, bob] = [await room.shared("alice", { send }), await room.shared("bob")];
    await alice.chat.sendMessage({ text: "one" });
    await bob.shows(["one"], "error");
    assert.deepEqual([alice.chat.error.message, bob.chat.error.message, logged], ["An error occurred.", "An error occurred.", ["SECRET"]]);
    const [{ id }] = (await bob.runs.list()).runs;
    assert.doesNotMatch(JSON.stringify(await bob.runs.get(id)), /SECRET/);
    assert.equal((await publisher.getRun(room.id, id)).error, "SECRET");
  });

  test("only the application gets the text of a tool's error", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const logged = [];
    const chunks = [
      { type: "tool-input-error", toolCallId: "1", toolName: "db", input: {}, errorText: "SECRET input" },
      { type: "tool-output-error", toolCallId: "1", errorText: "SECRET output" },
    ];
    const options = { chatId: room.id, runId: "r", messages: [], onError: ({ message }) => void logged.push(message) };
    await (await streamChat(publisher, options, () => ReadableStream.from(chunks))).finished;
    const run = await (await room.plain()).runs.get("r");
    assert.doesNotMatch(JSON.stringify(run), /SECRET/);
    assert.match(run.parts.chat, /"toolName":"db".*An error occurred/);
    assert.deepEqual([run.state, logged], ["completed", ["SECRET input", "SECRET output"]]);
  });

  test("with its onError in the SDK, services get the model's error, and saved messages only texts for users", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const [ofTool, ofModel] = [new RangeError("SECRET tool"), new Error("SECRET model")];
    const steps = [[{ type: "tool-call", toolCallId: "1", toolName: "db", input: "{}" }, { type: "finish", finishReason: { unified: "tool-calls" }, usage: { inputTokens: {}, outputTokens: {} } }], [{ type: "error", error: ofModel }]];
    const model = new MockLanguageModelV3({ doStream: async () => ({ stream: ReadableStream.from(steps.shift()) }) });
    const tools = { db: tool({ inputSchema: jsonSchema({ type: "object" }), execute: () => Promise.reject(ofTool) }) };
    const [logged, saved] = [[], []];
    const options = { chatId: room.id, runId: "r", messages: [], onError: (error) => (logged.push(error), error instanceof RangeError ? "No such row." : "") };
    const turn = await streamChat(publisher, options, (_, { onError }) =>
      streamText({ model, prompt: "go", tools, stopWhen: () => steps.length === 0, onError() {} }).toUIMessageStream({ onError, onFinish: ({ messages }) => saved.push(messages) }));
    await turn.finished;
    for (const seen of [saved, await (await room.plain()).runs.get("r")]) {
      assert.match(JSON.stringify(seen), /No such row/);
      assert.doesNotMatch(JSON.stringify(seen), /SECRET/);
    }
    const { error, userError } = await publisher.getRun(room.id, "r");
    assert.deepEqual([error, userError, logged], ["SECRET model", "An error occurred.", [ofTool, ofModel]]);
  });

  for (const [reason, state, stop, requireEnd] of [["stop", "completed"], ["interrupted", "completed", undefined, false], ["length", "completed", "length: length"], ["interrupted", "failed"], ["error", "failed"]]) {
    test(`an answer that finishes with the reason ${reason} is ${state}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      const parts = [{ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta: "It is safe to" }, { type: "finish", finishReason: { unified: reason }, usage: { inputTokens: {}, outputTokens: {} } }];
      const model = new MockLanguageModelV3({ doStream: async () => ({ stream: ReadableStream.from(parts) }) });
      const options = { chatId: room.id, runId: "r", messages: [], requireEnd, onError: () => "Cut." };
      await (await streamChat(publisher, options, () => streamText({ model, prompt: "go" }).toUIMessageStream())).finished;
      const run = await (await room.plain()).runs.get("r");
      assert.deepEqual([run.state, run.parts["chat.stopped_early"]], [state, stop]);
      assert.equal(/"errorText":"Cut\.".*"type":"finish"/s.test(run.parts.chat), state === "failed");
    });
  }

  const execute = () => "found";
  for (const [name, last, input, stop] of [
    ["has a result", { execute }, "{}", "steps: stop-condition"],
    ["is invalid", { execute }, "{", "steps: stop-condition"],
    ["needs an approval", { execute, needsApproval: true }, "{}"],
    ["runs in the page", {}, "{}"],
  ]) {
    test(`an agent whose last tool call ${name} ${stop ? "has" : "has not"} stopped early`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      const finish = { type: "finish", finishReason: { unified: "tool-calls" }, usage: { inputTokens: {}, outputTokens: {} } };
      const calls = [{ toolCallId: "1", toolName: "first", input }, { toolCallId: "2", toolName: "last", input }];
      const model = new MockLanguageModelV3({ doStream: async () => ({ stream: ReadableStream.from([{ type: "tool-call", ...calls.shift() }, finish]) }) });
      const inputSchema = jsonSchema({ type: "object" });
      const tools = { first: tool({ inputSchema, execute }), last: tool({ inputSchema, ...last }) };
      const options = { chatId: room.id, runId: "r", messages: [], onError: () => "Invalid." };
      await (await streamChat(publisher, options, () => streamText({ model, prompt: "go", tools, stopWhen: () => calls.length === 0 }).toUIMessageStream())).finished;
      const run = await (await room.plain()).runs.get("r");
      assert.deepEqual([run.state, calls, run.parts["chat.stopped_early"]], ["completed", [], stop]);
    });
  }

  test("hideErrors: false shows members the text of an error chunk", MAY_HANG, async (t) => {
    const produce = () => ReadableStream.from([{ type: "error", errorText: "No quota." }]);
    const send = ({ chatId, runId, after, messages }) => streamChat(publisher, { chatId, runId, after, messages, hideErrors: false }, produce);
    const alice = await (await Room.create(t)).shared("alice", { send });
    await alice.chat.sendMessage({ text: "one" });
    await alice.shows(["one"], "error");
    assert.equal(alice.chat.error.message, "No quota.");
  });

  test("says so if the back end does not store the messages", MAY_HANG, async (t) => {
    const { chat } = await (await Room.create(t, { stores: false })).shared();
    await chat.sendMessage({ text: "one" });
    assert.match(chat.error.message, /pass `messages` and `after`/);
  });
});

describe("an approval in a shared chat", { concurrency: 4 }, () => {
  async function ask(t, options) {
    const room = await Room.create(t, options);
    const tabs = [await room.shared("alice"), await room.shared("alice"), await room.shared("bob")];
    await tabs[0].chat.sendMessage({ text: "refund" });
    for (const tab of tabs) await tab.shows(asked);
    return { room, tabs, question: (await tabs[0].runs.list({ states: ["waiting"] })).runs[0] };
  }

  test("waits, counts once in three tabs, and is there after a reload", MAY_HANG, async (t) => {
    const { room, tabs } = await ask(t);
    assert.deepEqual(await room.states(), ["completed", "waiting"]);
    room.hold();
    await Promise.all(tabs.map((tab) => tab.decide(true)));
    await eventually(() => room.refunds > 0);
    await (await room.shared()).shows(["refund", "refund.[refund approval-responded]"], "streaming");
    room.release();
    await room.converges(tabs, refunded);
    assert.deepEqual([room.refunds, await room.states()], [1, ["completed", "completed", "completed"]]);
  });

  test("its options reach the back end", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const requests = [];
    const tab = await room.shared("alice", { send: (request) => (requests.push(request), room.send(request)) });
    await tab.chat.sendMessage({ text: "refund" });
    const options = { body: { account: 7 }, headers: { "X-Confirmation": "123" }, metadata: "by hand" };
    await tab.chat.addToolApprovalResponse({ id: tab.chat.lastMessage.parts.at(-1).approval.id, approved: true, options });
    await tab.shows(refunded);
    const { body, headers, metadata } = requests[1];
    assert.deepEqual([{ body, headers, metadata }, room.refunds], [options, 1]);
  });

  test("the first of two contrary decisions counts", MAY_HANG, async (t) => {
    const { room, tabs, question } = await ask(t);
    await Promise.all([tabs[0].decide(false), tabs[2].decide(true)]);
    const isApproved = Object.values((await tabs[0].runs.get(question.id)).questions)[0].answer.value === "yes";
    await room.converges(tabs, isApproved ? refunded : denied);
    assert.equal(room.refunds, Number(isApproved));
  });

  test("an answer from outside the chat is acted on, and a new message does not discard it", MAY_HANG, async (t) => {
    const { room, tabs, question } = await ask(t);
    const seen = question.metadata.turn;
    await tabs[2].runs.answer(question.id, question.metadata.approvals[0], "yes");
    await assert.rejects(room.send({ chatId: room.id, after: seen, messages: [tabs[0].chat.messages[0]] }), isTurnRefusal);
    await room.converges(tabs, refunded);
    assert.equal(room.refunds, 1);
  });

  test("two approvals may be decided by different users", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = [await room.shared("alice"), await room.shared("bob")];
    await tabs[0].chat.sendMessage({ text: "refund refund" });
    await tabs[0].decide(true, 0);
    await tabs[1].shows(["refund refund", "refund.refund.[refund approval-responded][refund approval-requested]"]);
    await tabs[1].decide(false, 1);
    await room.converges(tabs, ["refund refund", "refund.refund.[refund output-available][refund output-denied]done."]);
    assert.equal(room.refunds, 1);
  });

  for (const [how, withdraw, rest] of [["a new message", (chat) => chat.sendMessage({ text: "no" }), ["no", "no."]], ["Stop", (chat) => chat.stop(), []]]) {
    test(`${how} withdraws it`, MAY_HANG, async (t) => {
      const { room, tabs } = await ask(t);
      const stale = await room.plain("bob", { messages: tabs[0].chat.messages });
      await withdraw(tabs[2].chat);
      await room.converges(tabs, ["refund", "refund.[refund output-denied]", ...rest]);
      await stale.decide(true);
      await assert.rejects(room.send({ chatId: room.id, messages: stale.chat.messages }), { code: "turn_outdated" });
      assert.deepEqual([room.refunds, (await room.states()).includes("waiting")], [0, false]);
    });
  }

  test("only a controller decides, even by a direct request", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    room.run = { controllers: [room.user("alice")] };
    const tabs = [await room.shared("alice"), await room.shared("bob")];
    await tabs[1].chat.sendMessage({ text: "refund" });
    await tabs[1].decide(true);
    await tabs[1].shows(asked, "error");
    const direct = await room.plain("bob", { messages: tabs[1].chat.messages });
    await direct.decide(true);
    await assert.rejects(room.send({ chatId: room.id, messages: direct.chat.messages }), isTurnRefusal);
    await tabs[0].shows(asked);
    await tabs[0].decide(true);
    await room.converges(tabs, refunded);
    assert.equal(room.refunds, 1);
  });

  test("a tool that was stopped is not run again, and the chat goes on", MAY_HANG, async (t) => {
    const { room, tabs } = await ask(t);
    room.hold();
    await tabs[0].decide(true);
    await eventually(() => room.refunds > 0);
    await tabs[0].chat.stop();
    await tabs[0].chat.sendMessage({ text: "next" });
    await room.converges(tabs, ["refund", "refund.[refund output-error]", "next", "next."]);
    assert.equal(room.refunds, 1);
  });
});

if (sdkVersion >= 7) {
  describe("experimental_queue in a shared chat", { concurrency: 4 }, () => {
    async function queueBehindBob(t) {
      const room = await Room.create(t);
      const [alice, bob] = [await room.shared("alice", { experimental_queue: true }), await room.shared("bob")];
      room.hold();
      void bob.chat.sendMessage({ text: "slowly" });
      await alice.shows(["slowly", "slowly."], "streaming");
      for (const text of ["one", "two"]) await alice.chat.sendMessage({ text });
      return { room, alice, bob, queued: () => alice.chat.experimental_queuedMessages.map(lineOf) };
    }

    test("sends its messages when another member's turn ends", MAY_HANG, async (t) => {
      const { room, alice, bob, queued } = await queueBehindBob(t);
      assert.deepEqual(queued(), ["one", "two"]);
      room.release();
      await room.converges([alice, bob], ["slowly", "slowly.", "one", "one.", "two", "two."]);
      assert.deepEqual(queued(), []);
    });

    test("waits after a Stop until the user sends again", MAY_HANG, async (t) => {
      const { room, alice, bob, queued } = await queueBehindBob(t);
      await bob.chat.stop();
      await room.converges([alice, bob], ["slowly", "slowly."]);
      assert.deepEqual(queued(), ["one", "two"]);
      await alice.chat.sendMessage({ text: "three" });
      await room.converges([alice, bob], ["slowly", "slowly.", "one", "one.", "two", "two.", "three", "three."]);
    });

    test("sends a message at once by stopping another member's turn", MAY_HANG, async (t) => {
      const { room, alice, bob } = await queueBehindBob(t);
      await alice.chat.experimental_sendQueuedMessageNow(alice.chat.experimental_queuedMessages[1].id);
      await room.converges([alice, bob], ["slowly", "slowly.", "two", "two.", "one", "one."]);
      assert.equal((await room.states())[0], "cancelled");
    });

    test("goes on after an approval whose continuation another tab has won", MAY_HANG, async (t) => {
      const room = await Room.create(t);
      // The back end gets the continuation under another id first.
      const send = async (request) => (request.messages.at(-1).role === "assistant" && (await room.send({ ...request, runId: "other-tab" })), room.send(request));
      const alice = await room.shared("alice", { experimental_queue: true, send });
      await alice.chat.sendMessage({ text: "refund" });
      await alice.chat.sendMessage({ text: "next" });
      await alice.decide(true);
      await room.converges([alice], [...refunded, "next", "next."]);
      assert.equal(room.refunds, 1);
    });
  });
}

for (const stores of [true, false]) {
  describe(`chatTransport with a back end that ${stores ? "stores messages" : "passes no messages"}`, { concurrency: 4 }, () => {
    async function ask(t) {
      const room = await Room.create(t, { stores });
      const first = await room.plain();
      await first.chat.sendMessage({ text: "refund" });
      return { room, first, history: structuredClone(first.chat.messages) };
    }
    const decide = (tab, approved) => tab.decide(approved).then(() => tab.chat.sendMessage());

    for (const approved of [true, false]) {
      test(`a reload after ${approved ? "an approved" : "a denied"} tool keeps the call`, MAY_HANG, async (t) => {
        const { room, first, history } = await ask(t);
        const { holding, resume } = holdEnds();
        const decider = await room.plain("alice", { messages: history, send: (request) => room.send(request, { publisher: holding }) });
        const done = decide(decider, approved);
        const wanted = approved ? refunded : denied;
        await decider.shows(wanted, "streaming");
        const tabs = [await room.plain("bob", { messages: history }), await room.plain("bob", { messages: history.slice(0, 1) })];
        const resumed = tabs.map(({ chat }) => chat.resumeStream());
        for (const tab of tabs) await tab.shows(wanted, "streaming");
        resume();
        await Promise.all([done, ...resumed]);
        // SDK 6 has no chunk for a decision.
        const comparable = ({ chat }) => plain(chat.messages).map(({ id, parts }) => [id, parts.map((part) => (sdkVersion === 6 ? { ...part, approval: part.approval?.id } : part))]);
        for (const tab of tabs) assert.deepEqual(comparable(tab), comparable(decider));
        await tabs[1].chat.sendMessage({ text: "next" });
        assert.deepEqual([room.prompts.at(-1).some(({ role }) => role === "tool"), first.chat.lastMessage.id], [true, decider.chat.lastMessage.id]);
        await (await room.shared()).shows(stores ? [...wanted, "next", "next."] : [wanted[1], "next."]);
      });
    }

    test("an approval waits, and runs the tool once for simultaneous, late and contrary tabs", MAY_HANG, async (t) => {
      const { room, first, history } = await ask(t);
      const [second, late, contrary] = await Promise.all(["bob", "alice", "bob"].map((name) => room.plain(name, { messages: history })));
      assert.deepEqual(await room.states(), ["completed", "waiting"]);
      await Promise.all([decide(first, true), decide(second, true)]);
      await Promise.all([decide(late, true), decide(contrary, false)]);
      for (const tab of [first, second, late]) await tab.shows(refunded);
      assert.deepEqual([room.refunds, contrary.chat.error.code, await room.states()], [1, "turn_outdated", ["completed", "completed", "completed"]]);
    });

    test(`a second message is refused${stores ? "" : " with parallel: false"}, and a reload shows the first answer`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { stores, run: stores ? {} : { parallel: false } });
      const [alice, bob, reloaded] = [await room.plain("alice"), await room.plain("bob"), await room.plain("bob")];
      room.hold();
      void alice.chat.sendMessage({ text: "slowly" });
      await alice.shows(["slowly", "slowly."], "streaming");
      await bob.chat.sendMessage({ text: "two" });
      assert.deepEqual([bob.chat.error.code, room.prompts.length], ["turn_in_progress", 1]);
      void reloaded.chat.resumeStream();
      await reloaded.shows(["slowly."], "streaming");
    });
  });
}

describe("chatTransport", { concurrency: true }, () => {
  test("stop only leaves, and cancel reaches the back end", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const [alice, bob] = [await room.plain("alice"), await room.plain("bob")];
    room.hold();
    void alice.chat.sendMessage({ text: "slowly" });
    await alice.shows(["slowly", "slowly."], "streaming");
    await alice.chat.stop();
    const resumed = bob.chat.resumeStream();
    await bob.shows(["slowly."], "streaming");
    await bob.transport.cancel(room.id);
    await resumed;
    assert.deepEqual((await bob.runs.list()).runs.map((run) => [run.state, run.cancelledBy]), [["cancelled", room.user("bob")]]);
  });

  test("a reload keeps the result of a tool of the page, and does not run it again", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const first = await room.plain();
    await first.chat.sendMessage({ text: "locate" });
    await first.chat.addToolOutput({ tool: "locate", toolCallId: first.chat.lastMessage.parts.at(-1).toolCallId, output: "here" });
    const { holding, resume } = holdEnds();
    await room.send({ chatId: room.id, messages: first.chat.messages }, { publisher: holding });
    const reloaded = await room.plain("alice", { onToolCall: assert.fail });
    void reloaded.chat.resumeStream();
    await reloaded.shows(["locate.[locate output-available]done."], "streaming");
    resume();
    assert.deepEqual(plain(reloaded.chat.lastMessage.parts.slice(0, 3)), plain(first.chat.lastMessage.parts));
  });

  test("answers may run in parallel if the back end says so", MAY_HANG, async (t) => {
    const room = await Room.create(t, { stores: false, run: { parallel: true } });
    room.hold();
    for (const tab of [await room.plain("alice"), await room.plain("bob")]) {
      void tab.chat.sendMessage({ text: "slowly" });
      await tab.shows(["slowly", "slowly."], "streaming");
    }
  });
});

test("with the serverless advice, an answer stays within its requests", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const tab = await room.shared();
  await tab.chat.sendMessage({ text: "earlier" });
  let requests = 0;
  const counting = createPublisher({ ...service, fetch: (url, init) => (requests++, fetch(url, init)) });
  const deltas = Array.from({ length: 250 }, () => ({ type: "text-delta", id: "0", delta: "a" }));
  const chunks = [{ type: "start" }, { type: "text-start", id: "0" }, ...deltas, { type: "text-end", id: "0" }, { type: "finish" }];
  const messages = [{ id: "u", role: "user", parts: [{ type: "text", text: "go" }] }];
  const startedAt = Date.now();
  await (await streamChat(counting, { chatId: room.id, after: tab.chat.lastMessage.id, messages, flushMillis: 1_000 }, () => simulateReadableStream({ chunks, chunkDelayInMs: 20 }))).finished;
  const seconds = (Date.now() - startedAt) / 1_000;
  t.diagnostic(`${requests} requests in ${seconds} s`);
  assert.ok(requests <= 12 + Math.ceil(1.2 * seconds), `${requests} requests in ${seconds} s`);
  await tab.shows(["earlier", "earlier.", "go", "a".repeat(250)]);
});

describe("transient data", () => {
  const kinds = {
    "a growing draft": Array.from({ length: 2_000 }, (_, n) => ({ data: "let a;".repeat(n) })),
    "pieces with one id": Array.from({ length: 60 }, () => ({ id: "p", data: { piece: randomBytes(50_000).toString("hex") } })),
  };
  for (const [name, versions] of Object.entries(kinds)) {
    for (const kind of ["plain", "shared"]) {
      test(`beyond the run's limit arrives whole in a ${kind} chat: ${name}`, MAY_HANG, async (t) => {
        const room = await Room.create(t);
        const chunks = versions.map((version) => ({ type: "data-draft", ...version, transient: true }));
        const heard = [];
        let stream;
        const send = ({ chatId, runId, messages }) => streamChat(publisher, { chatId, runId, messages }, () => new ReadableStream({ start: (controller) => (stream = controller) }));
        const tab = await room[kind]("alice", { send, onData: (chunk) => heard.push(chunk) });
        const answered = tab.chat.sendMessage({ text: "go" });
        await eventually(() => stream);
        stream.enqueue(chunks[0]);
        await eventually(() => heard.length === 1);
        for (const chunk of [...chunks.slice(1), { type: "text-start", id: "0" }, { type: "text-delta", id: "0", delta: "done" }, { type: "text-end", id: "0" }]) stream.enqueue(chunk);
        stream.close();
        await answered;
        await tab.shows(["go", "done"]);
        assert.equal(heard.length, chunks.length);
        assert.ok(isDeepStrictEqual(heard, chunks));
        assert.deepEqual(await room.states(), ["completed"]);
      });
    }
  }
});

describe("snapshots that replace each other", { concurrency: true }, () => {
  const call = { toolCallId: "t" };
  const kinds = {
    "a tool's preliminary output": { version: (text) => ({ ...call, type: "tool-output-available", output: text, preliminary: true }), last: (output) => [{ ...call, type: "tool-output-available", output }] },
    "a data part": { version: (data) => ({ type: "data-plan", id: "p", data }), last: () => [] },
  };
  for (const [name, { version, last }] of Object.entries(kinds)) {
    test(`do not add up: ${name}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      const sizes = Array.from({ length: 1_500 }, (_, n) => 4 * (n + 1));
      const textOf = (size) => `${size}`.padEnd(size, "é");
      let stream;
      const send = ({ chatId, runId, messages }) => streamChat(publisher, { chatId, runId, messages, timeoutMillis: 600_000 }, () => new ReadableStream({ start: (controller) => (stream = controller) }));
      const write = (...chunks) => chunks.forEach((chunk) => stream.enqueue(chunk));
      const tabs = [await room.plain("alice", { send }), await room.shared("bob")];
      const answered = tabs[0].chat.sendMessage({ text: "go" });
      const show = (text) => Promise.all(tabs.map(({ chat }) => eventually(() => chat.lastMessage?.parts.filter((part) => (part.output ?? part.data) === text).length === 1)));
      await eventually(() => stream);
      write({ type: "start" }, { ...call, type: "tool-input-available", toolName: "research", input: {} }, ...sizes.map((size) => version(textOf(size))));
      await show(textOf(6_000));
      tabs.push(await room.plain("bob"));
      void tabs[2].chat.resumeStream();
      await show(textOf(6_000));
      write({ type: "text-start", id: "0" }, version(textOf(100_000)));
      await show(textOf(100_000));
      write(version("last"), ...last("last"), { type: "text-end", id: "0" }, { type: "finish" });
      stream.close();
      await answered;
      tabs.push(await room.shared());
      await show("last");
      const { parts, state } = await publisher.getRun(room.id, (await publisher.listRuns(room.id)).runs[0].id);
      assert.deepEqual([state, tabs[0].chat.status, Object.values(parts).join("").length < 70_000], ["completed", "ready", true]);
      for (const { chat } of tabs) await eventually(() => isDeepStrictEqual(plain(chat.lastMessage), plain(tabs[0].chat.lastMessage)));
    });
  }
});
