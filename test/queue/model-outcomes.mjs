// job.stream passes the table in model-streams.json, with plain items and behind the models' SDKs.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createAnthropic } from "@ai-sdk/anthropic";
import { createOpenAI } from "@ai-sdk/openai";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import Anthropic from "@anthropic-ai/sdk";
import { BedrockRuntimeClient, ConverseStreamCommand } from "@aws-sdk/client-bedrock-runtime";
import { GoogleGenAI } from "@google/genai";
import { ChatAnthropic } from "@langchain/anthropic";
import { MessagesAnnotation, StateGraph } from "@langchain/langgraph";
import { ChatOpenAI } from "@langchain/openai";
import { Mistral } from "@mistralai/mistralai";
import { NodeHttpHandler } from "@smithy/node-http-handler";
import { streamText } from "ai";
import { Ollama } from "ollama";
import OpenAI from "openai";
import { jobsOn } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG } from "../node/until.mjs";
import { casesOf, formats, requestsOf, startHost } from "./model-table.mjs";

const host = await startHost();
const settings = { name: "mock", baseURL: host.url, apiKey: "none" };
const model = "m";
const messages = [{ role: "user", content: "Go" }];
const openai = new OpenAI(settings);
const anthropic = new Anthropic(settings);
const google = new GoogleGenAI({ apiKey: "none", vertexai: false, httpOptions: { baseUrl: host.url } });
const mistral = new Mistral({ apiKey: "none", serverURL: host.url });
const bedrock = new BedrockRuntimeClient({
  endpoint: host.url,
  region: "us-east-1",
  credentials: { accessKeyId: "none", secretAccessKey: "none" },
  requestHandler: new NodeHttpHandler(),
  maxAttempts: 1,
});
const langchain = { model, apiKey: "none", maxRetries: 0, configuration: settings, anthropicApiUrl: host.url };
const claude = new ChatAnthropic(langchain).bindTools([{ type: "web_search_20250305", name: "web_search" }]);
const ai = (provider) => (abortSignal) => streamText({ model: provider(model), messages, abortSignal, maxOutputTokens: 99, maxRetries: 0, onError() {} });

function graphOf(chat) {
  const graph = new StateGraph(MessagesAnnotation)
    .addNode("model", async () => ({ messages: [await chat.invoke("Go")] }))
    .addEdge("__start__", "model")
    .compile();
  return () => graph.stream({ messages }, { streamMode: "messages" });
}

const interactions = { "@google/genai": () => google.interactions.create({ model, input: "Go", stream: true }) };
const sdks = {
  chat: {
    openai: (signal) => openai.chat.completions.create({ model, messages, stream: true }, { signal }),
    "openai's helper": () => openai.chat.completions.stream({ model, messages }),
    ai: ai(createOpenAICompatible(settings)),
    langchain: () => new ChatOpenAI(langchain).stream("Go"),
  },
  completions: { openai: () => openai.completions.create({ model, prompt: "Go", stream: true }) },
  mistral: {
    mistral: () => mistral.chat.stream({ model, messages }),
    openai: () => openai.chat.completions.create({ model, messages, stream: true }),
  },
  responses: {
    openai: (signal) => openai.responses.create({ model, input: "Go", stream: true }, { signal }),
    "openai's helper": () => openai.responses.stream({ model, input: "Go" }),
    ai: ai(createOpenAI(settings)),
    langchain: () => new ChatOpenAI({ ...langchain, useResponsesApi: true }).stream("Go"),
  },
  anthropic: {
    anthropic: (signal) => anthropic.messages.create({ model, messages, max_tokens: 99, stream: true }, { signal }),
    "anthropic's helper": () => anthropic.messages.stream({ model, messages, max_tokens: 99 }),
    ai: ai(createAnthropic(settings)),
    langchain: () => claude.stream("Go"),
    langgraph: graphOf(claude),
  },
  gemini: { "@google/genai": () => google.models.generateContentStream({ model, contents: "Go" }) },
  interactions,
  ollama: { ollama: () => new Ollama({ host: host.url }).chat({ model, messages, stream: true }) },
  bedrock: { "@aws-sdk": () => bedrock.send(new ConverseStreamCommand({ modelId: model, messages: [] })) },
};

let server;
let begin;
before(async () => (begin = await jobsOn((server = await Server.start()))));
after(() => Promise.all([server.close(), host.close()]));

function outcomeOf({ state, parts }) {
  const { answer: text = "", "answer.stopped_early": stop, ...others } = parts;
  assert.deepEqual(others, {});
  return { text, outcome: state === "completed" ? (stop?.split(":")[0] ?? "whole") : state };
}

