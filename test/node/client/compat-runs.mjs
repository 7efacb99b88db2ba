// Run by test/compat: the entry points `server`, `runs`, `ai` and `http` against the server in
// STATUSWIRE_BIN. Pages and back ends are deployed separately, so the page uses the client in
// STATUSWIRE_CLIENT, and the back end both the released and the current one.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { shareChat } from "../../../client/dist/ai/shared.js";
import * as currentBackEnd from "../../../client/dist/server.js";
import { AbstractChat } from "../../../client/node_modules/ai/dist/index.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { collect, Server } from "./statuswire.mjs";

const load = (file, client = process.env.STATUSWIRE_CLIENT) => import(new URL(file, pathToFileURL(client)));
const { connect } = await load("mod.js");
const { runsOf } = await load("runs.js");
const { chatTransport } = await load("ai.js");
const { httpFallback } = await load("http.js");
const backEnds = { released: await load("server.js", process.env.COMPAT_RELEASED_CLIENT), current: currentBackEnd };

/** A WebSocket that never opens, as behind a proxy that blocks them. */
class Blocked {
  constructor() {
    setTimeout(() => this.onclose?.({ code: 1006, reason: "" }));
  }

  close() {}
}

const sockets = { WebSocket: () => WebSocket, HTTP: () => httpFallback({ WebSocket: Blocked, patienceMillis: MAY_HANG.timeout }) };
const delta = (text) => ({ type: "text-delta", id: "0", delta: text });

/** Reads an AI SDK message stream in the background. */
function read(stream) {
  const { statuses: chunks, end } = collect(stream);
  return { chunks, end, text: () => chunks.map((chunk) => chunk.delta ?? "").join("") };
}

