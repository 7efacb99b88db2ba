// job.stream with the OpenAI, Anthropic and AI SDKs, on a mock gateway.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import Anthropic from "@anthropic-ai/sdk";
import { AIMessage, AIMessageChunk, ToolMessage } from "@langchain/core/messages";
import { FakeListChatModel } from "@langchain/core/utils/testing";
import { MessagesAnnotation, StateGraph } from "@langchain/langgraph";
import { isStepCount, streamText, tool } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import OpenAI from "openai";
import { z } from "zod";
import { jobsOn } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG } from "../node/until.mjs";

const apis = JSON.parse(readFileSync(new URL("model-streams.json", import.meta.url)));

/** The model's name is its ending in model-streams.json. `whole` sends 60 tokens first, and the others 4. */
const mock = createServer(async (request, response) => {
  const { model } = await json(request);
  const { start, token, endings } = apis[request.url.replace("/v1", "")];
  const events = model === "empty" ? [] : [...start, ...Array(model === "whole" ? 60 : 4).fill(token), ...(endings[model] ?? [])];
  response.writeHead(200, { "Content-Type": "text/event-stream" });
  for (const event of events) response.write(`${event.type ? `event: ${event.type}\n` : ""}data: ${JSON.stringify(event)}\n\n`);
  if (model !== "hangs") response.end();
});
await once(mock.listen(0, "127.0.0.1"), "listening");
const settings = { name: "mock", baseURL: `http://127.0.0.1:${mock.address().port}`, apiKey: "none" };
const messages = [{ role: "user", content: "Go" }];

const sdks = {
  openai: (model, signal) => new OpenAI(settings).chat.completions.create({ model, messages, stream: true }, { signal }),
  responses: (model, signal) => new OpenAI(settings).responses.create({ model, input: "Go", stream: true }, { signal }),
  anthropic: (model, signal) => new Anthropic(settings).messages.create({ model, messages, max_tokens: 99, stream: true }, { signal }),
  ai: (model, abortSignal) => streamText({ model: createOpenAICompatible(settings)(model), messages, abortSignal, onError() {} }),
};
const helpers = {
  "responses.stream": (model) => new OpenAI(settings).responses.stream({ model, input: "Go" }),
  "messages.stream": (model) => new Anthropic(settings).messages.stream({ model, messages, max_tokens: 99 }),
};

let server;
let begin;
before(async () => (begin = await jobsOn((server = await Server.start()))));
after(() => Promise.all([server.close(), mock.close().closeAllConnections()]));

/** Does a job that streams, and returns the run with the call's error and the warnings. */
async function streamed(t, sourceOf, options, earlier = "") {
  const { job, get } = await begin(t);
  const warn = t.mock.method(console, "warn", () => {});
  const work = (running) => {
    running.part("answer").write(earlier);
    return running.stream(sourceOf(), options);
  };
  const thrown = await job(work).then(() => undefined, (error) => error);
  warn.mock.restore();
  return { ...(await get()), thrown, warnings: warn.mock.calls.map((call) => call.arguments[0]).join() };
}

for (const [name, generate] of Object.entries(sdks)) {
  const answerOf = (model) => (job) => job.stream(generate(model, job.signal), { requireEnd: true });

  test(`${name}: an answer that a deploy has cut is written again, even if the work catches the error`, MAY_HANG, async (t) => {
    const { job, get, reaches } = await begin(t);
    const deploy = new AbortController();
    const cut = job((running) => answerOf("hangs")(running).catch(() => {}), { signal: deploy.signal, queue: { retry: true } });
    await reaches(({ parts }) => parts.answer === "aaaa");
    deploy.abort();
    await assert.rejects(cut, { name: "AbortError" });
    assert.equal((await get()).queued, true);
    await job(answerOf("whole"));
    const { state, parts, result, retries } = await get();
    assert.deepEqual([state, parts.answer, result, retries], ["completed", "a".repeat(60), "a".repeat(60), undefined]);
  });

  test(`${name}: an answer that a user has cut is cancelled`, MAY_HANG, async (t) => {
    const { job, get, reaches, cancel } = await begin(t);
    await Promise.all([job(answerOf("hangs")), reaches(({ parts }) => parts.answer === "aaaa").then(() => cancel())]);
    const { state, error } = await get();
    assert.deepEqual([state, error], ["cancelled", undefined]);
  });
}

