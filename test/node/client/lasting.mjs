// A chat loses no saved message and no decision: not to a sleeping tab, expiry, an edit or an outage of the back end.
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { MAY_HANG } from "../until.mjs";
import { Device } from "./device.mjs";
import { root, sdkVersion } from "./peers.mjs";
import { asked, eventually, lineOf, plain, project, refunded, Room } from "./room.mjs";
import { Server } from "./statuswire.mjs";

const { isTurnRefusal, streamChat } = await project.load("@statuswire/client/server");

const reconnect = { firstMillis: 20, lastMillis: 100 };
const pending = ["refund", "refund.[refund approval-responded]"];
const questionsOf = (messages) => messages.filter(({ role }) => role === "user").map(lineOf);

let brief; // its runs expire after a second
let forgetful; // it also keeps only the last status of a category
before(async () => {
  const runs = 'runs { max_age: "1s" }\n';
  brief = await Server.start(undefined, runs);
  forgetful = await Server.start(undefined, `${runs}retention { max_per_subject: 1 }`);
}, MAY_HANG);
after(() => Promise.all([brief?.close(), forgetful?.close()]));

const expiry = (room) => eventually(async () => (await room.states()).length === 0);

/** A tab on a device that can sleep. It gets the saved messages once, or through `loadMessages`. */
async function open(room, { loads, device = new Device(), ...options } = {}) {
  const history = loads ? { loadMessages: async () => plain(room.saved) } : { messages: plain(room.saved) };
  const tab = await room.shared("alice", { socket: device.WebSocket, reconnect, ...history, ...options });
  await tab.loaded();
  return Object.assign(tab, { device });
}

