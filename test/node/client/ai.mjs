// The library for back ends and the AI SDK transport, with the SDK's own chat and a real server.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { chatTransport } from "../../../client/dist/ai.js";
import { runsOf } from "../../../client/dist/runs.js";
import { createPublisher, streamChat } from "../../../client/dist/server.js";
import { needsDirectory } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { newProject, sdkVersion } from "./peers.mjs";
import { Server } from "./statuswire.mjs";

const project = await newProject(sdkVersion);
const { AbstractChat } = await project.load("ai");

const eventually = (holds, what = String(holds)) => until(holds, what, MAY_HANG.timeout);

let server;
let service; // the options of a publisher
let publisher;
let publish;
before(async () => {
  server = await Server.start(undefined, "retention { max_per_subject: 10000 }\n");
  service = { url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") };
  publisher = createPublisher(service);
  publish = await server.publisher(MAY_HANG.timeout);
}, MAY_HANG);
after(() => Promise.all([server.close(), project.remove()]));

let count = 0;

/** A new user's conversation. */
async function newChat({ exists = true } = {}) {
  const [user, id] = [`user-${++count}`, `chat-${count}`];
  const create = () => server.putConversation(id, user);
  if (exists) await create();
  return { id, user, create, token: server.tokensOf(user) };
}

/** A page with a chat. `bytes` counts what it downloads. */
async function open(t, { id, token }, send = () => assert.fail("nothing is sent"), options = {}) {
  const page = { bytes: 0 };
  class Counting extends WebSocket {
    constructor(...args) {
      super(...args);
      this.on("message", (data) => (page.bytes += data.byteLength));
    }
  }
  const client = await server.connect(t, { token, WebSocket: Counting, timeoutMillis: MAY_HANG.timeout });
  const state = {
    status: "ready",
    messages: [],
    pushMessage: (message) => state.messages.push(structuredClone(message)),
    popMessage: () => state.messages.pop(),
    replaceMessage: (index, message) => (state.messages[index] = structuredClone(message)),
    snapshot: structuredClone,
  };
  const transport = chatTransport({ client, send: async (request) => send(request), ...options });
  const chat = new AbstractChat({ id, state, transport });
  const stop = () => Promise.all([chat.stop(), transport.cancel(id)]);
  const parts = () => (chat.lastMessage?.role === "assistant" ? chat.lastMessage.parts : []);
  const text = () => parts().map((part) => part.text ?? "").join("");
  const shows = (wanted) => eventually(() => text() === wanted, () => `${wanted.slice(0, 50)}; it shows ${text().slice(0, 50)} (${chat.status}, ${chat.error})`);
  return Object.assign(page, { chat, stop, runs: runsOf(client, id), parts, text, shows, types: () => parts().map(({ type }) => type) });
}

const opening = (id = "0") => [{ type: "start" }, { type: "start-step" }, { type: "text-start", id }];
const delta = (text, id = "0") => ({ type: "text-delta", id, delta: text });
const closing = (id = "0") => [{ type: "text-end", id }, { type: "finish-step" }, { type: "finish" }];
const whole = (text) => [...opening(), delta(text), ...closing()];
const data = (name) => ({ type: `data-${name}`, data: 1 });

/** A back end on runs. The test writes each answer; `first` is its beginning. */
function onRuns(first = () => [], options = {}) {
  const answers = [];
  const send = ({ chatId, runId }) =>
    streamChat(options.publisher ?? publisher, { chatId, runId, timeoutMillis: 600_000, ...options.run }, (run) => new ReadableStream({
      start(controller) {
        const answer = { run, write: (...chunks) => chunks.forEach((chunk) => controller.enqueue(chunk)), end: (...chunks) => (answer.write(...chunks), controller.close()) };
        answer.write(...first(answers.push(answer)));
      },
    }));
  return { answers, send };
}

const answering = (...chunks) => ({ chatId, runId }) => streamChat(publisher, { chatId, runId, timeoutMillis: 600_000, hideErrors: false }, () => ReadableStream.from(chunks));

/** As a back end without runs does. A batch is stored at once, however slow the machine is. */
async function asStatuses(id, ...chunks) {
  for (let at = 0; at < chunks.length; at += 1_000) {
    const body = JSON.stringify(chunks.slice(at, at + 1_000).map((chunk) => ({ category: "engine", text: chunk.type, metadata: { chunk } })));
    const response = await fetch(`${server.http}/v1/conversations/${id}/statuses`, { method: "POST", headers: { Authorization: `Bearer ${service.token.trim()}` }, body });
    assert.ok(response.ok, await response.text());
  }
}

/** A publisher whose heartbeats are lost, like those of a dead worker. */
const silent = () => createPublisher({ ...service, fetch: (url, init) => (url.endsWith("/heartbeat") ? Promise.reject(new Error("lost")) : fetch(url, init)) });

describe("a worker", { concurrency: true }, () => {
  test("publishes, streams, asks and ends", MAY_HANG, async (t) => {
    const place = await newChat();
    const { runs } = await open(t, place);
    const status = { category: "tool", text: "once", id: "s1" };
    const { sequence } = await publisher.publish(place.id, status);
    assert.deepEqual(await publisher.publish(place.id, status), { sequence, duplicate: true });
    await assert.rejects(createPublisher({ ...service, token: "wrong" }).publish(place.id, status), { name: "AuthenticationError" });

    const run = await publisher.startRun(place.id, { title: "Deploy" });
    const text = `${"<😀\u0000".repeat(20_000)} `;
    run.part("answer").write(text);
    await assert.rejects(run.ask("Anybody?", { timeoutMillis: 100 }), { kind: "timeout" });
    const asked = run.ask("Deploy?", { id: "q", options: ["yes", "no"] });
    await eventually(async () => (await runs.get(run.id, { parts: false })).questions.q);
    await runs.answer(run.id, "q", "yes");
    assert.deepEqual(await asked, { user: place.user, value: "yes" });
    assert.equal(await run.end({ error: new Error("\u0001".repeat(9_000)) }), "failed");
    const stored = await runs.get(run.id);
    assert.deepEqual([stored.state, stored.parts.answer === text, run.signal.aborted], ["failed", true, false]);
    assert.equal((await publisher.startRun(place.id, { id: run.id })).signal.aborted, true);
  });

  test("cannot publish to an unknown conversation", needsDirectory("without one, services publish to any valid id", MAY_HANG), async () => {
    await assert.rejects(publisher.publish("missing", { category: "tool", text: "once" }), { errCode: 20002, retryable: false });
  });

  test("sends heartbeats, and learns of a timeout", MAY_HANG, async () => {
    const { id } = await newChat();
    let beats = 0;
    const counting = createPublisher({ ...service, fetch: (url, init) => (url.endsWith("/heartbeat") ? (beats++, fetch(url, init)) : fetch(url, init)).then(async (response) => Response.json({ ...(await response.json()), timeout: "30ms" })) });
    const beating = await counting.startRun(id);
    await eventually(() => beats >= 3);
    assert.equal(await beating.end(), "completed");

    const run = await silent().startRun(id, { timeoutMillis: 100 });
    await eventually(() => run.signal.aborted);
    assert.deepEqual([run.signal.reason.name, await run.end()], ["TimeoutError", "timed_out"]);
  });

  test("fails the run if its result is rejected", MAY_HANG, async (t) => {
    const place = await newChat();
    const run = await publisher.startRun(place.id);
    await assert.rejects(run.end({ result: "x".repeat(40_000) }), { name: "RequestError" });
    assert.equal((await (await open(t, place)).runs.get(run.id)).state, "failed");
  });

  test("leaves no timer or request that keeps the process alive", MAY_HANG, async () => {
    const { id } = await newChat();
    const program = `
      import { createPublisher } from ${JSON.stringify(new URL("../../../client/dist/server.js", import.meta.url))};
      let pending = 0;
      const publisher = createPublisher({ ...JSON.parse(process.env.SERVICE), fetch: (...args) => (pending++, fetch(...args).finally(() => pending--)) });
      const run = await publisher.startRun("${id}", { timeoutMillis: 3_600_000 });
      run.part("answer").write("text");
      console.log(await run.end());
      await new Promise(setImmediate);
      console.log(pending, process.getActiveResourcesInfo().includes("Timeout"));`;
    const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { env: { SERVICE: JSON.stringify(service) } });
    assert.equal(stdout, "completed\n0 false\n");
  });
});