for (const [name, generate] of Object.entries({ ...sdks, ...helpers })) {
  test(`${name}: an answer with an ending is completed, with a warning if a limit has stopped it`, MAY_HANG, async (t) => {
    const whole = await streamed(t, () => generate("whole"), { requireEnd: true });
    assert.deepEqual([whole.state, whole.parts.answer, whole.warnings], ["completed", "a".repeat(60), ""]);
    const limited = await streamed(t, () => generate("limited"), { requireEnd: true });
    assert.deepEqual([limited.state, limited.parts.answer], ["completed", "aaaa"]);
    assert.match(limited.warnings, /stopped its answer early/);
  });

  test(`${name}: a stream that says that it failed fails the job, also with the option text`, MAY_HANG, async (t) => {
    for (const options of [{}, { text: () => "b" }]) {
      const { state, thrown } = await streamed(t, () => generate("gives up"), options);
      assert.deepEqual([state, thrown?.code], ["failed", "stream_failed"]);
    }
    const { state, error } = await streamed(t, () => generate("fails"));
    assert.equal(state, "failed");
    assert.match(error, /overloaded/);
  });

  test(`${name}: with requireEnd, a stream that a gateway has closed fails the job`, MAY_HANG, async (t) => {
    for (const model of ["cut", "empty"]) {
      assert.equal((await streamed(t, () => generate(model), { requireEnd: true })).state, "failed", model);
    }
  });
}

const usage = { inputTokens: {}, outputTokens: {} };
const says = (delta) => [{ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta }];
const finish = (unified, raw) => [{ type: "text-end", id: "t" }, { type: "finish", finishReason: { unified, raw }, usage }];

/** The AI SDK on a provider whose calls send these parts. */
function scripted(calls, options) {
  const doStream = async () => ({ stream: ReadableStream.from(calls.shift()), response: { headers: { "retry-after-ms": "1" } } });
  return streamText({ model: new MockLanguageModelV4({ doStream }), messages, onError() {}, ...options });
}

const cutStreams = {
  openai: () => sdks.openai("cut"),
  "openai without a chunk": () => sdks.openai("empty"),
  responses: () => sdks.responses("cut"),
  anthropic: () => sdks.anthropic("cut"),
  ai: () => scripted([says("aaaa")]),
  "ai with the reason interrupted": () => scripted([[...says("aaaa"), ...finish("interrupted")]]),
  "ai's fullStream": () => scripted([says("aaaa")]).fullStream,
  async *"an answer before a whole one"() {
    yield* await sdks.anthropic("cut");
    yield* await sdks.anthropic("whole");
  },
};

for (const [name, sourceOf] of Object.entries(cutStreams)) {
  test(`${name}: a missing ending only warns, unless requireEnd is set`, MAY_HANG, async (t) => {
    const lenient = await streamed(t, sourceOf);
    assert.equal(lenient.state, "completed");
    assert.match(lenient.warnings, /before its ending.*requireEnd/);
    const strict = await streamed(t, sourceOf, { requireEnd: true });
    assert.deepEqual([strict.state, strict.thrown.code], ["failed", "stream_cut"]);
  });
}

test("strings and an application's own items need no ending", MAY_HANG, async (t) => {
  const own = [{ type: "error", message: "a" }, { type: "finish", message: "b" }];
  for (const [items, options] of [[["a", "b"], {}], [own, { text: ({ message }) => message }]]) {
    const { state, result, warnings } = await streamed(t, () => items, options);
    assert.deepEqual([state, result, warnings], ["completed", "ab", ""]);
  }
  assert.equal((await streamed(t, () => [])).warnings, "");
});