describe("runs across releases", () => {
  let server;
  let service;
  before(async () => {
    server = await Server.start();
    service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  });
  after(() => server.close());

  async function openPage(t, socket = WebSocket) {
    const id = await server.newConversation("alice");
    const client = await connect({ servers: server.ws, token: await server.sign("alice", 3_600), WebSocket: socket, timeoutMillis: MAY_HANG.timeout });
    t.after(() => client.close());
    return { id, client, runs: runsOf(client, id) };
  }

  /** Sends a message, and waits until the page has the beginning of the answer. */
  async function startChat({ id, client }, { createPublisher, streamChat }) {
    const chat = {};
    const produce = (run) => new ReadableStream({
      start(controller) {
        Object.assign(chat, { run, controller });
        for (const chunk of [{ type: "start" }, { type: "text-start", id: "0" }, delta("Hel"), delta("lo")]) controller.enqueue(chunk);
      },
    });
    const send = async ({ chatId, runId }) => {
      chat.finished = (await streamChat(createPublisher(service), { chatId, runId, timeoutMillis: 600_000 }, produce)).finished;
    };
    chat.transport = chatTransport({ client, send });
    chat.answer = read(await chat.transport.sendMessages({ chatId: id, trigger: "submit-message", messages: [] }));
    await until(() => chat.answer.text() === "Hello" && chat.finished !== undefined, "the beginning of the answer");
    return chat;
  }

  for (const [version, backEnd] of Object.entries(backEnds)) {
    test(`the ${version} back end publishes, and classifies errors`, MAY_HANG, async (t) => {
      const { id, client } = await openPage(t);
      const { statuses } = collect(await client.conversation(id).subscribe(["tool"]));
      const publisher = backEnd.createPublisher(service);
      const status = { category: "tool", text: "once", id };
      const { sequence } = await publisher.publish(id, status);
      assert.deepEqual(await publisher.publish(id, status), { sequence, duplicate: true });
      await until(() => statuses[0]?.sequence === sequence, "the status");
      await assert.rejects(publisher.publish("missing", status), { errCode: 20002, retryable: false });
      await assert.rejects(backEnd.createPublisher({ ...service, token: "wrong" }).publish(id, status), { name: "AuthenticationError" });
    });

    test(`the ${version} back end writes long text, and fails a run with a long error`, MAY_HANG, async (t) => {
      const { id, runs } = await openPage(t);
      const long = "<é\u2028\n🙂".repeat(20_000);
      const run = await backEnd.createPublisher(service).startRun(id);
      run.part("answer").write(long);
      assert.equal(await run.end({ error: long }), "failed");
      const { parts, error } = await runs.get(run.id);
      assert.ok(parts.answer === long && error.startsWith(long.slice(0, 600)));
    });

    test(`the ${version} back end writes to concurrent runs`, MAY_HANG, async (t) => {
      const { id, runs } = await openPage(t);
      const publisher = backEnd.createPublisher(service);
      const started = await Promise.all(["a", "b", "c"].map((name) => publisher.startRun(id, { id: name })));
      for (const run of started) run.part("answer").write(run.id);
      await Promise.all(started.map((run) => run.end()));
      for (const run of started) assert.equal((await runs.get(run.id)).parts.answer, run.id);
    });

    for (const [transport, socket] of Object.entries(sockets)) {
      test(`a run of the ${version} back end is followed, answered and cancelled over ${transport}`, MAY_HANG, async (t) => {
        const { id, runs } = await openPage(t, socket());
        const run = await backEnd.createPublisher(service).startRun(id, { title: "Deploy", metadata: { model: "small" } });
        run.part("answer").write("größer");
        const live = runs.follow(run.id);
        const asked = run.ask("Deploy?", { id: "q", options: ["yes", "no"] });
        await until(() => live.current.run?.state === "waiting", "the question");
        await assert.rejects(runs.answer(run.id, "q", "maybe"), { code: "bad_answer" });
        await runs.answer(run.id, "q", "yes");
        assert.deepEqual(await asked, { user: "alice", value: "yes" });
        run.part("answer").write(" 🙂");
        await until(() => live.current.run.parts.answer === "größer 🙂", "the whole text");
        await runs.cancel(run.id);
        await until(() => run.signal.aborted, "the worker to be cancelled");
        assert.equal(await run.end(), "cancelled");
        assert.ifError(await live.closed);
        for (const { state, title, metadata, cancelledBy } of [live.current.run, await runs.get(run.id), (await runs.list()).runs[0]]) {
          assert.deepEqual([state, title, metadata, cancelledBy], ["cancelled", "Deploy", { model: "small" }, "alice"]);
        }
      });
    }

    test(`a chat of the ${version} back end streams and resumes`, MAY_HANG, async (t) => {
      const page = await openPage(t);
      const { answer, controller, finished, run } = await startChat(page, backEnd);
      const resumed = read(await chatTransport({ client: page.client, send: assert.fail }).reconnectToStream({ chatId: page.id }));
      for (const chunk of [delta(" world"), { type: "text-end", id: "0" }, { type: "finish" }]) controller.enqueue(chunk);
      controller.close();
      for (const { chunks, end, text } of [answer, resumed]) {
        assert.ifError(await end);
        assert.deepEqual([chunks[0].type, text(), chunks.at(-1).type], ["start", "Hello world", "finish"]);
      }
      await finished;
      assert.equal((await page.runs.get(run.id)).state, "completed");
    });

    test(`an approval and its continuation by the ${version} back end reach the page, and load in a shared chat`, MAY_HANG, async (t) => {
      const { id, client } = await openPage(t);
      const call = { toolCallId: "t" };
      const versions = Array.from({ length: 200 }, (_, n) => ({ ...call, type: "tool-output-available", output: `${n}`.repeat(400), preliminary: true }));
      const answers = [
        [{ ...call, type: "tool-input-available", toolName: "refund", input: {} }, { ...call, type: "tool-approval-request", approvalId: "a" }],
        [...versions, { ...call, type: "tool-output-available", output: "refunded" }],
      ];
      for (const answer of answers) {
        const send = ({ chatId, runId }) => backEnd.streamChat(backEnd.createPublisher(service), { chatId, runId }, () => ReadableStream.from([{ type: "start" }, ...answer, { type: "finish" }]));
        const { chunks, end } = read(await chatTransport({ client, send }).sendMessages({ chatId: id, trigger: "submit-message", messages: [] }));
        assert.ifError(await end);
        assert.deepEqual([chunks[1], chunks.at(-2)], [answer[0], answer.at(-1)]);
      }
      const state = { status: "ready", messages: [] };
      const { close } = shareChat(AbstractChat, { client, id, send: assert.fail, state });
      t.after(close);
      await until(() => state.messages.length > 0, "the transcript");
      assert.deepEqual(state.messages.map(({ parts }) => parts.map(({ type, output, approval }) => [type, output, approval])), [[["tool-refund", "refunded", { id: "a", approved: true }]]]);
    });

    test(`stopping a chat reaches the ${version} back end`, MAY_HANG, async (t) => {
      const page = await openPage(t);
      const { finished, run, transport } = await startChat(page, backEnd);
      await transport.cancel(page.id);
      await finished;
      assert.equal((await page.runs.get(run.id)).state, "cancelled");
    });
  }
});
