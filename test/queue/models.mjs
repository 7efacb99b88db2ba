// What job.stream does beyond the table of model-outcomes.mjs: agents, later attempts and an application's own items.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { AIMessage, AIMessageChunk, ToolMessage } from "@langchain/core/messages";
import { FakeListChatModel } from "@langchain/core/utils/testing";
import { MessagesAnnotation, StateGraph } from "@langchain/langgraph";
import { isStepCount, streamText, tool } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { z } from "zod";
import { jobsOn } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG } from "../node/until.mjs";
import { formats, requestsOf } from "./model-table.mjs";

const messages = [{ role: "user", content: "Go" }];
const itemsOf = (format, ...stream) => requestsOf(format, stream).flat();
const chat = (text, reason) => itemsOf("chat", "begin", `text ${text}`, `end ${reason}`);

let server;
let begin;
before(async () => (begin = await jobsOn((server = await Server.start()))));
after(() => server.close());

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

const usage = { inputTokens: {}, outputTokens: {} };
const says = (delta) => [{ type: "text-start", id: "t" }, { type: "text-delta", id: "t", delta }];
const finish = (unified, raw) => [{ type: "text-end", id: "t" }, { type: "finish", finishReason: { unified, raw }, usage }];

/** The AI SDK on a provider whose calls send these parts. */
function scripted(calls, options) {
  const doStream = async () => ({ stream: ReadableStream.from(calls.shift()), response: { headers: { "retry-after-ms": "1" } } });
  return streamText({ model: new MockLanguageModelV4({ doStream }), messages, onError() {}, ...options });
}

const cutStreams = {
  ai: () => scripted([says("aaaa")]),
  "ai with the reason interrupted": () => scripted([[...says("aaaa"), ...finish("interrupted")]]),
  "ai's UI message stream": () => scripted([says("aaaa")]).toUIMessageStream(),
  "an older result of ai": () => ({ fullStream: scripted([says("aaaa")]).stream }),
  "an answer before a whole one": () => itemsOf("anthropic", "begin", "text a", "request", "begin", "text b", "end end_turn"),
};

for (const [name, sourceOf] of Object.entries(cutStreams)) {
  test(`${name}: a missing ending fails the job, unless requireEnd is false`, MAY_HANG, async (t) => {
    const { state, thrown } = await streamed(t, sourceOf);
    assert.deepEqual([state, thrown.code], ["failed", "stream_cut"]);
    assert.equal((await streamed(t, sourceOf, { requireEnd: false })).state, "completed");
  });
}

test("ai: a UI message stream lacks the host's reason, so one that the SDK does not know is an early stop", MAY_HANG, async (t) => {
  const { state, parts } = await streamed(t, () => scripted([[...says("a"), ...finish("other", "new_reason")]]).toUIMessageStream());
  assert.deepEqual([state, parts["answer.stopped_early"]], ["completed", "other: other"]);
});

test("ai: a result needs no fullStream", MAY_HANG, async (t) => {
  const { stream, textStream, steps } = scripted([[...says("a"), ...finish("length", "length")]]);
  assert.deepEqual((await streamed(t, () => ({ stream, textStream, steps }))).parts, { answer: "a", "answer.stopped_early": "length: length" });
});

test("ai: the run says that an agent has reached its step limit, but not that a tool waits for the application", MAY_HANG, async (t) => {
  const calls = (id) => [...says("I look."), { type: "tool-call", toolCallId: id, toolName: "look", input: "{}" }, ...finish("tool-calls", "tool_use")];
  for (const read of [(result) => result, (result) => result.stream, (result) => result.toUIMessageStream()]) {
    const agent = (execute) => () => read(scripted([calls("1"), calls("2")], { tools: { look: tool({ inputSchema: z.object({}), execute }) }, stopWhen: isStepCount(2) }));
    const limited = await streamed(t, agent(() => "found"));
    assert.deepEqual(limited.parts, { answer: "I look.\n\nI look.", "answer.stopped_early": "steps: stop-condition" });
    assert.deepEqual((await streamed(t, agent())).parts, { answer: "I look." });
  }
});

test("what the run says about a stop goes with the part's text", MAY_HANG, async (t) => {
  const { job, get } = await begin(t);
  t.mock.method(console, "warn", () => {});
  await job(async (running) => {
    await running.stream(chat("a", "length"), { part: "draft" });
    await running.stream(chat("b", "length"));
    running.replace("answer", "");
    await running.stream(chat("c", "stop"));
  });
  assert.deepEqual((await get()).parts, { draft: "a", "draft.stopped_early": "length: length", answer: "c", "answer.stopped_early": "" });
});