test("ai: the text of a try that the SDK has repeated is removed", MAY_HANG, async (t) => {
  const overloaded = { type: "error", error: new Error("overloaded") };
  const call = { type: "tool-call", toolCallId: "1", toolName: "look", input: "{}" };
  const tools = { look: tool({ inputSchema: z.object({}), execute: () => "found" }) };
  const sourceOf = () => scripted([
    [...says("I wi"), overloaded],
    [...says("I look. "), call, ...finish("tool-calls", "tool_use")],
    [...says("Do "), overloaded],
    [...says("Do dep"), overloaded],
    [...says("Do not "), { type: "text-end", id: "t" }, ...says("deploy."), ...finish("stop", "stop")],
  ], { streamRetries: 2, tools, stopWhen: isStepCount(2) });
  const plain = await streamed(t, sourceOf, { requireEnd: true }, "Hello. ");
  assert.deepEqual([plain.parts.answer, plain.result, plain.warnings], ["Hello. I look. Do not deploy.", "I look. Do not deploy.", ""]);
  const changed = await streamed(t, sourceOf, { text: ({ text }) => text?.replaceAll(" ", "") });
  assert.equal(changed.parts.answer, "Ilook.Donotdeploy.");
});

test("ai: a step that a UI message stream resets is removed", MAY_HANG, async (t) => {
  const delta = (text) => ({ type: "text-delta", id: "t", delta: text });
  const chunks = [{ type: "start-step" }, delta("Do "), { type: "reset-step" }, delta("Do not."), { type: "finish-step" }, { type: "finish" }];
  const { parts, warnings } = await streamed(t, () => chunks, { requireEnd: true });
  assert.deepEqual([parts.answer, warnings], ["Do not.", ""]);
});

test("ai: an error or an abort in a stream that the application has wrapped fails the job", MAY_HANG, async (t) => {
  const refusing = new MockLanguageModelV4({ doStream: () => Promise.reject(new Error("overloaded")) });
  for (const sourceOf of [() => sdks.ai("fails"), () => streamText({ model: refusing, messages, onError() {} })]) {
    assert.match((await streamed(t, () => sourceOf().fullStream)).error, /overloaded/);
    assert.equal((await streamed(t, () => sourceOf().toUIMessageStream())).state, "failed");
  }
  const betweenSteps = [{ type: "start-step" }, { type: "finish-step" }, { type: "abort" }];
  assert.match((await streamed(t, () => betweenSteps)).error, /aborted/);
});

test("langchain: its chunks show an ending, or else requireEnd warns", MAY_HANG, async (t) => {
  const unknown = await streamed(t, () => new FakeListChatModel({ responses: ["abcd"] }).stream("Go"), { requireEnd: true });
  assert.equal(unknown.result, "abcd");
  assert.match(unknown.warnings, /cannot check/);
  const chunk = new AIMessageChunk({ content: "a", response_metadata: { finish_reason: "stop" } });
  for (const item of [chunk, [chunk, { langgraph_node: "agent" }], { event: "on_chat_model_stream", data: { chunk } }]) {
    const { result, warnings } = await streamed(t, () => [item], { requireEnd: true });
    assert.deepEqual([result, warnings], ["a", ""]);
  }
});

test("ai: an error in fullStream fails the job, even if the answer goes on", MAY_HANG, async (t) => {
  const chunk = (content, reason) => JSON.stringify({ choices: [{ index: 0, delta: { content }, finish_reason: reason }] });
  for (const middle of [chunk("not ").slice(0, -3), '{"error":{"message":"overloaded"}}']) {
    const body = [chunk("Do "), middle, chunk("deploy.", "stop")].map((data) => `data: ${data}\n\n`).join("");
    const model = createOpenAICompatible({ ...settings, fetch: async () => new Response(body) })("m");
    const { state, parts } = await streamed(t, () => streamText({ model, messages, onError() {} }).fullStream);
    assert.deepEqual([state, parts.answer], ["failed", "Do "]);
  }
  const withString = [...says("Do "), { type: "error", error: "overloaded" }, ...finish("stop", "stop")];
  assert.equal((await streamed(t, () => scripted([withString]).fullStream)).state, "failed");
});

