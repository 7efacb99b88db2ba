// AG-UI threads with several tabs and users, with the real `@ag-ui/client` and a real server.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { MAY_HANG, until } from "../until.mjs";
import { Device } from "./device.mjs";
import { newProject, root } from "./peers.mjs";
import { Server } from "./statuswire.mjs";

const project = await newProject(6, ["@ag-ui/client", "rxjs"]);
const { Observable } = await project.load("rxjs");
const { connect } = await project.load("@statuswire/client");
const { isTurnRefusal, StatuswireAgent } = await project.load("@statuswire/client/ag-ui");
const { streamAgUi } = await project.load("@statuswire/client/ag-ui/server");
const { runsOf } = await project.load("@statuswire/client/runs");
const { createPublisher } = await project.load("@statuswire/client/server");

const eventually = (holds, what = String(holds)) => until(holds, what, MAY_HANG.timeout / 2);

let server;
let service;
let publisher;
const warnings = []; // the AG-UI client only warns about events that it drops
before(async () => {
  server = await Server.start();
  service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  publisher = createPublisher(service);
  console.warn = (...words) => warnings.push(words.join(" "));
  console.error = () => {}; // it also logs each refusal
}, MAY_HANG);
after(() => Promise.all([server.close(), project.remove()]));

const finished = { type: "RUN_FINISHED", threadId: "t", runId: "r" };
const start = (messageId) => ({ type: "TEXT_MESSAGE_START", messageId, role: "assistant" });
const content = (messageId, delta) => ({ type: "TEXT_MESSAGE_CONTENT", messageId, delta });
const end = (messageId) => ({ type: "TEXT_MESSAGE_END", messageId });
const text = (id, words) => [start(id), content(id, words), end(id)];
const reasoning = (messageId, delta) => ({ type: "REASONING_MESSAGE_CHUNK", messageId, delta });
const call = (toolCallId) => [{ type: "TOOL_CALL_START", toolCallId, toolCallName: "refund" }, { type: "TOOL_CALL_ARGS", toolCallId, delta: "{}" }];
const interrupt = { id: "i1", reason: "tool_call", message: "Refund?", toolCallId: "c1" };
const asking = [...call("c1"), { type: "TOOL_CALL_END", toolCallId: "c1" }, { ...finished, outcome: { type: "interrupt", interrupts: [interrupt] } }];
const resume = (payload) => ({ resume: [{ interruptId: "i1", status: "resolved", payload }] });

let count = 0;

/** A conversation of Alice and Bob, and its back end. The test gives each call of the agent its events. */
class Room {
  id = `room-${++count}`;
  calls = [];
  errors = [];
  options = {};

  static async create(t) {
    const room = Object.assign(new Room(), { t });
    await room.create();
    return room;
  }

  async create() {
    await server.conversations.create(this.id, "alice", "--member", "bob");
  }

  send = (request, more) => {
    const onError = (error) => (this.errors.push(error), "It failed.");
    return streamAgUi(publisher, { ...request, onError, timeoutMillis: 600_000, ...this.options, ...more }, (run) => new Observable((events) => {
      const next = (event) => (events.next(event), ["RUN_FINISHED", "RUN_ERROR"].includes(event.type) && events.complete());
      const made = { request, run, events, emit: (...all) => all.flat().forEach(next), isClosed: false };
      this.calls.push(made);
      return () => (made.isClosed = true);
    }));
  };

  async call(number) {
    await eventually(() => this.calls.length >= number);
    return this.calls[number - 1];
  }

  async client(user, socket = WebSocket) {
    const client = await connect({ servers: server.ws, WebSocket: socket, token: server.tokensOf(user), reconnect: { firstMillis: 50, lastMillis: 200 } });
    this.t.after(() => client.close());
    return client;
  }

  async tab(user = "alice", { socket, ...options } = {}) {
    const client = await this.client(user, socket);
    const agent = Object.assign(new StatuswireAgent({ client, threadId: this.id, send: this.send, ...options }), { client, events: [] });
    agent.subscribe({ onEvent: ({ event }) => void agent.events.push(event) });
    this.t.after(() => agent.close());
    return agent;
  }

  async connected(user, options) {
    const agent = await this.tab(user, options);
    await agent.connectAgent();
    return agent;
  }

  /** A whole turn. */
  async turn(agent, words, ...events) {
    const number = this.calls.length + 1;
    const done = say(agent, words);
    (await Promise.race([this.call(number), done])).emit(...events);
    return done;
  }