describe("a chat on runs", { concurrency: true }, () => {
  test("stop reaches the back end, and the next answer does not mix with the stopped one", MAY_HANG, async (t) => {
    const { answers, send } = onRuns((n) => [...opening(), delta(`answer ${n}`)]);
    const place = await newChat();
    const { chat, shows, runs, stop } = await open(t, place, send);
    void chat.sendMessage({ text: "one" });
    await shows("answer 1");
    await stop();
    const second = chat.sendMessage({ text: "two" });
    await eventually(async () => (await runs.get(answers[0].run.id)).state === "cancelled");
    assert.equal(answers[0].run.signal.reason.name, "AbortError");
    await shows("answer 2");
    const other = await publisher.startRun(place.id);
    other.part("chat").write("another run's");
    await other.end();
    answers[1].end(delta("."), ...closing());
    await second;
    assert.deepEqual([chat.status, chat.messages.map(({ parts }) => parts.at(-1).text)], ["ready", ["one", "answer 1", "two", "answer 2."]]);
  });

  test("a stop before the run has started cancels it when it does", MAY_HANG, async (t) => {
    const { answers, send } = onRuns();
    let queued;
    const { chat, stop } = await open(t, await newChat(), (request) => (queued = request));
    void chat.sendMessage({ text: "one" });
    await eventually(() => queued);
    await stop();
    await (await send(queued)).finished;
    assert.deepEqual([answers[0].run.signal.reason.name, chat.status], ["AbortError", "ready"]);
  });

  test("a second resume does not cancel the run, but a stop after it does", MAY_HANG, async (t) => {
    const place = await newChat();
    const { answers, send } = onRuns(() => [...opening(), delta("a")]);
    const first = await open(t, place, send);
    const answered = first.chat.sendMessage({ text: "one" });
    const { chat, shows, runs, stop } = await open(t, place);
    await first.shows("a");
    void chat.resumeStream();
    await shows("a");
    void chat.resumeStream();
    answers[0].write(delta("b"));
    await shows("ab");
    assert.deepEqual([chat.messages.length, chat.lastMessage.id, (await runs.get(answers[0].run.id)).cancelRequested], [1, first.chat.lastMessage.id, false]);
    await stop();
    await answered;
    assert.deepEqual([first.chat.status, answers[0].run.signal.aborted], ["ready", true]);
  });

  test("send may omit the run's id, be repeated, or start a worker that writes plain text", MAY_HANG, async (t) => {
    const backEnds = [
      async ({ chatId }) => {
        await (await publisher.startRun(chatId)).end();
        await answering(...whole("Hello"))({ chatId });
      },
      (request) => Promise.all([1, 2].map(() => answering(...whole("Hello"))(request))),
      async ({ chatId, runId }) => {
        const run = await publisher.startRun(chatId, { id: runId });
        run.part("chat").write("Hello");
        await run.end();
      },
    ];
    for (const send of backEnds) {
      const { chat, text, parts } = await open(t, await newChat(), send);
      await chat.sendMessage({ text: "one" });
      assert.deepEqual([chat.status, text(), parts().at(-1).state], ["ready", "Hello", "done"]);
    }
  });

  test("a tool output of 70,000 characters arrives", MAY_HANG, async (t) => {
    const output = "ü\n".repeat(35_000);
    const call = [{ type: "tool-input-available", toolCallId: "t", toolName: "read", input: {} }, { type: "tool-output-available", toolCallId: "t", output }];
    const { chat, parts } = await open(t, await newChat(), answering({ type: "start" }, ...call, { type: "finish" }));
    await chat.sendMessage({ text: "one" });
    assert.deepEqual([chat.status, parts()[0].output === output], ["ready", true]);
  });

  test("the SDK's own tool approval continues the message in a second run", MAY_HANG, async (t) => {
    const request = [{ type: "tool-input-available", toolCallId: "t", toolName: "deploy", input: {} }, { type: "tool-approval-request", toolCallId: "t", approvalId: "a" }];
    const answers = [request, [{ type: "tool-output-available", toolCallId: "t", output: "done" }]];
    const { chat, parts } = await open(t, await newChat(), (sent) => answering({ type: "start" }, ...answers.shift(), { type: "finish" })(sent));
    await chat.sendMessage({ text: "one" });
    await chat.addToolApprovalResponse({ id: "a", approved: true });
    await chat.sendMessage();
    assert.deepEqual([chat.status, chat.messages.length, parts()[0].output], ["ready", 2, "done"]);
  });

  test("a worker that dies or throws is the chat's error", MAY_HANG, async (t) => {
    const dead = await open(t, await newChat(), onRuns(() => opening(), { publisher: silent(), run: { timeoutMillis: 300 } }).send);
    await dead.chat.sendMessage({ text: "one" });
    assert.deepEqual([dead.chat.status, dead.chat.error.kind], ["error", "timeout"]);

    const logged = [];
    const onError = (error) => void logged.push(error.message);
    const { chat } = await open(t, await newChat(), ({ chatId, runId }) => streamChat(publisher, { chatId, runId, onError }, () => assert.fail("secret")));
    await chat.sendMessage({ text: "one" });
    assert.deepEqual([chat.status, chat.error.message, logged], ["error", "An error occurred.", ["secret"]]);
  });
});