test("langchain: items before the model's first are skipped", MAY_HANG, async (t) => {
  const model = new FakeListChatModel({ responses: ["abcd"] });
  const graph = new StateGraph(MessagesAnnotation)
    .addNode("tool", () => ({ messages: [new ToolMessage({ content: "found", tool_call_id: "1" })] }))
    .addNode("model", async () => ({ messages: [await model.invoke("Go")] }))
    .addEdge("__start__", "tool")
    .addEdge("tool", "model")
    .compile();
  assert.equal((await streamed(t, () => graph.stream({ messages }, { streamMode: "messages" }))).result, "abcd");
  assert.equal((await streamed(t, () => model.streamEvents("Go", { version: "v2" }))).result, "abcd");
});

test("langchain: only a host's chunk fails the job", MAY_HANG, async (t) => {
  for (const [Message, metadata, state] of [
    [AIMessage, { order: 7, status: "cancelled" }, "completed"],
    [AIMessage, { stop_reason: "cancelled" }, "completed"],
    [AIMessageChunk, { order: 7, status: "cancelled" }, "completed"],
    [AIMessageChunk, { object: "response", status: "failed" }, "failed"],
    [AIMessageChunk, { finish_reason: "error" }, "failed"],
  ]) {
    assert.equal((await streamed(t, () => [new Message({ content: "a", response_metadata: metadata })])).state, state);
  }
});

const { formats, foreign, own: anyOwn } = JSON.parse(readFileSync(new URL("model-endings.json", import.meta.url)));

const refuse = () => assert.fail("do not look");
const revoked = Proxy.revocable({}, {});
revoked.revoke();
const touchy = new Proxy({}, { get: (_, name) => (name === "then" ? undefined : refuse()), has: refuse, ownKeys: refuse });
const touchyItems = [touchy, { choices: revoked.proxy }, { choices: [touchy] }, { type: Symbol("error") }, Object.create(null)];
for (const name of ["type", "error", "text", "delta", "response"]) {
  touchyItems.push(Object.defineProperty({}, name, { get: refuse, enumerable: true }));
}