for (const [keepText, reason, parts] of [
  [false, "length", { answer: "b", "answer.stopped_early": "" }],
  [true, "length", { answer: "ab", "answer.stopped_early": "length: length" }],
  [true, "pause_turn", { answer: "ab", "answer.stopped_early": "" }],
]) {
  test(`a later attempt with keepText ${keepText} corrects what the run says about ${reason}`, MAY_HANG, async (t) => {
    const { job, get, answer } = await begin(t);
    t.mock.method(console, "warn", () => {});
    const work = async (running) => {
      await running.stream(running.attempt === 1 ? chat("a", reason) : chat("b", "stop"));
      await running.askAndRelease("Go on?");
    };
    await job(work, { keepText });
    assert.match((await get()).parts["answer.stopped_early"], new RegExp(reason));
    await answer();
    await job(work, { keepText });
    assert.deepEqual((await get()).parts, parts);
  });
}

test("no gap follows the work's own text, or an ending in the middle of one reply", MAY_HANG, async (t) => {
  const { job, get } = await begin(t);
  await job(async (running) => {
    await running.stream(chat("a", "stop"));
    running.part("answer").write(" and ");
    await running.stream(["b", "c"].map((content) => ({ id: "r", choices: [{ delta: { content }, finish_reason: "stop" }] })));
    assert.equal(await running.stream(chat("d", "stop")), "d");
  });
  assert.equal((await get()).parts.answer, "a and bc\n\nd");
});

test("strings and an application's own items need no ending", MAY_HANG, async (t) => {
  const own = [{ type: "error", message: "a" }, { type: "finish", message: "b" }];
  for (const [items, options] of [[["a", "b"], {}], [own, { text: ({ message }) => message }]]) {
    const { state, result, warnings } = await streamed(t, () => items, options);
    assert.deepEqual([state, result, warnings], ["completed", "ab", ""]);
  }
  assert.equal((await streamed(t, () => [])).state, "completed");
  assert.equal((await streamed(t, () => [], { requireEnd: true })).state, "failed");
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
  const plain = await streamed(t, sourceOf, {}, "Hello. ");
  assert.deepEqual([plain.parts.answer, plain.result, plain.warnings], ["Hello. I look. \n\nDo not deploy.", "I look. \n\nDo not deploy.", ""]);
  const changed = await streamed(t, sourceOf, { text: ({ text }) => text?.replaceAll(" ", "") });
  assert.equal(changed.parts.answer, "Ilook.\n\nDonotdeploy.");
});

test("ai: a step that a UI message stream resets is removed", MAY_HANG, async (t) => {
  const delta = (text) => ({ type: "text-delta", id: "t", delta: text });
  const chunks = [{ type: "start-step" }, delta("Do "), { type: "reset-step" }, delta("Do not."), { type: "finish-step" }, { type: "finish" }];
  const { parts, warnings } = await streamed(t, () => chunks);
  assert.deepEqual([parts.answer, warnings], ["Do not.", ""]);
});

test("ai: an error or an abort in a stream that the application has wrapped fails the job", MAY_HANG, async (t) => {
  const refusing = new MockLanguageModelV4({ doStream: () => Promise.reject(new Error("overloaded")) });
  for (const sourceOf of [() => scripted([[...says("a"), { type: "error", error: new Error("overloaded") }]]), () => streamText({ model: refusing, messages, onError() {} })]) {
    assert.match((await streamed(t, () => sourceOf().stream)).error, /overloaded/);
    assert.equal((await streamed(t, () => sourceOf().toUIMessageStream())).state, "failed");
  }
  const betweenSteps = [{ type: "start-step" }, { type: "finish-step" }, { type: "abort" }];
  assert.match((await streamed(t, () => betweenSteps)).error, /aborted/);
});

test("langchain: the chunks of other models need no ending", MAY_HANG, async (t) => {
  const unknown = await streamed(t, () => new FakeListChatModel({ responses: ["abcd"] }).stream("Go"));
  assert.equal(unknown.result, "abcd");
  const chunk = new AIMessageChunk({ content: "a", response_metadata: { finish_reason: "stop" } });
  for (const item of [chunk, [chunk, { langgraph_node: "agent" }], { event: "on_chat_model_stream", data: { chunk } }]) {
    const { result, warnings } = await streamed(t, () => [item]);
    assert.deepEqual([result, warnings], ["a", ""]);
  }
});

