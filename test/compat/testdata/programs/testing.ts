// A test that starts the real server.
import assert from "node:assert/strict";
import { type Job, signToken, type StreamOptions, type Successors } from "@statuswire/client/server";
import { type RunningServer, type ServerOptions, startServer } from "@statuswire/client/testing/node";

const chunk = (content: string | null, finish_reason: string | null = null) => ({
  object: "chat.completion.chunk",
  choices: [{ index: 0, delta: { content }, finish_reason }],
});
const whole = [chunk("Se"), chunk("nt."), chunk(null, "stop")];
const strict: StreamOptions<ReturnType<typeof chunk>> = { requireEnd: true };
const successors: Successors = { wasPostponed: false, drop: () => new Error("dropped"), postponeLook: () => new Error("look") };
const queue = { retry: () => ({ afterMillis: 60_000 }), postpone: () => new Error("later"), successors };

const options: ServerOptions = { binary: process.env.STATUSWIRE_BIN };
const server: RunningServer = await startServer(options);
try {
  const { publisher } = server;
  await publisher.putConversation("c1", { owner: "alice" });
  assert.equal(await publisher.job("c1", "whole", (job: Job) => job.stream(whole, strict), { queue }), "Sent.");
  await assert.rejects(publisher.job("c1", "cut", (job: Job) => job.stream(whole.slice(0, 1), strict)), { code: "stream_cut" });
  assert.equal((await server.waitForEnd("c1", "cut")).state, "failed");
  assert.deepEqual((await server.waitFor("c1", "whole", (run) => run.state === "completed")).parts, { answer: "Sent." });

  await publisher.queueRun("c1", { id: "unwanted", controllers: ["alice"] });
  await server.cancel("c1", "unwanted", { user: "alice" });
  assert.equal((await server.waitForEnd("c1", "unwanted")).state, "cancelled");

  const { servers, token } = await server.optionsFor("alice");
  assert.match(servers, /^ws:/);
  assert.equal(await historyStatus(server.url, "c1", token), 200);
} finally {
  await server.stop();
}

const secret = "a secret of at least thirty-two bytes";
const withoutDirectory = await startServer({ config: `token { secret: "${secret}" }\ndirectory { kind: token }` });
try {
  const token = await signToken({ secret, user: "alice", conversations: ["alice-*"] });
  assert.equal(await historyStatus(withoutDirectory.url, "alice-1", token), 200);
  assert.equal(await historyStatus(withoutDirectory.url, "bob-1", token), 404);
} finally {
  await withoutDirectory.stop();
}
console.log("ok");

async function historyStatus(url: string, conversation: string, token: string): Promise<number> {
  const response = await fetch(`${url}/v1/conversations/${conversation}/history`, { headers: { authorization: `Bearer ${token}` } });
  await response.text();
  return response.status;
}