for (const [name, { start, token, end, good, early, refusal, breaks, mayLackEnding }] of Object.entries(formats)) {
  // Between the AI SDK's parts, an item with exactly the fields of its errors is one.
  const own = anyOwn.filter((item) => !(name === "ai" && item?.type === "error" && item.error));
  /** Has the text aa. Without a reason, it is cut. */
  const answer = (reason, between = []) => [...start, token, ...between, token, ...(reason ? JSON.parse(JSON.stringify(end).replaceAll("REASON", reason)) : [])];
  const text = (item) => (item === token ? "a" : "");

  test(`${name}: every reason but the good ones is a warning`, MAY_HANG, async (t) => {
    for (const reason of [...good, ...early]) {
      const { result, warnings } = await streamed(t, () => answer(reason), { requireEnd: true });
      assert.equal(result, "aa");
      assert.match(warnings, good.includes(reason) ? /^$/ : new RegExp(`early, with the reason ${reason}`));
    }
    if (refusal) assert.match((await streamed(t, () => answer(good[0], [refusal]))).warnings, /early, with the reason refusal/);
  });

  test(`${name}: requireEnd fails only if a whole answer has an ending`, MAY_HANG, async (t) => {
    const { state, warnings } = await streamed(t, () => answer(), { requireEnd: true });
    assert.deepEqual([state, /cannot check/.test(warnings)], mayLackEnding ? ["completed", true] : ["failed", false]);
  });

  if (good.length === 0) continue;

  if (breaks) {
    test(`${name}: an error at which the answer breaks off fails the job, whatever its other fields`, MAY_HANG, async (t) => {
      for (const item of breaks) assert.match((await streamed(t, () => [...answer(), item])).error, /overloaded/);
    });
  }

  test(`${name}: an item of another shape changes nothing`, MAY_HANG, async (t) => {
    const search = { tool: "search", error: "no such order" };
    for (const item of [search, 7, ...foreign.filter(({ like }) => like !== name).map((one) => one.item)]) {
      const { result, warnings } = await streamed(t, () => [search, ...answer(good[0], [item]), item], { requireEnd: true });
      assert.deepEqual([result, warnings], ["aa", ""], JSON.stringify(item));
    }
  });

  test(`${name}: an application's own item does not fail the job`, MAY_HANG, async (t) => {
    for (const [index, item] of [...own, ...touchyItems].entries()) {
      assert.equal((await streamed(t, () => [item, ...answer(good[0], [item]), item], { text })).result, "aa", `item ${index}`);
    }
  });

  test(`${name}: an application's items neither end nor cut an answer`, MAY_HANG, async (t) => {
    const whole = await streamed(t, () => [...own, ...answer(good[0], own), ...own], { text, requireEnd: true });
    assert.equal(whole.result, "aa");
    const cut = await streamed(t, () => [...answer(), ...own], { text, requireEnd: true });
    assert.equal(cut.state, mayLackEnding ? "completed" : "failed");
  });
}

const wholeAnswer = (name) => {
  const { start, token, end, good } = formats[name];
  return [...start, token, ...JSON.parse(JSON.stringify(end).replaceAll("REASON", good[0]))];
};

test("an answer of OpenAI, Anthropic or the AI SDK may follow another, and other text is reported", MAY_HANG, async (t) => {
  const names = ["gemini", "chat", "anthropic", "responses", "ai", "completions", "chat"];
  const whole = await streamed(t, () => names.flatMap(wholeAnswer), { requireEnd: true });
  assert.deepEqual([whole.result, whole.warnings], ["a".repeat(names.length), ""]);
  const mixed = await streamed(t, () => ["chat", "gemini"].flatMap(wholeAnswer));
  assert.equal(mixed.result, "a");
  assert.match(mixed.warnings, /second format/);
});

test("other items need the option text, unless a model's follow", MAY_HANG, async (t) => {
  for (const items of [["a", { word: "b" }], [{ word: "b" }, { type: "start" }, { choices: [] }], [7]]) {
    assert.match((await streamed(t, () => items, { requireEnd: true })).error, /pass the option text/);
  }
  assert.equal((await streamed(t, () => [{ type: "start" }, "a", { type: "done" }])).result, "a");
  assert.equal((await streamed(t, () => [{ word: "b" }, { choices: [{ text: "a" }] }])).result, "a");
});

test("gemini: a reason may be a number", MAY_HANG, async (t) => {
  for (const [reason, warning] of [[1, /^$/], [2, /with the reason 2/]]) {
    const chunk = { candidates: [{ content: { role: "model", parts: [{ text: "a" }] }, finishReason: reason }] };
    const { result, warnings } = await streamed(t, () => [chunk], { requireEnd: true });
    assert.equal(result, "a");
    assert.match(warnings, warning);
  }
});

test("requireEnd warns that it cannot check other items", MAY_HANG, async (t) => {
  const events = [{ type: "start" }, { type: "error", error: "no such order" }, { type: "token" }, { type: "finish" }];
  for (const items of [["a", "b"], anyOwn, events]) {
    const { state, warnings } = await streamed(t, () => items, { text: () => "a", requireEnd: true });
    assert.equal(state, "completed");
    assert.match(warnings, /requireEnd cannot check/);
  }
});