// It blocks the event loop for seconds. Beside it, the server would close another test's new
// connection before the request is written.
test("after 12,000 chunks and three earlier runs, a reload downloads little more than the text", MAY_HANG, async (t) => {
  const place = await newChat();
  const deltas = Array.from({ length: 12_000 }, (_, n) => delta(`w${n % 100} `));
  const text = deltas.map((one) => one.delta).join("");
  for (let n = 0; n < 3; n++) await (await answering(...opening(), ...deltas, ...closing())({ chatId: place.id })).finished;
  const { answers, send } = onRuns(() => [...opening(), ...deltas]);
  await send({ chatId: place.id });
  const page = await open(t, place);
  await eventually(async () => (await page.runs.get(answers[0].run.id)).parts.chat?.endsWith(text));
  page.bytes = 0;
  const resumed = page.chat.resumeStream();
  await page.shows(text);
  answers[0].end(...closing());
  await resumed;
  t.diagnostic(`a reload downloaded ${(page.bytes / text.length).toFixed(2)} times the text`);
  assert.ok(page.bytes < 2 * text.length + 4_096, `${page.bytes} bytes for ${text.length}`);
});

const backEnds = {
  "on runs": { answer: (...chunks) => answering(...chunks), begin: (chatId, ...chunks) => onRuns(() => chunks).send({ chatId }) },
  "without runs": { answer: (...chunks) => ({ chatId }) => asStatuses(chatId, ...chunks), begin: asStatuses },
};