  async states() {
    return (await publisher.listRuns(this.id)).runs.map(({ state }) => state);
  }

  async stored() {
    return JSON.stringify(await Promise.all((await publisher.listRuns(this.id)).runs.map(({ id }) => publisher.getRun(this.id, id))));
  }

  /** The tabs, and one that opens now, have the same thread, with these messages. */
  async agree(tabs, expected) {
    const of = ({ messages, state, pendingInterrupts, isRunning }) => ({ messages, state, pendingInterrupts, isRunning });
    await eventually(() => tabs.every((tab) => !tab.isRunning && shown(tab) === expected), () => `${expected}; there is ${tabs.map(shown).join(" and ")}`);
    const late = await this.connected("bob");
    await eventually(() => tabs.every((tab) => isDeepStrictEqual(of(tab), of(late))), () => `equal tabs: ${JSON.stringify([late, ...tabs].map(of))}`);
    late.close();
    return late;
  }
}

function say(agent, words) {
  agent.addMessage({ id: `u-${words}`, role: "user", content: words });
  return agent.runAgent();
}

function lineOf(message) {
  if (message.role === "tool") return "[result]";
  if (message.toolCalls) return "[call]";
  return message.role === "activity" ? "[activity]" : message.content;
}
const shown = ({ messages }) => messages.map(lineOf).join("|");
const sees = (tab, expected) => eventually(() => shown(tab) === expected, () => `${expected}; there is ${shown(tab)}`);

test("messages are the same live, late and after kill -9", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const [own, idle] = await Promise.all([room.connected("alice"), room.connected("bob")]);
  const activity = { type: "ACTIVITY_SNAPSHOT", messageId: "p", activityType: "plan", content: { step: 1 } };
  await room.turn(own, "one", activity, reasoning("r1", "hm"), text("a1", "1"), { type: "STATE_SNAPSHOT", snapshot: { n: 1 } }, finished);
  const done = say(own, "two");
  const { emit } = await room.call(2);
  emit({ type: "STATE_DELTA", delta: [{ op: "replace", path: "/n", value: 2 }] }, start("a2"), content("a2", "before \u001e\n\ud83d"));
  const joined = await room.tab("bob");
  const joining = joined.connectAgent();
  for (const tab of [own, idle, joined]) await sees(tab, "one|[activity]|hm|1|two|before \u001e\n\ud83d");
  await server.kill();
  emit(content("a2", "\ude00 during"));
  await server.launch();
  emit(content("a2", " after"), end("a2"), { ...finished, result: 7 });
  assert.equal((await done).result, 7);
  await joining;
  const expected = "one|[activity]|hm|1|two|before \u001e\n😀 during after";
  const late = await room.agree([own, idle, joined], expected);
  assert.deepEqual(late.state, { n: 2 });
  await own.connectAgent();
  await room.agree([own], expected);
  assert.equal(room.calls.length, 2);
  assert.deepEqual(warnings, []);
});