/** Yields the ways in which work can read the requests of a case. Each resolves with the streams' own texts. */
function* readersOf({ requests, requireEnd }, sourceOf) {
  yield async (job) => {
    const texts = [];
    for (const items of requests) texts.push(await job.stream(sourceOf(items), { requireEnd }));
    return texts;
  };
  if (requests.length === 1) return;
  async function* chained() {
    for (const items of requests) {
      const source = await sourceOf(items);
      yield* source[Symbol.asyncIterator] || source[Symbol.iterator] ? source : source.stream;
    }
  }
  yield async (job) => [await job.stream(chained(), { requireEnd })];
}

for (const format of Object.keys(formats)) {
  for (const [sdk, generate] of [["plain items"], ...Object.entries(sdks[format] ?? {})]) {
    test(`${format}, ${sdk}: every case has the table's outcome`, MAY_HANG, async (t) => {
      const { worker, c, get } = await begin(t);
      t.mock.method(console, "warn", () => {});
      const sourceOf = (items) => (generate ? (host.reply(format, items), generate()) : items);
      const wrong = [];
      let count = 0;
      for (const one of casesOf(format)) {
        const expected = { text: one.text, outcome: one.outcome === "cut" ? "failed" : one.outcome, ...one.javascript?.[`${format}, ${sdk}`] };
        for (const read of readersOf(one, sourceOf)) {
          const id = `j${++count}`;
          const ending = await worker.job(c, id, read).catch((error) => error);
          const actual = outcomeOf(await get(id));
          // An SDK may throw its own error, and before it has yielded the text that came with it.
          if (generate && actual.outcome === "failed" && expected.text.startsWith(actual.text)) actual.text = expected.text;
          if (actual.text !== expected.text || actual.outcome !== expected.outcome) wrong.push({ name: one.name, actual, expected, error: ending.message });
          else if (actual.outcome !== "failed") assert.equal(ending.join("").replaceAll("\n", ""), expected.text.replaceAll("\n", ""), one.name);
          else if (!generate) assert.equal(ending.code, `stream_${one.outcome}`, one.name);
        }
      }
      assert.equal(wrong.map((one) => JSON.stringify(one)).join("\n"), "");
    });
  }
}

test("langgraph: a whole answer completes the job although LangChain has dropped its ending", MAY_HANG, async (t) => {
  const { job } = await begin(t);
  host.reply("chat", requestsOf("chat", ["begin", "text a", "end stop"])[0]);
  assert.equal(await job((running) => running.stream(graphOf(new ChatOpenAI(langchain))())), "a");
});

for (const [format, sdk] of [["chat", "openai"], ["responses", "openai"], ["anthropic", "anthropic"], ["chat", "ai"], ["mistral", "mistral"], ["interactions", "@google/genai"], ["bedrock", "@aws-sdk"]]) {
  test(`${format}, ${sdk}: a stream without any item fails the job`, MAY_HANG, async (t) => {
    const { job } = await begin(t);
    host.reply(format, []);
    await assert.rejects(job((running) => running.stream(sdks[format][sdk]())), sdk === "ai" ? Error : { code: "stream_cut" });
  });
}

for (const [format, sdk] of [["chat", "openai"], ["responses", "openai"], ["anthropic", "anthropic"], ["chat", "ai"]]) {
  const answer = (stream, hangs) => (job) => {
    host.reply(format, requestsOf(format, stream)[0], hangs);
    return job.stream(sdks[format][sdk](job.signal));
  };
  const hanging = answer(["begin", "text aaaa"], true);

  test(`${format}, ${sdk}: an answer that a deploy has cut is written again, even if the work catches the error`, MAY_HANG, async (t) => {
    const { job, get, reaches } = await begin(t);
    const deploy = new AbortController();
    const cut = job((running) => hanging(running).catch(() => {}), { signal: deploy.signal, queue: { retry: true } });
    await reaches(({ parts }) => parts.answer === "aaaa");
    deploy.abort();
    await assert.rejects(cut, { name: "AbortError" });
    assert.equal((await get()).queued, true);
    await job(answer(["begin", "text whole", "end $stop"]));
    const { state, parts, result, retries } = await get();
    assert.deepEqual([state, parts, result, retries], ["completed", { answer: "whole" }, "whole", undefined]);
  });

  test(`${format}, ${sdk}: an answer that a user has cut is cancelled`, MAY_HANG, async (t) => {
    const { job, get, reaches, cancel } = await begin(t);
    await Promise.all([job(hanging), reaches(({ parts }) => parts.answer === "aaaa").then(() => cancel())]);
    const { state, error } = await get();
    assert.deepEqual([state, error], ["cancelled", undefined]);
  });
}