test("ai: an error in its stream fails the job, even if the answer goes on", MAY_HANG, async (t) => {
  const chunk = (content, reason) => JSON.stringify({ choices: [{ index: 0, delta: { content }, finish_reason: reason }] });
  for (const middle of [chunk("not ").slice(0, -3), '{"error":{"message":"overloaded"}}']) {
    const body = [chunk("Do "), middle, chunk("deploy.", "stop")].map((data) => `data: ${data}\n\n`).join("");
    const model = createOpenAICompatible({ name: "mock", baseURL: "http://127.0.0.1", fetch: async () => new Response(body) })("m");
    const { state, parts } = await streamed(t, () => streamText({ model, messages, onError() {} }).stream);
    assert.deepEqual([state, parts.answer], ["failed", "Do "]);
  }
  const withString = [...says("Do "), { type: "error", error: "overloaded" }, ...finish("stop", "stop")];
  assert.equal((await streamed(t, () => scripted([withString]).stream)).state, "failed");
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

const { foreign, own: anyOwn, errors, breaks } = JSON.parse(readFileSync(new URL("model-lookalikes.json", import.meta.url)));

const refuse = () => assert.fail("do not look");
const revoked = Proxy.revocable({}, {});
revoked.revoke();
const touchy = new Proxy({}, { get: (_, name) => (name === "then" ? undefined : refuse()), has: refuse, ownKeys: refuse });
const touchyItems = [touchy, { choices: revoked.proxy }, { choices: [touchy] }, { type: Symbol("error") }, Object.create(null)];
for (const name of ["type", "error", "text", "delta", "response"]) {
  touchyItems.push(Object.defineProperty({}, name, { get: refuse, enumerable: true }));
}

const aiEnd = ["finish-step", "finish"].map((type) => ({ type, finishReason: "stop", rawFinishReason: "stop" }));
const shapes = {
  ...Object.fromEntries(Object.keys(formats).map((name) => [name, [itemsOf(name, "begin"), itemsOf(name, "text a")[0], itemsOf(name, "end $stop")]])),
  ai: [[{ type: "start" }, { type: "start-step", request: {}, warnings: [] }], { type: "text-delta", id: "t", text: "a" }, aiEnd],
};

for (const [name, [start, token, end]] of Object.entries(shapes)) {
  // Between the AI SDK's parts, an item with exactly the fields of its errors is one.
  const own = anyOwn.filter((item) => !(name === "ai" && item?.type === "error" && item.error && !item.tool));
  const cut = (between = []) => [...start, token, ...between, token];
  const answer = (between) => [...cut(between), ...end];
  const text = (item) => (item === token ? "a" : "");

  test(`${name}: an item that resembles a model's neither fails, ends nor cuts an answer`, MAY_HANG, async (t) => {
    const { worker, c } = await begin(t);
    let count = 0;
    const read = (items, options) => worker.job(c, `j${++count}`, (job) => job.stream(items, options));
    const warn = t.mock.method(console, "warn", () => {});
    const search = { tool: "search", error: "no such order" };
    for (const item of [search, 7, ...foreign.filter(({ like }) => like !== name).map((one) => one.item)]) {
      assert.equal(await read([search, ...answer([item]), item]), "aa", JSON.stringify(item));
    }
    assert.equal(warn.mock.callCount(), 0);
    for (const [index, item] of [...own, ...touchyItems].entries()) {
      assert.equal(await read([item, ...answer([item]), item], { text }), "aa", `item ${index}`);
    }
    await assert.rejects(read([...cut(), ...own], { text }), { name: "StreamError" });
  });

  if (name === "langchain") continue; // it throws its hosts' errors

  test(`${name}: an item with only the fields of a host's error counts, unless the model's text follows`, MAY_HANG, async (t) => {
    for (const error of errors) {
      assert.match((await streamed(t, () => [...answer(), error], { text })).error, /overloaded/);
      const { result, warnings } = await streamed(t, () => answer([error]));
      assert.deepEqual([result, /looks like an error/.test(warnings)], ["aa", true]);
    }
    for (const item of breaks) assert.match((await streamed(t, () => [...cut(), item])).error, /overloaded/);
  });
}

test("a host's error before any other item fails the job, also with the option text", MAY_HANG, async (t) => {
  for (const name of ["chat", "responses", "anthropic", "gemini", "interactions", "bedrock"]) {
    assert.equal((await streamed(t, () => itemsOf(name, "error"), { text: ({ delta }) => delta?.text })).thrown.code, "stream_failed", name);
  }
  assert.equal((await streamed(t, () => [...itemsOf("chat", "error"), "a"], { text: (item) => item.error ? "" : item })).result, "a");
});

const uiShape = [[{ type: "start" }, { type: "start-step" }, { type: "text-start", id: "t" }], { type: "text-delta", id: "t", delta: "a" }, [{ type: "finish-step" }, { type: "finish" }]];

for (const [name, [start, token, end]] of Object.entries({ ...shapes, "ai's UI message stream": uiShape })) {
  test(`${name}: an item of an unknown type changes nothing, wherever it is`, MAY_HANG, async (t) => {
    const { worker, c } = await begin(t);
    const whole = [...start, token, ...end];
    const read = (id, items, at) => worker.job(c, `${id}${at}`, (job) => job.stream(items.toSpliced(at, 0, { type: "new-kind" })), { onError: String });
    for (let at = 0; at <= whole.length; at++) {
      assert.equal(await read("whole", whole, at), "a", `at ${at}`);
      await assert.rejects(read("cut", [...start, token], at), { code: "stream_cut" }, `at ${at}`);
    }
  });
}

test("ai: the UI message stream of Anthropic's provider has its text and its ending", MAY_HANG, async (t) => {
  for (const [steps, state, parts] of [
    [["text a", "end end_turn"], "completed", { answer: "a" }],
    [["text a", "end max_tokens"], "completed", { answer: "a", "answer.stopped_early": "length: length" }],
    [["text a"], "failed", { answer: "a" }],
    [[], "failed", {}],
  ]) {
    const body = itemsOf("anthropic", "begin", ...steps).map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
    const model = createAnthropic({ apiKey: "none", baseURL: "http://127.0.0.1", fetch: async () => new Response(body) })("m");
    const run = await streamed(t, () => streamText({ model, messages, maxOutputTokens: 99, onError() {} }).toUIMessageStream());
    assert.deepEqual([run.state, run.parts], [state, parts]);
  }
});

const wholeAnswer = (name) => shapes[name].flat();

test("an answer of OpenAI, Anthropic or the AI SDK may follow another, and other text is reported", MAY_HANG, async (t) => {
  const names = ["gemini", "chat", "anthropic", "responses", "ai", "completions", "chat"];
  const whole = await streamed(t, () => names.flatMap(wholeAnswer));
  assert.deepEqual([whole.result, whole.warnings], [names.map(() => "a").join("\n\n"), ""]);
  const mixed = await streamed(t, () => ["chat", "gemini"].flatMap(wholeAnswer));
  assert.equal(mixed.result, "a");
  assert.match(mixed.warnings, /second format/);
});

test("other items need the option text, unless a model's follow", MAY_HANG, async (t) => {
  for (const items of [["a", { word: "b" }], [{ word: "b" }, { type: "start" }, { choices: [] }], [7], [{ type: "start" }, { word: "b" }], [{ type: "response.note" }, ""]]) {
    assert.match((await streamed(t, () => items)).error, /pass the option text/);
  }
  assert.equal((await streamed(t, () => [{ type: "start" }, "a", { type: "done" }])).result, "a");
  assert.equal((await streamed(t, () => [{ word: "b" }, { choices: [{ text: "a" }] }])).result, "a");
});

test("gemini: a reason may be a number", MAY_HANG, async (t) => {
  for (const [reason, warning] of [[1, /^$/], [2, /with the reason MAX_TOKENS/]]) {
    const chunk = { candidates: [{ content: { role: "model", parts: [{ text: "a" }] }, finishReason: reason }] };
    const { result, warnings } = await streamed(t, () => [chunk]);
    assert.equal(result, "a");
    assert.match(warnings, warning);
  }
});

test("an application's events that resemble the AI SDK's need no ending", MAY_HANG, async (t) => {
  const events = [{ type: "start" }, { type: "error", error: "no such order" }, { type: "token" }, { type: "finish" }];
  for (const items of [anyOwn, events]) assert.equal((await streamed(t, () => items, { text: () => "a" })).state, "completed");
});