describe("nothing is lost", { concurrency: 4 }, () => {
  test("to a tab that has slept until the turns have expired", MAY_HANG, async (t) => {
    const brief = await Server.start(t, 'runs { max_age: "1s" }');
    await brief.putConversation("c", "alice");
    const own = createPublisher({ url: brief.http, token: await readFile(join(brief.data, "keys", "service.token"), "utf8") });
    let saved = [];
    const send = (request) => streamAgUi(own, request, () => ((saved = request.input.messages), ReadableStream.from([finished])));
    const device = new Device();
    const open = async (socket) => {
      const client = await connect({ servers: brief.ws, token: brief.tokensOf("alice"), WebSocket: socket });
      t.after(() => client.close());
      const agent = new StatuswireAgent({ client, threadId: "c", send, initialMessages: saved });
      t.after(() => agent.close());
      await agent.connectAgent();
      return agent;
    };
    const laptop = await open(device.WebSocket);
    await say(laptop, "one");
    device.sleep();
    const phone = await open(WebSocket);
    await say(phone, "two");
    await eventually(async () => (await own.listRuns("c")).runs.length === 0);
    const refused = assert.rejects(say(laptop, "last"), { code: "turn_outdated", message: /Reload/ });
    device.wake();
    await refused;
    await say(phone, "three");
    await eventually(() => shown(laptop) === "one|two|three" && !laptop.isRunning);
    await say(laptop, "last");
    assert.equal(shown({ messages: saved }), "one|two|three|last");
  });

  test("nor is a deleted thread sent back by a tab that has slept", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const device = new Device();
    const laptop = await room.connected("alice", { socket: device.WebSocket });
    await room.turn(laptop, "secret", text("a", "1"), finished);
    device.sleep();
    await server.run("conversation", "delete", room.id);
    await room.create();
    const refused = assert.rejects(say(laptop, "new"), { code: "turn_outdated" });
    device.wake();
    await Promise.race([refused, room.call(2).then(() => assert.fail("the thread was sent"), () => {})]);
    await eventually(() => !shown(laptop).includes("secret"));
    await room.turn(laptop, "again", finished);
    assert.doesNotMatch(JSON.stringify(room.calls[1].request), /secret/);
  });

  test("to a front end that keeps its own list", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const [stale, other] = [await room.connected(), await room.connected("bob")];
    await room.turn(stale, "one", text("a", "1"), finished);
    const list = structuredClone(stale.messages);
    await room.agree([other], "one|1");
    await room.turn(other, "two", text("b", "2"), finished);
    await room.agree([stale, other], "one|1|two|2");
    stale.messages = list;
    await assert.rejects(say(stale, "last"), { code: "turn_outdated" });
    assert.equal(room.calls.length, 2);
  });

  test("to a worker that dies before it stores an answer's request", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const die = async ({ runId }) => (await publisher.startRun(room.id, { id: runId, exclusive: "chat", timeout: "300ms", metadata: { format: "ag-ui" } })).release();
    const backEnds = [room.send, die, room.send];
    const tab = await room.connected("alice", { send: (request) => backEnds.shift()(request) });
    await room.turn(tab, "refund", asking);
    await tab.runAgent(resume({ approved: true }));
    const resumed = await room.call(2);
    resumed.emit(text("b", "done"), finished);
    await room.agree([tab], "refund|[call]|done");
    assert.deepEqual(resumed.request.input.resume, resume({ approved: true }).resume);
  });

  for (const leaves of [false, true]) {
    test(`when the back end is down at an answer${leaves ? ", and the user leaves" : ""}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      let failures = leaves ? 2 : 3;
      const send = async (request) => (request.input.resume && failures-- > 0 ? assert.fail("down") : room.send(request));
      const tab = await room.connected("alice", { send });
      await room.turn(tab, "refund", asking);
      await assert.rejects(tab.runAgent(resume({ approved: true })), /down/);
      if (leaves) tab.abortRun();
      const resumed = await room.call(2);
      resumed.emit(finished);
      await eventually(async () => (await room.states()).every((state) => state === "completed"));
      assert.deepEqual(resumed.request.input.resume, resume({ approved: true }).resume);
    });
  }
});

describe("turns", { concurrency: 4 }, () => {
  test("only Stop cancels, from any tab, and closes what was open", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const [own, other, leaving] = await Promise.all([room.tab(), room.connected("bob"), room.connected("bob")]);
    const done = say(own, "go");
    const first = await room.call(1);
    first.emit({ type: "STEP_STARTED", stepName: "s" }, start("a"), content("a", "half"), call("c1"));
    for (const tab of [own, other, leaving]) await sees(tab, "go|half|[call]");
    leaving.abortRun();
    await own.detachActiveRun();
    await done;
    first.emit(content("a", " more"));
    await sees(other, "go|half more|[call]");
    assert.equal((await publisher.getRun(room.id, first.run.id)).cancelRequested, false);
    await other.cancel();
    await eventually(() => first.isClosed);
    await room.agree([other], "go|half more|[call]|[result]");
    assert.deepEqual(other.events.at(-1).outcome, { type: "cancelled" });
    await room.turn(own, "again", text("b", "ok"), finished);
    await room.agree([own, other], "go|half more|[call]|[result]|again|ok");
    assert.deepEqual(await room.states(), ["completed", "cancelled"]);
  });

  test("a message may follow a Stop at once, and a Stop may come before the start", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const own = await room.tab();
    const first = say(own, "go");
    (await room.call(1)).emit(start("a"), content("a", "half"));
    await sees(own, "go|half");
    void own.cancel();
    await Promise.all([first, room.turn(own, "next", text("b", "ok"), finished)]);
    await room.agree([own], "go|half|next|ok");
    const stopping = own.subscribe({ onRunInitialized: () => own.cancel() });
    await say(own, "never sent");
    stopping.unsubscribe();
    let queued;
    const slow = await room.connected("bob", { send: async (request) => (queued = request) });
    const waiting = say(slow, "late");
    await eventually(() => queued);
    await slow.cancel();
    await waiting;
    await (await room.send(queued)).finished;
    assert.deepEqual(await room.states(), ["cancelled", "completed", "cancelled"]);
  });

  test("a second send is refused, and its message is in no tab", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = await Promise.all([room.connected("alice"), room.connected("bob")]);
    const sends = tabs.map((tab, index) => say(tab, `m${index}`));
    await assert.rejects(Promise.race(sends), { code: "turn_in_progress" });
    const { emit, request } = await room.call(1);
    const { content: words } = request.input.messages[0];
    emit(text("a", "ok"));
    for (const tab of tabs) await sees(tab, `${words}|ok`);
    for (const tab of tabs) await assert.rejects(say(tab, "more"), { code: "turn_in_progress" });
    await room.send(request);
    emit(finished);
    await room.agree(tabs, `${words}|ok`);
    assert.equal(room.calls.length, 1);

    tabs[1].close();
    await room.turn(tabs[0], "on", text("b", "fine"), finished);
    await assert.rejects(say(tabs[1], "stale"), { code: "turn_outdated" });
    await room.turn(await room.tab(), "unconnected", text("c", "yes"), finished);
    await room.agree(tabs, `${words}|ok|on|fine|unconnected|yes`);
  });

  test("an interrupt shows as waiting and is answered once", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = await Promise.all([room.connected("alice"), room.connected("bob"), room.connected("bob")]);
    await room.turn(tabs[0], "refund", asking);
    assert.deepEqual((await room.agree(tabs, "refund|[call]")).pendingInterrupts, [interrupt]);
    const feed = await tabs[0].client.latest();
    await eventually(() => feed.summaries.get(room.id)?.runs[0]?.state === "waiting");
    assert.equal(feed.summaries.get(room.id).preview, "Refund?");
    const answers = Promise.allSettled(tabs.map((tab, index) => tab.runAgent(resume({ approved: index > 0 }))));
    (await room.call(2)).emit({ type: "TOOL_CALL_RESULT", messageId: "t1", toolCallId: "c1", content: "done" }, finished);
    assert.deepEqual((await answers).map(({ reason }) => isTurnRefusal(reason)).toSorted(), [false, true, true]);
    assert.deepEqual((await room.agree(tabs, "refund|[call]|[result]")).pendingInterrupts, []);
    await assert.rejects(tabs[0].runAgent(resume({ approved: true })), { code: "turn_outdated" });
    assert.equal(room.calls.length, 2);
    assert.deepEqual(await room.states(), ["completed", "completed", "completed"]);
  });

  test("an answer from the inbox resumes the agent, and a failed resume keeps the interrupt", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = await Promise.all([room.connected("alice"), room.connected("bob")]);
    await room.turn(tabs[0], "refund", asking);
    const runs = runsOf(tabs[1].client, room.id);
    await runs.answer((await runs.list({ states: ["waiting"] })).runs[0].id, "i1", { approved: true });
    const second = await room.call(2);
    assert.deepEqual(second.request.input.resume, resume({ approved: true }).resume);
    second.emit({ type: "RUN_ERROR", message: "internal detail" });
    await eventually(() => tabs.every(({ events }) => events.at(-1).message === "It failed."));
    const late = await room.agree(tabs, "refund|[call]");
    assert.deepEqual(late.pendingInterrupts, [interrupt]);
    const stored = JSON.parse(await room.stored());
    assert.deepEqual([stored[0].error, stored[0].userError], ["internal detail", "It failed."]);
    assert.doesNotMatch(JSON.stringify(stored.map(({ parts }) => parts)), /internal detail/);
    await assert.rejects(late.runAgent(resume({ approved: false })), { code: "turn_outdated" });
    const done = late.runAgent(resume({ approved: true }));
    (await room.call(3)).emit(text("a", "done"), finished);
    await done;
    await room.agree([...tabs, late], "refund|[call]|done");
    assert.equal(room.calls.length, 3);
  });

  test("only controllers answer and stop, and Stop withdraws an interrupt", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    room.options = { controllers: ["alice"] };
    const [alice, bob] = await Promise.all([room.connected("alice"), room.connected("bob")]);
    await room.turn(alice, "refund", asking);
    await room.agree([alice, bob], "refund|[call]");
    await assert.rejects(bob.runAgent(resume(true)), { kind: "not_theirs" });
    await assert.rejects(bob.runAgent(resume("x".repeat(5_000))), { code: "turn_outdated" });
    await assert.rejects(bob.cancel(), { kind: "not_theirs" });
    await alice.cancel();
    assert.deepEqual((await room.agree([alice, bob], "refund|[call]|[result]")).pendingInterrupts, []);
    await room.turn(bob, "then", text("a", "ok"), finished);
    assert.deepEqual((await room.connected("carol")).messages, []);
  });

  test("a Stop of a resumed turn gives the approved call a result", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.tab();
    await room.turn(tab, "refund", asking);
    const done = tab.runAgent(resume(true));
    await room.call(2);
    await Promise.all([tab.cancel(), done]);
    assert.deepEqual((await room.agree([tab], "refund|[call]|[result]")).pendingInterrupts, []);
  });

  test("the first send may create the conversation", MAY_HANG, async (t) => {
    const room = Object.assign(new Room(), { t });
    const send = async (request) => (await room.create(), room.send(request));
    const [own, other] = await Promise.all([room.connected("alice", { send }), room.connected("bob")]);
    await room.turn(own, "go", text("a", "ok"), finished);
    await room.agree([own, other], "go|ok");
  });

  test("a retried job shows only its last attempt", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    room.options = { attempt: 1 };
    const tabs = await Promise.all([room.connected("alice"), room.connected("bob")]);
    const done = say(tabs[0], "go");
    const first = await room.call(1);
    first.emit(reasoning("r", "void"), { type: "STATE_SNAPSHOT", snapshot: { old: 1 } }, start("a"), content("a", "first"));
    for (const tab of tabs) await sees(tab, "go|void|first");
    await room.send(first.request, { attempt: 2 });
    const second = await room.call(2);
    second.emit(start("a"), content("a", "second"));
    for (const tab of tabs) await sees(tab, "go|second");
    second.events.complete();
    await done;
    assert.equal(tabs[0].events.at(-1).type, "RUN_ERROR");
    assert.match(room.errors.at(-1).message, /without RUN_FINISHED/);
    await room.send(first.request, { attempt: 3 });
    (await room.call(3)).emit(text("b", "third"), finished);
    assert.deepEqual((await room.agree(tabs, "go|third")).state, {});
  });

  test("a worker that dies, even before it has stored the input, leaves an error and the thread", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.connected("alice");
    await room.turn(tab, "go", text("a", "ok"), finished);
    await (await publisher.startRun(room.id, { exclusive: "chat", timeout: "1s", metadata: { format: "ag-ui" } })).release();
    await eventually(() => tab.events.at(-1).code === "timed_out");
    await room.agree([tab], "go|ok");
    await room.turn(tab, "again", text("b", "fine"), finished);
    await room.agree([tab], "go|ok|again|fine");
  });

  test("snapshots do not add up", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tabs = await Promise.all([room.connected("alice"), room.connected("bob")]);
    const done = say(tabs[0], "go");
    const { emit, request } = await room.call(1);
    const big = (step) => `${step}`.padEnd(30_000, ".");
    const messages = [...request.input.messages];
    for (let step = 1; step <= 60; step++) {
      messages[1] = { id: "a", role: "assistant", content: step < 60 ? big(step) : "grown" };
      emit({ type: "MESSAGES_SNAPSHOT", messages }, { type: "STATE_SNAPSHOT", snapshot: { big: big(step), steps: [] } }, { type: "STATE_DELTA", delta: [{ op: "add", path: "/steps/-", value: step }] });
      emit({ type: "ACTIVITY_SNAPSHOT", messageId: "p", activityType: "plan", content: { big: big(step) } });
      if (step === 20) await eventually(() => tabs.every(({ state }) => state.steps?.[0] === 20));
      if (step === 30) emit({ type: "MESSAGES_SNAPSHOT", messages: (messages.push({ id: "b", role: "assistant", content: "unstreamed" }), messages) }, text("c", "streamed"));
      if (step === 30) messages.push({ id: "c", role: "assistant", content: "streamed" });
    }
    emit(finished);
    await done;
    const late = await room.agree(tabs, "go|grown|[activity]|unstreamed|streamed");
    assert.deepEqual(late.state, { big: big(60), steps: [60] });
    assert.equal(late.messages[2].content.big, big(60));
    assert.ok((await room.stored()).length < 200_000, "5.4 MB of snapshots take more than 200 kB");
  });

  for (const controllers of [undefined, ["alice"]]) {
    const askingFor = (responseSchema) => [...asking.slice(0, -1), { ...finished, outcome: { type: "interrupt", interrupts: [{ ...interrupt, responseSchema }] } }];
    const waiting = async (room) => (await publisher.listRuns(room.id, { states: ["waiting"] })).runs[0]?.id;
    const how = controllers ? "with controllers" : "without controllers";

    test(`a plain yes becomes the payload that the interrupt asks for, ${how}`, MAY_HANG, async (t) => {
      const room = Object.assign(await Room.create(t), { options: { controllers } });
      const tab = await room.connected("alice");
      const approval = { type: "object", properties: { approved: { type: "boolean" }, reason: { type: "string" } }, required: ["approved"] };
      for (const [index, [schema, payload]] of [[approval, { approved: true }], [{ type: "boolean" }, true], [{ enum: ["yes", "later"] }, "yes"]].entries()) {
        await room.turn(tab, `refund ${index}`, askingFor(schema));
        await runsOf(tab.client, room.id).answer(await waiting(room), "i1", "yes");
        const { emit, request } = await room.call(2 * index + 2);
        assert.deepEqual(request.input.resume, resume(payload).resume);
        emit(text(`a${index}`, "done"), finished);
        await eventually(() => !tab.isRunning && tab.messages.at(-1).id === `a${index}`);
      }
      assert.deepEqual(new Set(await room.states()), new Set(["completed"]));
    });

    test(`a plain yes that the interrupt cannot take is refused, and the question is asked again, ${how}`, MAY_HANG, async (t) => {
      const room = Object.assign(await Room.create(t), { options: { controllers } });
      const tab = await room.connected("alice");
      await room.turn(tab, "refund", askingFor({ type: "object", properties: { approved: { type: "boolean" }, amount: { type: "number" } }, required: ["approved", "amount"] }));
      const first = await waiting(room);
      await assert.rejects(tab.runAgent(resume("yes")), { kind: "bad_request", message: /responseSchema/ });
      await assert.rejects(room.send({ input: { threadId: room.id, runId: "direct", messages: [], ...resume("yes") } }), { code: "turn_outdated" });
      await runsOf(tab.client, room.id).answer(first, "i1", "yes");
      await eventually(async () => ![first, undefined].includes(await waiting(room)));
      const { pendingInterrupts } = await room.agree([tab], "refund|[call]");
      assert.deepEqual([room.calls.length, pendingInterrupts.length], [1, 1]);
      await runsOf(tab.client, room.id).answer(await waiting(room), "i1", { approved: true, amount: 5 });
      assert.deepEqual((await room.call(2)).request.input.resume, resume({ approved: true, amount: 5 }).resume);
    });
  }

  test("an edit and a change of state last, also when a stopped turn is played again first", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.connected("alice");
    const done = say(tab, "Pay 500");
    (await room.call(1)).emit(start("a"), content("a", "Paying"));
    await sees(tab, "Pay 500|Paying");
    tab.abortRun();
    await done;
    await (await room.tab()).cancel();
    tab.setMessages([]);
    tab.setState({ amount: 50 });
    await room.turn(tab, "Pay 50", text("b", "Paid"), finished);
    assert.deepEqual([shown(room.calls[1].request.input), room.calls[1].request.input.state], ["Pay 50", { amount: 50 }]);
    await room.agree([tab], "Pay 50|Paid");
  });

  test("a subagent's error goes to the application, and not to members", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.connected("alice");
    await room.turn(tab, "go", { type: "SUBAGENT_STARTED", subagentRunId: "s", name: "search" }, { type: "SUBAGENT_ERROR", subagentRunId: "s", message: "SECRET" }, finished);
    assert.deepEqual([tab.events.find(({ type }) => type === "SUBAGENT_ERROR").message, room.errors[0].message, await room.states()], ["It failed.", "SECRET", ["completed"]]);
    assert.doesNotMatch(await room.stored(), /SECRET/);
  });

  test("a tool's error goes to the application once, and not to members", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const tab = await room.connected("alice");
    const messages = { type: "MESSAGES_SNAPSHOT", messages: [{ id: "t", role: "tool", toolCallId: "1", content: "SECRET", error: "SECRET" }] };
    const state = { type: "STATE_SNAPSHOT", snapshot: { messages: [{ type: "tool", status: "error", content: "SECRET" }] } };
    await room.turn(tab, "go", messages, state, finished);
    assert.deepEqual([tab.messages.at(-1).error, room.errors.map(({ message }) => message)], ["It failed.", ["SECRET"]]);
    assert.doesNotMatch(await room.stored(), /SECRET/);
  });

  test("prompts and raw events are never stored", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const prompts = [{ id: "s", role: "system", content: "SECRET" }, { id: "d", role: "developer", content: "SECRET" }];
    const own = await room.tab("alice", { initialMessages: prompts, initialState: { messages: prompts } });
    own.addMessage({ id: "u", role: "user", content: "go" });
    const done = own.runAgent({ context: [{ description: "SECRET", value: "SECRET" }], forwardedProps: { key: "SECRET" } });
    const { emit, request } = await room.call(1);
    const kept = [{ type: "system", content: "SECRET" }, { id: ["langchain", "SystemMessage"], kwargs: { content: "SECRET" } }, { part_kind: "system-prompt", content: "SECRET" }];
    const team = [{ role: "developer", name: "kept" }];
    emit(
      [{ type: "RUN_STARTED", threadId: "t", runId: "r", input: request.input }, { type: "RAW", event: "SECRET" }, { type: "CUSTOM", name: "c", value: { nested: [{ rawEvent: "SECRET" }, prompts] } }],
      [{ ...start("s2"), role: "system" }, content("s2", "SECRET"), end("s2")],
      [{ type: "TEXT_MESSAGE_CHUNK", messageId: "d2", role: "developer", delta: "SECRET" }, { type: "TEXT_MESSAGE_CHUNK", delta: "SECRET" }],
      [{ type: "MESSAGES_SNAPSHOT", messages: request.input.messages }, { type: "STATE_SNAPSHOT", snapshot: { kept, team } }],
      { type: "STATE_DELTA", delta: [{ op: "replace", path: "/kept/0/content", value: "SECRET" }, { op: "add", path: "/rawEvent", value: "SECRET" }, { op: "add", path: "/kept/3", value: prompts[0] }] },
      text("a", "ok").map((event) => ({ ...event, rawEvent: { prompt: "SECRET" }, metadata: null })),
      { ...finished, result: prompts },
    );
    await done;
    assert.doesNotMatch(await room.stored(), /SECRET|RAW|rawEvent/);
    assert.equal(shown(own), "SECRET|SECRET|go|ok");
    const late = await room.connected("bob");
    assert.equal(shown(late), "go|ok");
    assert.deepEqual([late.state.team, late.state.kept.length], [team, 4]);
  });

  test("bad input and bad sources give clear errors", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const input = { threadId: room.id, runId: "r", messages: [] };
    for (const wrong of [undefined, { ...input, messages: [null] }, { ...input, runId: "" }, { ...input, resume: [{ interruptId: "i" }] }]) {
      await assert.rejects(room.send({ input: wrong }), { kind: "bad_request", message: /^input/ });
    }
    assert.throws(() => new StatuswireAgent({ threadId: room.id }), /client is null/);
    const events = (body) => new Response(body, { headers: { "Content-Type": "text/event-stream" } });
    const sources = [[new Response("<html>"), /status 200 and text\/plain/], [events("data: {\n\n"), /no AG-UI event/], [events(""), /without RUN_FINISHED/], [undefined, /must be an async iterable/]];
    for (const [index, [source, message]] of sources.entries()) {
      await (await streamAgUi(publisher, { input, runId: `r${index}`, onError: (error) => error.message }, () => source)).finished;
      assert.match((await publisher.getRun(room.id, `r${index}`)).error, message);
    }
    const legacy = ["START", "TEXT_MESSAGE_START", "TEXT_MESSAGE_CONTENT", "TEXT_MESSAGE_END", "END"].map((name) => ({ type: `THINKING_${name}`, ...(name.endsWith("CONTENT") && { delta: "hm" }) }));
    await (await streamAgUi(publisher, { input }, async function* () { yield* [...legacy, finished]; })).finished;
    const tab = await room.connected("alice");
    await room.agree([tab], "hm");
    const copy = tab.clone();
    t.after(() => copy.close());
    await room.turn(copy, "go", text("a", "ok"), finished);
    await room.agree([tab, copy], "hm|go|ok");
  });

  test("a turn that is written as the format's page says", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const page = await readFile(join(root, "docs", "reference", "chat-format.md"), "utf8");
    const parts = [...page.slice(page.indexOf("## AG-UI")).matchAll(/^(input|chat|snapshot-0): +(␞.*)$/gm)];
    const run = await publisher.startRun(room.id, { exclusive: "chat", ifNewest: null, replace: true, metadata: { format: "ag-ui" } });
    for (const [, part, records] of parts) run.part(part).write(records.replaceAll("␞", "\u001e").replaceAll("␊", "\n"));
    await run.end();
    assert.deepEqual((await room.agree([await room.connected("alice")], "Hi|Hello, world")).state, { step: 7 });
  });
});

// It runs alone: copying megabytes blocks this process for longer than an approval run waits for its turn.
test("screenshots reach an agent whose state holds its messages, in every later turn", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const tab = await room.connected("alice");
  const images = [];
  const imagesIn = ({ messages, state }) => [
    messages.flatMap(({ content: parts }) => parts[0].source?.value ?? []),
    state.messages.flatMap(({ content: parts }) => parts[0].url?.replace("data:image/png;base64,", "") ?? []),
  ];
  // As LangGraph does, it keeps the messages in the model's format, and ends with both snapshots.
  const turn = async (id, value) => {
    const number = room.calls.length + 1;
    tab.addMessage({ id, role: "user", content: value ? [{ type: "image", source: { type: "data", value, mimeType: "image/png" } }] : id });
    const done = tab.runAgent();
    const { emit, request } = await room.call(number);
    const messages = [...request.input.messages, { id: `a-${id}`, role: "assistant", content: "seen" }];
    const own = messages.map(({ content: parts }) => ({ content: parts[0].source ? [{ url: `data:image/png;base64,${parts[0].source.value}` }] : parts }));
    emit({ type: "STATE_SNAPSHOT", snapshot: { messages: own.slice(0, -1) } }, text(`a-${id}`, "seen"));
    emit({ type: "STATE_DELTA", delta: [{ op: "replace", path: "/messages", value: own }] }, { type: "MESSAGES_SNAPSHOT", messages }, finished);
    await done;
    assert.equal((await room.states())[0], "completed");
    return request.input;
  };
  for (const id of ["one", "two", "three"]) {
    images.push(randomBytes(850_000).toString("base64"));
    await turn(id, images.at(-1));
    assert.ok(isDeepStrictEqual(imagesIn(await turn(`after-${id}`)), [images, images]), "the agent gets every image");
  }
  const late = await room.tab("bob");
  const request = t.mock.method(late.client, "request");
  await late.connectAgent();
  assert.ok(isDeepStrictEqual(imagesIn(late), [images, images]), "a new tab has every image");
  assert.equal(new Set(JSON.stringify(request.mock.calls.map((one) => one.arguments)).match(/chat-[0-9a-f]{32}/g)).size, 1, "it downloads them with one turn, and not six");

  tab.addMessage({ id: "huge", role: "user", content: "x".repeat(1_000_000) });
  await tab.runAgent().catch(() => {}); // the back end's refusal and the failed turn race
  await eventually(() => !tab.isRunning && tab.messages.at(-1).id === "a-after-three");
  assert.match(tab.events.at(-1).message, /runs\.text/);
  assert.ok(isDeepStrictEqual(imagesIn(await turn("last")), [images, images]), "the thread goes on without the message that did not fit");
});

test("the how-to, with an agent that sends server-sent events", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  let closed = 0;
  const agentServer = createServer(async (request, response) => {
    const { resume: answers } = await json(request);
    const events = answers ? [...text("a", `approved: ${answers[0].payload.approved}`), finished] : asking;
    response.on("close", () => closed++);
    response.writeHead(200, { "Content-Type": "text/event-stream; charset=utf-8" });
    response.write(`: ping\r\n\r\n${events.map((event) => `event: message\r\ndata:${JSON.stringify(event)}\r\n\r\n`).join("")}`); // it stays open
  }).listen(0, "127.0.0.1");
  t.after(() => agentServer.close().closeAllConnections());
  await once(agentServer, "listening");
  Object.assign(process.env, { STATUSWIRE_URL: service.url, STATUSWIRE_TOKEN: service.token, AGENT_URL: `http://127.0.0.1:${agentServer.address().port}/` });
  const snippets = [...(await readFile(join(root, "docs", "how-to", "connect-an-ag-ui-agent.md"), "utf8")).matchAll(/```js\n([^]*?)```/g)].map(([, code]) => code);
  await writeFile(join(project.folder, "route.js"), snippets[0]);
  const routed = 'import { POST } from "./route.js";\nconst fetch = (path, init) => POST(new Request(`http://localhost${path}`, init));\n';
  await writeFile(join(project.folder, "page.js"), routed + snippets[1] + snippets[2]);
  const page = await project.load("./page.js");
  let messages;
  const agent = page.openThread(await room.client("alice"), room.id, (all) => (messages = all));
  t.after(() => agent.close());
  await page.say(agent, "refund");
  await page.approve(agent);
  assert.equal(shown({ messages }), "refund|[call]|approved: true");
  await eventually(() => closed === 2);
  assert.deepEqual(warnings, []);
});
