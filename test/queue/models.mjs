// job.stream with the openai and ai SDKs, on a mock model.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { streamText } from "ai";
import OpenAI from "openai";
import { jobsOn } from "../node/client/job-fixture.mjs";
import { Server } from "../node/client/statuswire.mjs";
import { MAY_HANG } from "../node/until.mjs";

/** The model `whole` sends 60 tokens. The others send 4, and then hang or fail. */
const mock = createServer(async (request, response) => {
  const { model } = await json(request);
  const send = (chunk) => response.write(`data: ${JSON.stringify(chunk)}\n\n`);
  response.writeHead(200, { "Content-Type": "text/event-stream" });
  for (let i = 0; i < (model === "whole" ? 60 : 4); i++) send({ choices: [{ index: 0, delta: { content: "a" } }] });
  if (model === "hangs") return;
  send(model === "fails" ? { error: { message: "overloaded" } } : { choices: [{ index: 0, delta: {}, finish_reason: "stop" }] });
  response.end("data: [DONE]\n\n");
});
await once(mock.listen(0, "127.0.0.1"), "listening");
const settings = { name: "mock", baseURL: `http://127.0.0.1:${mock.address().port}`, apiKey: "none" };
const messages = [{ role: "user", content: "Go" }];

const sdks = {
  openai: (model, signal) => new OpenAI(settings).chat.completions.create({ model, messages, stream: true }, { signal }),
  ai: (model, abortSignal) => streamText({ model: createOpenAICompatible(settings)(model), messages, abortSignal, onError() {} }),
};

let server;
let begin;
before(async () => (begin = await jobsOn((server = await Server.start()))));
after(() => Promise.all([server.close(), mock.close().closeAllConnections()]));

for (const [name, generate] of Object.entries(sdks)) {
  const answerOf = (model) => (job) => job.stream(generate(model, job.signal));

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

  test(`${name}: an error of the model fails the job`, MAY_HANG, async (t) => {
    const { job, get } = await begin(t);
    await assert.rejects(job(answerOf("fails")));
    const { state, error } = await get();
    assert.deepEqual([state, error], ["failed", "overloaded"]);
  });
}
