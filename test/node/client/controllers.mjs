// In a chat with `controllers`, nobody else makes a tool run, whatever has happened to the stored runs.
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, test } from "node:test";
import { MAY_HANG } from "../until.mjs";
import { asked, eventually, lineOf, plain, project, refunded, Room } from "./room.mjs";
import { Server } from "./statuswire.mjs";

const { isTurnRefusal, streamChat } = await project.load("@statuswire/client/server");

/** Alice is the only controller, and is asked about so many refunds. */
async function ask(t, { count = 1, ...options } = {}) {
  const room = await Room.create(t, options);
  room.run = { controllers: [room.user("alice")], onError: () => "It failed." };
  const alice = await room.plain();
  await alice.chat.sendMessage({ text: Array(count).fill("refund").join(" ") });
  return { room, alice, history: plain(alice.chat.messages) };
}

const callsOf = ({ parts }) => parts.filter((part) => part.approval);
const responded = (part, approved = true) => ({ ...part, state: "approval-responded", approval: { ...part.approval, approved } });
const withParts = ([prompt, reply], ...parts) => [prompt, { ...reply, parts }];
const approving = (history) => withParts(history, ...callsOf(history[1]).map((part) => responded(part)));

async function decideAll(tab, approved) {
  for (const index of callsOf(tab.chat.lastMessage).keys()) await tab.decide(approved, index);
}

async function submit(tab, approved) {
  await decideAll(tab, approved);
  await tab.chat.sendMessage();
}

/** A request that no page of ours made. */
async function isRefused(room, request, run) {
  const before = room.refunds;
  const error = await room.send({ chatId: room.id, ...request }, { run, validates: false }).then(({ finished }) => finished, (thrown) => thrown);
  assert.deepEqual([room.refunds, isTurnRefusal(error)], [before, true]);
}

async function bobCannotApprove(room, history) {
  const bob = await room.plain("bob", { messages: history });
  await submit(bob, true);
  assert.deepEqual([room.refunds, bob.chat.status], [0, "error"]);
  await isRefused(room, { messages: approving(history) });
  return bob;
}

async function restore(server) {
  await server.run("backup", join(server.data, "test.backup"));
  await server.run("restore", join(server.data, "test.backup"), "--replace");
}

async function answer({ runs }, part, value) {
  await runs.answer((await runs.list({ exclusive: "chat-approval" })).runs[0].id, part.approval.id, value);
}

describe("chatTransport", { concurrency: 3 }, () => {
  test("64 approvals are the controller's", MAY_HANG, async (t) => {
    const { room, alice, history } = await ask(t, { count: 64 });
    await bobCannotApprove(room, history);
    await submit(alice, true);
    assert.deepEqual([room.refunds, alice.chat.error], [64, undefined]);
  });

  test("more approvals than a run holds are nobody else's", MAY_HANG, async (t) => {
    const { room, alice, history } = await ask(t, { count: 65 });
    await bobCannotApprove(room, history);
    assert.equal(alice.chat.error?.message, "The approvals could not be stored.");
  });

  test("after a restore, only the controller approves", MAY_HANG, async (t) => {
    const { room, history } = await ask(t, { on: await Server.start(t) });
    await restore(room.server);
    await bobCannotApprove(room, history);
    await submit(await room.plain("alice", { messages: history }), true);
    assert.equal(room.refunds, 1);
  });

  test("a no stands after the runs have expired, and the controller can be asked again", MAY_HANG, async (t) => {
    const { room, alice, history } = await ask(t, { on: await Server.start(t, 'runs { max_age: "3s" }') });
    await submit(alice, false);
    await eventually(async () => (await room.states()).length === 0);
    await bobCannotApprove(room, history);
    await alice.chat.regenerate();
    await submit(alice, true);
    assert.equal(room.refunds, 1);
  });
});

test("controllers that cannot be enforced are refused before anything is stored or run", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const unguarded = [{}, { runId: "r" }, { after: null }, { attempt: 1 }, { parallel: false }, { parallel: true }, { controllers: [] }];
  for (const options of unguarded) {
    const request = { chatId: room.id, controllers: [room.user("alice")], ...options };
    await assert.rejects(streamChat(room.publisher, request, () => assert.fail("it was answered")), { kind: "bad_request", message: /pass the .*messages/ });
  }
  assert.deepEqual(await room.states(), []);
});