describe("a chat", { concurrency: true }, () => {
  const missed = {
    "an expired turn": {},
    "a turn whose statuses have expired too": { on: () => forgetful },
    "an expired turn before a stored one": { later: ["three"] },
  };
  for (const [name, { on = () => brief, later = [] }] of Object.entries(missed)) {
    for (const loads of [false, true]) {
      test(`that has slept through ${name} ${loads ? "loads it" : "sends nothing"}`, MAY_HANG, async (t) => {
        const room = await Room.create(t, { on: on(), saves: "list" });
        const [laptop, phone] = [await open(room, { loads }), await open(room, { loads })];
        await laptop.chat.sendMessage({ text: "one" });
        await phone.shows(["one", "one."]);
        laptop.device.sleep();
        await phone.chat.sendMessage({ text: "two" });
        await expiry(room);
        for (const text of later) await phone.chat.sendMessage({ text });
        const wanted = ["one", "two", ...later];

        const sent = laptop.chat.sendMessage({ text: "last" });
        laptop.device.wake();
        await sent;
        assert.deepEqual([laptop.chat.error?.code, lineOf(laptop.shared.current.unsent)], ["turn_outdated", "last"]);
        if (loads) await laptop.shows(wanted.flatMap((text) => [text, `${text}.`]), "error");
        else await eventually(() => laptop.chat.messages.at(-1).role === "assistant");
        await laptop.chat.sendMessage({ text: "last" });
        assert.deepEqual(questionsOf(room.saved), loads ? [...wanted, "last"] : wanted);
        if (!loads) assert.match(laptop.chat.error.message, /Reload the page/);
      });
    }
  }

  test("that fell asleep before its subscription began loads what it has missed", MAY_HANG, async (t) => {
    const room = await Room.create(t, { on: brief, saves: "list" });
    const device = new Device();
    let dropsJoins = true;
    class Slow extends device.WebSocket {
      send(data) {
        const text = Buffer.from(data).toString().replaceAll(/H?PUB \S*join.*\r\n.*\r\n/gi, "");
        super.send(dropsJoins ? text : data);
      }
    }
    const [laptop, phone] = [await open(room, { loads: true, device, socket: Slow }), await open(room)];
    device.sleep();
    dropsJoins = false;
    await phone.chat.sendMessage({ text: "one" });
    await expiry(room);
    device.wake();
    await laptop.chat.sendMessage({ text: "last" });
    assert.deepEqual([laptop.chat.error?.code, questionsOf(room.saved)], ["turn_outdated", ["one"]]);
  });

  test("that has slept through the end of an answer does not send the half that it has", MAY_HANG, async (t) => {
    const room = await Room.create(t, { saves: "list" });
    const [laptop, phone] = [await open(room), await open(room)];
    room.hold();
    const answered = phone.chat.sendMessage({ text: "slowly now" });
    await laptop.shows(["slowly now", "slowly."], "streaming");
    laptop.device.sleep();
    room.release();
    await answered;
    laptop.device.wake();
    await laptop.chat.sendMessage({ text: "last" });
    await laptop.shows(["slowly now", "slowly.now."], "error");
    assert.deepEqual(room.saved.map(lineOf), ["slowly now", "slowly.now."]);
  });

  for (const what of ["conversation", "turn"]) {
    test(`that has slept through the deletion of its ${what} does not send the messages back`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { saves: "turn" });
      const laptop = await open(room, { loads: true });
      await laptop.chat.sendMessage({ text: "secret" });
      const [{ id }] = (await room.publisher.listRuns(room.id)).runs;
      laptop.device.sleep();
      await room.server.run(...(what === "turn" ? ["run", "delete", room.id, id] : ["conversation", "delete", room.id]));
      room.saved = [];
      await room.create();
      const sent = laptop.chat.sendMessage({ text: "new" });
      laptop.device.wake();
      await sent;
      assert.deepEqual([laptop.chat.error?.code, room.saved], ["turn_outdated", []]);
      await laptop.shows([], "error");
      await laptop.chat.sendMessage({ text: "new" });
      assert.deepEqual(room.saved.map(lineOf), ["new", "new."]);
    });
  }

  test("with its own useChat does not write deleted messages back", MAY_HANG, async (t) => {
    const room = await Room.create(t, { saves: "turn" });
    const { chat } = await room.plain();
    await chat.sendMessage({ text: "secret" });
    room.saved = [];
    await chat.sendMessage({ text: "new" });
    assert.deepEqual(room.saved.map(lineOf), ["new", "new."]);
  });

  const causesOf = (messages) => messages.map(({ metadata }) => metadata?.incomplete);
  for (const cause of ["length", "error", "stopped"]) {
    test(`marks an incomplete answer in the page and in the saved messages: ${cause}`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { saves: "turn", run: { onError: () => "Failed." } });
      const { chat, shows } = await open(room);
      room.hold();
      const sent = chat.sendMessage({ text: cause === "stopped" ? "slowly now" : cause });
      if (cause === "stopped") await shows(["slowly now", "slowly."], "streaming").then(() => chat.stop());
      await sent;
      await eventually(() => causesOf(chat.messages)[1] === cause);
      await eventually(async () => (await room.states())[0] !== "running");
      room.release();
      await eventually(() => room.saved.length === 2);
      await chat.sendMessage({ text: "whole" });
      // SDK 6 does not tell `onFinish` that its stream was cancelled.
      const savedCause = cause === "stopped" && sdkVersion === 6 ? "error" : cause;
      assert.deepEqual(causesOf(chat.messages), [undefined, cause, undefined, undefined]);
      assert.deepEqual(causesOf(room.saved), [undefined, savedCause, undefined, undefined]);
    });
  }

  test("with its own useChat marks an answer that has stopped early", MAY_HANG, async (t) => {
    const { chat } = await (await Room.create(t, { stores: false })).plain();
    await chat.sendMessage({ text: "length" });
    assert.deepEqual(causesOf(chat.messages), [undefined, "length"]);
  });

  test("shows the saved messages after a turn that has outlasted the later ones", MAY_HANG, async (t) => {
    const room = await Room.create(t, { saves: "list" });
    const first = await open(room);
    await first.chat.sendMessage({ text: "refund" });
    await first.decide(true);
    await first.shows(refunded);
    await first.chat.sendMessage({ text: "two" });
    first.shared.close();
    // For a moment, expiry leaves only the turn that asked.
    for (const { id } of (await room.publisher.listRuns(room.id)).runs.slice(0, -1)) await room.server.run("run", "delete", room.id, id);
    await (await open(room)).chat.sendMessage({ text: "last" });
    assert.deepEqual([room.saved.map(lineOf), room.refunds], [[...refunded, "two", "two.", "last", "last."], 1]);
  });

  test("keeps an approved call whose turn expires before those that its approval has held", MAY_HANG, async (t) => {
    const room = await Room.create(t, { on: brief, saves: "list" });
    const tab = await open(room);
    await tab.chat.sendMessage({ text: "one" });
    await tab.chat.sendMessage({ text: "refund" });
    const probe = await Room.create(t, { on: brief });
    await (await open(probe)).chat.sendMessage({ text: "probe" });
    await expiry(probe); // without the approval, the first turn would be gone too
    await tab.decide(true);
    await tab.shows(["one", "one.", ...refunded]);
    const [{ id }] = (await room.publisher.listRuns(room.id)).runs;
    await eventually(async () => !(await room.publisher.listRuns(room.id)).runs.some((run) => run.id === id));
    await tab.chat.sendMessage({ text: "last" }); // refused while an earlier turn is the newest stored one
    assert.deepEqual(tab.chat.messages.slice(0, 4).map(lineOf), ["one", "one.", ...refunded]);
    await expiry(room);
    await tab.chat.sendMessage({ text: "again" });
    assert.deepEqual(room.saved.slice(0, 4).map(lineOf), ["one", "one.", ...refunded]);
    assert.equal(lineOf(room.saved.at(-1)), "again.");
  });

  test("that has slept and missed nothing goes on after its turns have expired", MAY_HANG, async (t) => {
    const room = await Room.create(t, { on: brief, saves: "list" });
    const laptop = await open(room);
    await laptop.chat.sendMessage({ text: "one" });
    laptop.device.sleep();
    await (await room.publisher.startRun(room.id)).end();
    await expiry(room);
    laptop.device.wake();
    await laptop.chat.sendMessage({ text: "last" });
    assert.deepEqual(questionsOf(room.saved), ["one", "last"]);
  });

  test("keeps its saved messages with the how-to's back end, although a page's list lacks some", MAY_HANG, async (t) => {
    const guide = await readFile(join(root, "docs", "how-to", "build-a-chat.md"), "utf8");
    const files = {
      "answer.js": [...guide.matchAll(/```js\n([^]*?)```/g)].map(([, code]) => code).find((code) => code.includes("withRequest(")),
      "database.js": "export let saved = [];\nexport const updateChat = async (_, change) => (saved = change(saved));",
      "model.js": `
        import { MockLanguageModelV3 } from "ai/test";
        const say = (delta) => ["start", "delta", "end"].map((step) => ({ type: "text-" + step, id: "0", delta }));
        export const model = new MockLanguageModelV3({ doStream: async ({ prompt }) => ({ stream: ReadableStream.from(say("of " + prompt.length)) }) });
        export const toolsFor = () => ({});`,
    };
    for (const [name, code] of Object.entries(files)) await writeFile(join(project.folder, name), code);
    const [{ answer }, database] = [await project.load("./answer.js"), await project.load("./database.js")];
    const room = await Room.create(t);
    const send = async (request) => (await answer(room.publisher, plain(request))).finished;
    const [laptop, phone] = [await room.plain("alice", { send }), await room.plain("alice", { send })];
    for (const [tab, text] of [[laptop, "one"], [phone, "two"], [laptop, "last"]]) await tab.chat.sendMessage({ text });
    assert.deepEqual(database.saved.map(lineOf), ["one", "of 1", "two", "of 3", "last", "of 5"]);
  });

  for (const [kind, edit] of Object.entries({
    "an edit": (chat) => chat.sendMessage({ text: "new", messageId: chat.messages[2].id }),
    "an edit with a new id": (chat) => ((chat.messages = chat.messages.slice(0, 2)), chat.sendMessage({ text: "new" })),
    "an edit in a page with its own useChat": async (chat, room) => (await room.plain("alice", { messages: chat.messages })).chat.sendMessage({ text: "new", messageId: chat.messages[2].id }),
  })) {
    test(`shows nothing that ${kind} has removed, in a tab that loads few turns`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { run: { changes: undefined } });
      const { chat, shows } = await room.shared();
      const texts = ["1", "2", "3", "4", "5", "6"];
      for (const text of texts) await chat.sendMessage({ text });
      await shows(texts.flatMap((text) => [text, `${text}.`]));
      await edit(chat, room);
      await (await room.shared("bob", { turns: 2 })).shows(["1", "1.", "new", "new."]);
      const hasty = await room.shared("bob", { turns: 2 });
      await hasty.chat.sendMessage({ text: "next" });
      assert.deepEqual(room.prompts.at(-1).map(({ content }) => content[0].text), ["1", "1.", "new", "new.", "next"]);
    });
  }

  test("shows nothing that an edit has removed when the edited turn is gone", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const saved = ["0", "1"].map((id) => ({ id, role: "user", parts: [{ type: "text", text: id }] }));
    const { chat, shows } = await room.shared("alice", { messages: saved });
    await chat.sendMessage({ text: "2" });
    await shows(["0", "1", "2", "2."]);
    await chat.sendMessage({ text: "new", messageId: "1" });
    await room.converges([], ["new", "new."]);
  });

  test("finds an edited message behind more than a page of turns", MAY_HANG, async (t) => {
    const room = await Room.create(t);
    const messages = Array.from({ length: 105 }, (_, n) => ({ id: `${n}`, role: "user", parts: [{ type: "text", text: `${n}` }] }));
    const send = async (count) => (await streamChat(room.publisher, { chatId: room.id, messages: messages.slice(0, count), flushMillis: 1 }, () => ReadableStream.from([]))).finished;
    for (let count = 1; count <= messages.length; count++) await send(count);
    await send(2);
    await (await room.shared()).shows(["0", "1"]);
  });
});