for (const [name, { answer, begin }] of Object.entries(backEnds)) {
  describe(`a back end ${name}`, () => {
    test("creates the conversation with the first message", MAY_HANG, async (t) => {
      const place = await newChat({ exists: false });
      const { chat, text } = await open(t, place, (request) => place.create().then(() => answer(...whole("Hello"))(request)));
      await chat.resumeStream();
      assert.equal(chat.status, "ready");
      await chat.sendMessage({ text: "one" });
      assert.deepEqual([chat.status, text()], ["ready", "Hello"]);
    });

    test("sends data before start and after finish", MAY_HANG, async (t) => {
      const place = await newChat({ exists: false });
      const { chat, types } = await open(t, place, (request) => place.create().then(() => answer(data("a"), ...whole("Hello"), data("z"))(request)));
      await chat.sendMessage({ text: "one" });
      assert.deepEqual([chat.status, types()], ["ready", ["data-a", "step-start", "text", "data-z"]]);
      await chat.resumeStream();
      assert.deepEqual([chat.status, chat.messages.length], ["ready", 2]);
    });

    test("sends a lone error", MAY_HANG, async (t) => {
      const { chat } = await open(t, await newChat(), answer({ type: "error", errorText: "no quota" }));
      await chat.sendMessage({ text: "one" });
      assert.deepEqual([chat.status, chat.error.message], ["error", "no quota"]);
    });

    test("is resumed with its early data when the device's clock is two hours ahead", MAY_HANG, async (t) => {
      const place = await newChat();
      await begin(place.id, data("a"), { type: "start", messageId: "m1" }, { type: "text-start", id: "0" }, delta("Hello"));
      const { chat, shows, types } = await open(t, { ...place, token: await server.sign(place.user, 86_400) });
      const now = Date.now;
      t.mock.method(Date, "now", () => now() + 7_200_000);
      void chat.resumeStream();
      await shows("Hello");
      assert.deepEqual([chat.messages.map(({ id }) => id), types()], [["m1"], ["data-a", "text"]]);
      await chat.stop();
    });
  });
}