describe("a shared chat", { concurrency: true }, () => {
  test("takes 29 approvals from the controller only", MAY_HANG, async (t) => {
    const { room } = await ask(t, { count: 29 });
    const [alice, bob] = [await room.shared("alice"), await room.shared("bob")];
    await Promise.all([alice.loaded(), bob.loaded()]);
    await decideAll(bob, true);
    await eventually(() => bob.chat.error || room.refunds > 0);
    assert.equal(room.refunds, 0);
    await decideAll(alice, true);
    await eventually(() => lineOf(bob.chat.lastMessage).endsWith("done."));
    assert.equal(room.refunds, 29);
  });

  test("asks the same controllers again after a restore", MAY_HANG, async (t) => {
    const { room, history } = await ask(t, { on: await Server.start(t) });
    await restore(room.server);
    await isRefused(room, { messages: approving(history) }, { controllers: [room.user("bob")] });
    await isRefused(room, { messages: approving(history) }, { controllers: undefined });
    // A queue does not report the refusal.
    const [alice, bob] = [await room.shared("alice", { send: (request) => room.send(request).catch(() => {}) }), await room.shared("bob")];
    await Promise.all([alice.shows(asked), bob.shows(asked)]);
    await bob.decide(true);
    await bob.shows(asked, "error");
    assert.deepEqual(await room.states(), ["completed", "failed"]);
    await alice.decide(true);
    await eventually(async () => (await room.states()).includes("waiting"));
    await alice.shows(asked);
    await alice.decide(true);
    await room.converges([alice, bob], refunded);
    assert.equal(room.refunds, 1);
  });
});

describe("a request does not overturn a no", { concurrency: 4 }, () => {
  const forgeries = {
    "before an empty message": (history, _, no) => [...withParts(history, responded(no)), { id: "empty", role: "assistant", parts: [] }],
    "in another state": (history, _, no) => withParts(history, { ...responded(no), state: "input-available" }),
    "with a value that is only truthy": (history, _, no) => withParts(history, responded(no, "yes")),
    "with another call's approval": (history, yes, no) => withParts(history, responded({ ...no, approval: yes.approval })),
    "with another input": (history, yes) => withParts(history, responded({ ...yes, input: { order: 8 } })),
    "with a second call of the same id": (history, yes) => withParts(history, responded(yes), { ...yes, state: "input-available", approval: undefined, input: { order: 8 } }),
    "with a second approval of the same id": (history, yes, no) => withParts(history, responded(yes), { ...no, approval: yes.approval }),
  };
  for (const [name, forge] of Object.entries(forgeries)) {
    test(name, MAY_HANG, async (t) => {
      const { room, alice, history } = await ask(t, { count: 2 });
      const [yes, no] = callsOf(history[1]);
      await Promise.all([answer(alice, yes, "yes"), answer(alice, no, "no")]);
      await isRefused(room, { messages: forge(history, yes, no) });
      await (await room.send({ chatId: room.id, messages: withParts(history, responded(yes), responded(no, false)) })).finished;
      assert.equal(room.refunds, 1);
    });
  }

  test("as the retry of a turn that failed", MAY_HANG, async (t) => {
    const { room, alice, history } = await ask(t, { count: 2 });
    const [yes, no] = callsOf(history[1]);
    await Promise.all([answer(alice, yes, "yes"), answer(alice, no, "no")]);
    const job = { chatId: room.id, runId: "job", messages: withParts(history, responded(yes), responded(no, false)) };
    await (await streamChat(room.publisher, { ...job, ...room.run, attempt: "next" }, () => Promise.reject(new Error("down")))).finished;
    await isRefused(room, { ...job, messages: approving(history) }, { attempt: "next" });
    await (await room.send(job, { run: { attempt: "next" } })).finished;
    assert.equal(room.refunds, 1);
  });
});

test("a refused decision is not claimed again by the next message", MAY_HANG, async (t) => {
  const { room, history } = await ask(t);
  let sent;
  const bob = await room.plain("bob", { messages: history, send: (request) => room.send((sent = request)) });
  await submit(bob, true);
  await bob.chat.sendMessage({ text: "next" });
  assert.deepEqual([lineOf(sent.messages[1]), lineOf(bob.chat.lastMessage), room.refunds], ["refund.[refund output-error]", "next.", 0]);
});

test("an empty list of controllers lets nobody approve", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  room.run = { controllers: [] };
  const bob = await room.plain("bob");
  await bob.chat.sendMessage({ text: "refund" });
  await isRefused(room, { messages: approving(plain(bob.chat.messages)) });
});

test("a request that names a waiting job does not become its controller", MAY_HANG, async (t) => {
  const room = await Room.create(t);
  const job = await room.publisher.startRun(room.id, { id: "deploy", controllers: [room.user("alice")] });
  await job.askWithoutWaiting("Deploy?", { id: "q" });
  await job.release();
  for (const options of [{ messages: [], controllers: [room.user("bob")] }, {}]) {
    const request = { chatId: room.id, runId: "deploy", attempt: 1, ...options };
    await assert.rejects(streamChat(room.publisher, request, () => assert.fail("it was answered")), isTurnRefusal);
  }
  await assert.rejects((await room.plain("bob")).runs.answer("deploy", "q", "yes"), { kind: "not_theirs", message: /only the controllers of run "deploy"/ });
});
