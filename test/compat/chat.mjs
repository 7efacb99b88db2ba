// node chat.mjs CLIENT_SOURCE_DIR ADDRESS SERVICE_TOKEN USER_TOKEN ROUNDS
//
// Opens a shared chat in which alice has asked for ROUNDS refunds. Checks its transcript, approves
// the last refund, and asks for another one. Run by data_chat_test.go.
import assert from "node:assert/strict";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { AbstractChat } from "../../client/node_modules/ai/dist/index.mjs";
import { WebSocket } from "../node/node_modules/ws/wrapper.mjs";
import { MAY_HANG, until } from "../node/until.mjs";

const [dir, address, serviceToken, token, count] = process.argv.slice(2);
const rounds = Number(count);
const [{ connect }, { shareChat }, { createPublisher, streamChat }] = await Promise.all(
  ["mod.ts", "ai/shared.ts", "server.ts"].map((file) => import(pathToFileURL(join(dir, file)))),
);

const publisher = createPublisher({ url: `http://${address}`, token: serviceToken });
const answers = [];

function* answerTo(message) {
  yield { type: "start" };
  if (message.role === "user") {
    yield { type: "tool-input-available", toolCallId: `call-${rounds}`, toolName: "refund", input: {} };
    yield { type: "tool-approval-request", toolCallId: `call-${rounds}`, approvalId: `approval-${rounds}` };
  } else {
    yield { type: "tool-output-available", toolCallId: `call-${rounds - 1}`, output: "refunded" };
  }
  yield { type: "finish" };
}

async function send({ chatId, runId, messages, after }) {
  const options = { chatId, runId, messages, after, controllers: ["alice"], timeoutMillis: MAY_HANG.timeout };
  answers.push((await streamChat(publisher, options, () => ReadableStream.from(answerTo(messages.at(-1))))).finished);
}

const client = await connect({ servers: `ws://${address}`, token, WebSocket, timeoutMillis: MAY_HANG.timeout });
const state = {
  status: "ready",
  messages: [],
  pushMessage: (message) => (state.messages = [...state.messages, structuredClone(message)]),
  replaceMessage: (index, message) => (state.messages = state.messages.with(index, structuredClone(message))),
  snapshot: structuredClone,
};
const shared = shareChat(AbstractChat, { client, id: "chat", send, state });

/** Waits until the chat is idle, with so many refunds asked for and paid. */
async function shows(asked, paid) {
  const want = Array.from({ length: asked }, (_, n) => [`Refund ${n}`, n < paid ? "refunded" : "approval-requested"]).flat();
  const lines = () => state.messages.flatMap(({ parts }) => parts.map((part) => part.text ?? part.output ?? part.state));
  await until(() => state.error || (!shared.current.isLoading && state.status === "ready" && isDeepStrictEqual(lines(), want)), `the transcript ${want}`).finally(() => {
    assert.ifError(state.error);
    assert.deepEqual(lines(), want);
  });
}

await shows(rounds, rounds - 1);
if (rounds > 0) {
  await shared.chat.addToolApprovalResponse({ id: `approval-${rounds - 1}`, approved: true });
  await shows(rounds, rounds);
}
await shared.chat.sendMessage({ text: `Refund ${rounds}` });
await shows(rounds + 1, rounds);
await Promise.all(answers);
shared.close();
await client.close();