describe("a chat without runs", { concurrency: true }, () => {
  test("chunks of a stopped answer that overlap the next one are left out", MAY_HANG, async (t) => {
    const stale = delta("x", "old");
    const endings = [[...closing("old"), delta("w", "new"), ...closing("new")], [delta("w", "new"), ...closing("new"), stale]];
    await Promise.all(endings.map(async (ending) => {
      const place = await newChat();
      await asStatuses(place.id, ...opening("old"), stale);
      const { chat, text } = await open(t, place, () => asStatuses(place.id, stale, ...opening("new"), delta("ne", "new"), stale, ...ending));
      await chat.sendMessage({ text: "two" });
      assert.deepEqual([chat.status, text()], ["ready", "new"]);
    }));
  });

  test("a dead worker is the chat's error", MAY_HANG, async (t) => {
    const { chat } = await open(t, await newChat(), ({ chatId }) => asStatuses(chatId, ...opening()), { silenceMillis: 200 });
    await chat.sendMessage({ text: "one" });
    assert.deepEqual([chat.status, chat.error.kind], ["error", "timeout"]);
  });

  test("a reload does not download the earlier answers", MAY_HANG, async (t) => {
    const place = await newChat();
    const deltas = Array(200).fill(delta("word "));
    const download = async () => {
      await asStatuses(place.id, ...opening(), ...deltas);
      const page = await open(t, place);
      const resumed = page.chat.resumeStream();
      await page.shows("word ".repeat(200));
      await asStatuses(place.id, ...closing());
      await resumed;
      return page.bytes;
    };
    const alone = await download();
    for (let n = 0; n < 2; n++) await asStatuses(place.id, ...opening(), ...deltas, ...closing());
    const later = await download();
    assert.ok(later < 1.5 * alone, `${later} bytes after ${alone}`);
  });

  test("after more chunks than retention keeps, a reload shows the rest and an error", MAY_HANG, async (t) => {
    const place = await newChat();
    await asStatuses(place.id, ...opening(), ...Array(10_100).fill(delta("x")));
    const { chat, text } = await open(t, place);
    const resumed = chat.resumeStream();
    await eventually(() => text() !== "");
    await publish(place.id, "engine", "finish", { metadata: { chunk: { type: "finish" } } });
    await resumed;
    assert.deepEqual([chat.status, chat.error.kind, text().length], ["error", "statuses_missing", 10_000]);
  });
});

test("an answer is exact across a kill -9 of the server", MAY_HANG, async (t) => {
  const { answers, send } = onRuns(() => opening(), { publisher: createPublisher({ ...service, retryMillis: MAY_HANG.timeout }) });
  const { chat, text } = await open(t, await newChat(), send);
  const answered = chat.sendMessage({ text: "one" });
  await eventually(() => answers[0]);
  const words = [];
  const timer = setInterval(() => answers[0].write(delta(words[words.push(`${words.length} `) - 1])), 2);
  t.after(() => clearInterval(timer));
  await eventually(() => text().length > 200);
  await server.kill();
  await server.launch();
  clearInterval(timer);
  answers[0].end(...closing());
  await answered;
  assert.deepEqual([chat.status, text()], ["ready", words.join("")]);
});