describe("an approval during an outage of the back end", { concurrency: true }, () => {
  async function approve(t) {
    const room = await Room.create(t);
    const errors = [];
    const tab = await room.shared("alice", { onError: (error) => errors.push(error.message) });
    await tab.chat.sendMessage({ text: "refund" });
    await tab.shows(asked);
    room.isDown = true;
    return { room, tab, errors, decided: tab.decide(true) };
  }

  test("stays pending, and no other message drops it", MAY_HANG, async (t) => {
    const { room, tab, errors } = await approve(t);
    await eventually(() => room.failures >= 3 && tab.chat.error);
    await tab.shows(pending, "submitted");
    assert.deepEqual([errors, tab.chat.error.message], [["down"], "down"]);
    await tab.chat.sendMessage({ text: "next" });
    room.isDown = false;
    await tab.shows(refunded);
    assert.deepEqual([room.refunds, lineOf(tab.shared.current.unsent)], [1, "next"]);
  });

  test("is carried out after the user has left at once", MAY_HANG, async (t) => {
    const { room, tab } = await approve(t);
    tab.shared.close();
    await eventually(() => room.failures >= 1);
    room.isDown = false;
    await eventually(() => room.refunds === 1);
    await room.converges([], refunded);
  });

  test("keeps its run open after the last tab has closed, so that it does not expire", MAY_HANG, async (t) => {
    const { room, tab, decided } = await approve(t);
    await decided;
    await tab.client.close();
    const [approvals] = (await room.publisher.listRuns(room.id)).runs;
    assert.deepEqual([approvals.state, approvals.queued], ["running", true]);
    room.isDown = false;
    await room.converges([], refunded);
  });

  for (const isControlled of [false, true]) {
    test(`outlasts a worker that dies before it stores the request${isControlled ? ", with controllers" : ""}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      if (isControlled) room.run = { controllers: [room.user("alice")] };
      const die = async ({ runId }) => (await room.publisher.startRun(room.id, { id: runId, exclusive: "chat", timeout: "300ms", metadata: { format: "ai-sdk" } })).release();
      const backEnds = [room.send, die, room.send];
      const tab = await room.shared("alice", { send: (request) => backEnds.shift()(request) });
      await tab.chat.sendMessage({ text: "refund" });
      await tab.decide(true);
      await room.converges([tab], refunded);
      assert.equal(room.refunds, 1);
    });
  }

  // The library cannot see whether the application's code has run the tool.
  test("is shown as failed, and not repeated, if its turn fails before its first chunk", MAY_HANG, async (t) => {
    const room = await Room.create(t, { saves: "turn", run: { onError: () => "Failed." } });
    room.run.controllers = [room.user("alice")];
    const tab = await room.shared();
    await tab.chat.sendMessage({ text: "refund" });
    room.isDatabaseDown = true;
    await tab.decide(true);
    await tab.shows(["refund", "refund.[refund output-error]"], "error");
    room.isDatabaseDown = false;
    await tab.chat.sendMessage({ text: "next" });
    assert.deepEqual([room.failures, room.saved.map(lineOf)], [1, ["refund", "refund.[refund output-error]", "next", "next."]]);
  });

  test("is not saved as denied if its turn has saved nothing", MAY_HANG, async (t) => {
    const room = await Room.create(t, { saves: "turn" });
    const chunks = [{ type: "start" }, { type: "error", errorText: "Failed." }];
    const backEnds = [room.send, (request) => streamChat(room.publisher, { ...plain(request), hideErrors: false }, () => ReadableStream.from(chunks)), room.send];
    const tab = await room.shared("alice", { send: (request) => backEnds.shift()(request) });
    await tab.chat.sendMessage({ text: "refund" });
    await tab.decide(true);
    await tab.shows(["refund", "refund.[refund output-error]"], "error");
    await tab.chat.sendMessage({ text: "next" });
    assert.deepEqual(room.saved.map(lineOf), ["refund", "refund.[refund output-error]", "next", "next."]);
  });

  for (const stores of [false, true]) {
    async function approveInOwnChat(t) {
      const room = await Room.create(t, { stores });
      const tab = await room.plain();
      await tab.chat.sendMessage({ text: "refund" });
      room.isDown = true;
      await tab.decide(true);
      const messages = plain(tab.chat.messages);
      void tab.chat.sendMessage();
      await eventually(() => room.failures >= 1);
      return { room, tab, messages };
    }
    const kind = `a page with its own useChat${stores ? ", whose back end passes messages" : ""}`;

    test(`is not dropped by other messages in ${kind}`, MAY_HANG, async (t) => {
      const { room, tab } = await approveInOwnChat(t);
      await tab.chat.sendMessage({ text: "next" });
      assert.equal(tab.chat.error.code, "turn_in_progress");
      const send = (request) => streamChat(room.publisher, { chatId: room.id, runId: request.runId, ...(stores && { messages: request.messages }) }, () => ReadableStream.from([]));
      const bob = await room.plain("bob", { send });
      await bob.chat.sendMessage({ text: "other" });
      assert.equal(bob.chat.error?.code, stores ? "turn_in_progress" : undefined);
      room.isDown = false;
      await eventually(() => room.refunds === 1);
    });

    for (const isRetried of [true, false]) {
      test(`shows after a reload of ${kind}, and is ${isRetried ? "retried" : "withdrawn"}`, MAY_HANG, async (t) => {
        const { room, tab, messages } = await approveInOwnChat(t);
        await tab.client.close();
        const { chat, transport } = await room.plain("alice", { messages, send: (request) => room.send(request) });
        await chat.resumeStream();
        assert.match(chat.error.message, /not been carried out/);
        await eventually(() => tab.chat.status === "error");
        room.isDown = false;
        if (!isRetried) await transport.cancel(room.id);
        await chat.sendMessage(isRetried ? undefined : { text: "next" });
        assert.deepEqual([chat.error, room.refunds], [undefined, isRetried ? 1 : 0]);
      });
    }
  }

  test("is withdrawn by Stop", MAY_HANG, async (t) => {
    const { room, tab } = await approve(t);
    await eventually(() => tab.chat.error);
    await tab.chat.stop();
    room.isDown = false;
    await tab.chat.sendMessage({ text: "next" });
    await room.converges([tab], ["refund", "refund.[refund output-denied]", "next", "next."]);
    assert.equal(room.refunds, 0);
  });

  for (const [what, act, refunds] of [["goes on", () => {}, 1], ["is left", ({ chat }) => chat.stop(), 1], ["is cancelled", ({ chat, transport }) => transport.cancel(chat.id), 0]]) {
    test(`in a page with its own useChat that ${what}`, MAY_HANG, async (t) => {
      const room = await Room.create(t);
      const tab = await room.plain();
      await tab.chat.sendMessage({ text: "refund" });
      room.isDown = true;
      await tab.decide(true);
      const sent = tab.chat.sendMessage();
      await eventually(() => room.failures >= 1);
      assert.equal(tab.chat.status, "submitted");
      await act(tab);
      room.isDown = false;
      await sent;
      await room.converges([], refunds ? refunded : ["refund", "refund.[refund output-denied]"]);
      assert.equal(room.refunds, refunds);
    });
  }
});

/** Mulberry32. The result returns a whole number below its argument. */
function randomOf(seed) {
  return (bound) => {
    seed = (seed + 0x6d2b79f5) | 0;
    let mixed = Math.imul(seed ^ (seed >>> 15), seed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  };
}

/** Two devices use one chat. `wanted` has the questions that must be saved. */
class Story {
  wanted = [];
  approvals = 0;
  #count = 0;

  constructor(room, random, loads) {
    Object.assign(this, { room, random, loads });
  }

  /** Wakes the device as it sends. A refused user does what the error says, and sends again. */
  async #submit(tab, text, messageId) {
    const seen = questionsOf(tab.chat.messages);
    const sent = tab.chat.sendMessage({ text, messageId });
    tab.device.wake();
    await sent;
    if (tab.chat.error === undefined) return { tab, seen };
    assert.ok(isTurnRefusal(tab.chat.error), tab.chat.error.message);
    const fresh = this.loads ? tab : await this.#reopen(tab);
    await this.#catchUp(fresh);
    return messageId === undefined ? this.#submit(fresh, text) : { tab: fresh };
  }

  async #reopen(tab) {
    tab.shared.close();
    return Object.assign(tab, await open(this.room, { loads: this.loads, device: tab.device }));
  }

  async #catchUp({ chat }) {
    const lines = (messages) => `${messages.map(lineOf)}`;
    await eventually(() => lines(chat.messages) === lines(this.room.saved) && ["ready", "error"].includes(chat.status), () => `${lines(this.room.saved)}; it shows ${lines(chat.messages)}`);
  }

  async send(tab, text = `m${++this.#count}`) {
    await this.#submit(tab, text);
    this.wanted.push(text);
  }

  async edit(tab) {
    const questions = tab.chat.messages.filter(({ role }) => role === "user");
    if (questions.length === 0) return;
    const index = this.random(questions.length);
    const text = `e${++this.#count}`;
    const { seen } = await this.#submit(tab, text, questions[index].id);
    if (seen === undefined) return;
    assert.deepEqual(seen, this.wanted, "an edit removes only what its user saw");
    this.wanted = [...this.wanted.slice(0, index), text];
  }

  async sleep(tab) {
    tab.device.sleep();
  }

  async expire() {
    await expiry(this.room);
  }

  async sendInOutage(tab) {
    this.room.isDown = true;
    tab.device.wake();
    await tab.chat.sendMessage({ text: "lost" });
    assert.equal(lineOf(tab.shared.current.unsent), "lost");
    this.room.isDown = false;
    await eventually(() => !questionsOf(tab.chat.messages).includes("lost"));
  }

  async approveInOutage(tab) {
    const { room } = this;
    await this.send(tab, `refund m${++this.#count}`);
    const failures = room.failures;
    room.isDown = true;
    await tab.decide(true);
    this.approvals++;
    const leaves = this.random(2) === 0;
    if (leaves) tab.shared.close();
    await eventually(() => room.failures > failures);
    room.isDown = false;
    await eventually(() => lineOf(room.saved.at(-1)).endsWith("[refund output-available]done."));
    await eventually(async () => (await room.states()).every((state) => state === "completed"));
    if (leaves) await this.#reopen(tab);
    await eventually(() => tab.chat.status === "ready");
  }
}

describe("two devices, expiry, edits and outages lose nothing", { concurrency: true }, () => {
  const steps = ["send", "send", "send", "edit", "sleep", "sleep", "expire", "sendInOutage", "approveInOutage"];
  const first = Number(process.env.SEED ?? 1);
  for (let seed = first; seed < first + 8; seed++) {
    // Every pair of a page with or without `loadMessages`, and a back end that saves the turn or the page's list.
    const [loads, saves] = [seed % 2 === 0, seed % 4 < 2 ? "turn" : "list"];
    test(`seed ${seed}`, MAY_HANG, async (t) => {
      const room = await Room.create(t, { on: brief, saves });
      const random = randomOf(seed);
      const story = new Story(room, random, loads);
      const tabs = [await open(room, { loads }), await open(room, { loads })];
      const done = [];
      while (done.length < 14) {
        const [step, device] = [steps[random(steps.length)], random(2)];
        done.push(`${step} ${device}`);
        await story[step](tabs[device]).catch((cause) => Promise.reject(new Error(`after ${done}`, { cause })));
        const answers = room.saved.filter(({ role }) => role === "assistant");
        assert.deepEqual([questionsOf(room.saved), answers.length, room.refunds], [story.wanted, story.wanted.length, story.approvals], `after ${done}`);
      }
    });
  }
});
