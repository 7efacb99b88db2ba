// Applications save an answer in code that follows its last event. That code runs, and `finished` waits for it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { describe, test } from "node:test";
import { concat, defer, ignoreElements, of } from "../../../client/node_modules/rxjs/dist/cjs/index.js";
import { MAY_HANG } from "../until.mjs";
import { eventually, lineOf, project, publisher, Room } from "./room.mjs";

const { streamText } = await project.load("ai");
const { MockLanguageModelV3 } = await project.load("ai/test");
const { streamAgUi } = await project.load("@statuswire/client/ag-ui/server");
const { streamChat } = await project.load("@statuswire/client/server");

const text = { type: "TEXT_MESSAGE_CHUNK", messageId: "a", delta: "Hi" };
const finished = { type: "RUN_FINISHED", threadId: "t", runId: "r" };

/** A back end whose database is so slow that it replies only after the turn has ended. */
async function backEnd(t) {
  const room = await Room.create(t);
  const [saved, errors] = [[], []];
  const run = () => publisher.getRun(room.id, "r");
  const options = { runId: "r", timeoutMillis: 600_000, onError: (error) => void errors.push(error.message) };
  return {
    saved,
    errors,
    run,
    save: (what) => eventually(async () => (await run()).endedAt).then(() => saved.push(what)),
    agUi: (produce) => streamAgUi(publisher, { ...options, input: { threadId: room.id, runId: "r", messages: [] } }, produce),
    chat: (produce) => streamChat(publisher, { ...options, chatId: room.id, messages: [] }, produce),
    async stop() {
      await eventually(async () => (await run()).parts.chat?.includes("Hi"));
      await (await room.plain()).runs.cancel("r");
    },
  };
}

/** An AG-UI endpoint that, like a FastAPI generator, saves only while its client is connected. */
async function endpoint(t, save) {
  const server = createServer(async (_, response) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" }).write([text, finished].map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""));
    await save(() => (response.destroyed ? "disconnected" : "answer"));
    response.end();
  }).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}/`;
}

describe("saving an answer", { concurrency: 4 }, () => {
  for (const [last, state] of [[finished, "completed"], [{ type: "RUN_ERROR", message: "down" }, "failed"]]) {
    const sources = {
      generator: async function* (save) {
        yield* [text, last, { type: "RAW", event: "late" }];
        await save("answer");
      },
      observable: (save) => concat(of(text, last), defer(async () => {}).pipe(ignoreElements()), defer(() => save("answer")).pipe(ignoreElements())),
    };
    for (const [name, source] of Object.entries(sources)) {
      test(`follows ${last.type} in an agent's ${name}`, MAY_HANG, async (t) => {
        const { agUi, save, saved, run } = await backEnd(t);
        await (await agUi(() => source(save))).finished;
        assert.deepEqual([saved, (await run()).state], [["answer"], state]);
      });
    }
  }

  test("follows RUN_FINISHED in a remote agent", MAY_HANG, async (t) => {
    const { agUi, run } = await backEnd(t);
    const saved = [];
    const url = await endpoint(t, (what) => eventually(async () => (await run()).endedAt).then(() => saved.push(what())));
    await (await agUi(({ signal }) => fetch(url, { signal }))).finished;
    assert.deepEqual([saved, (await run()).state], [["answer"], "completed"]);
  });

  test("may fail: the application learns of it, and the answer stays whole", MAY_HANG, async (t) => {
    const { agUi, errors, run } = await backEnd(t);
    await (await agUi(async function* () {
      yield* [text, finished];
      throw new Error("disk full");
    })).finished;
    assert.deepEqual([errors, (await run()).state], [["disk full"], "completed"]);
  });

  test("follows a Stop in the SDK's onFinish", MAY_HANG, async (t) => {
    const { chat, save, saved, stop, run, errors } = await backEnd(t);
    const doStream = async ({ abortSignal }) => ({ stream: new ReadableStream({
      start(controller) {
        for (const part of [{ type: "text-start", id: "0" }, { type: "text-delta", id: "0", delta: "Hi" }]) controller.enqueue(part);
        abortSignal.addEventListener("abort", () => controller.error(abortSignal.reason));
      },
    }) });
    const onFinish = ({ responseMessage, isAborted }) => save([lineOf(responseMessage), isAborted]);
    const turn = await chat(({ signal }) => streamText({ model: new MockLanguageModelV3({ doStream }), prompt: "Hello", abortSignal: signal }).toUIMessageStream({ onFinish }));
    await Promise.all([stop(), turn.finished]);
    assert.deepEqual([saved, errors, (await run()).state], [[["Hi", true]], [], "cancelled"]);
  });

  test("follows a Stop in a finally block, and the agent's next step does not", MAY_HANG, async (t) => {
    const { agUi, save, saved, stop, run } = await backEnd(t);
    const turn = await agUi(async function* ({ signal }) {
      try {
        yield text;
        await once(signal, "abort");
        yield text;
        saved.push("the next step");
      } finally {
        await save("half an answer");
      }
    });
    await Promise.all([stop(), turn.finished]);
    assert.deepEqual([saved, (await run()).state], [["half an answer"], "cancelled"]);
  });
});
