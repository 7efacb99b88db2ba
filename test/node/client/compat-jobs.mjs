// Run by test/compat: what the client in STATUSWIRE_CLIENT shows of a job that the current back end
// reports to the server in STATUSWIRE_BIN.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { createPublisher } from "../../../client/dist/server.js";
import { MAY_HANG, until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

const load = (file) => import(new URL(file, pathToFileURL(process.env.STATUSWIRE_CLIENT)));
const { connect } = await load("mod.js");
const { runsOf } = await load("runs.js");

test("a page follows a queued job and its step", MAY_HANG, async (t) => {
  const server = await Server.start(t);
  const publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
  const c = await server.newConversation("alice");
  const client = await connect({ servers: server.ws, token: await server.sign("alice", 3_600), WebSocket, timeoutMillis: MAY_HANG.timeout });
  t.after(() => client.close());
  const runs = runsOf(client, c);
  const [job, step, list] = [runs.follow("job"), runs.follow("step"), runs.watch()];
  const shows = (want) => until(() => list.current.runs.map(({ id, state }) => `${id} ${state}`).join() === want, want);
  const isLive = ({ current }, state) => current.state === "live" && current.run.state === state;

  await publisher.queueRun(c, { id: "job" });
  await publisher.queueRun(c, { id: "step", parent: "job" });
  await shows("step running,job running");
  await until(() => isLive(job, "running") && isLive(step, "running"), "both runs are followed");

  const first = await publisher.startRun(c, { id: "step", attempt: "next" });
  first.part("log").write("Rows.");
  await first.askWithoutWaiting("Go?", { id: "q", approvers: ["bob"] });
  await until(() => isLive(step, "waiting"), "the question");
  await assert.rejects(step.current.answer("q", "yes"), { errCode: 20316 });
  await first.withdraw("q");
  await until(() => isLive(step, "running") && step.current.run.questions.q.state === "closed", "the withdrawal");
  await first.pointOfNoReturn();
  await until(() => isLive(step, "running") && !step.current.run.cancelable, "the point of no return");
  await first.end();

  await job.current.cancel();
  assert.deepEqual(await Promise.all([job.closed, step.closed]), [undefined, undefined]);
  assert.deepEqual([job.current.run.state, job.current.run.cancelledBy, step.current.run.parts], ["cancelled", "alice", { log: "Rows." }]);
  await shows("step completed,job cancelled");
});

test("a page does not see an exception, and its run still ends", MAY_HANG, async (t) => {
  const server = await Server.start(t);
  const publisher = createPublisher({ url: server.http, token: await readFile(join(server.data, "keys", "service.token"), "utf8") });
  const c = await server.newConversation("alice");
  const client = await connect({ servers: server.ws, token: await server.sign("alice", 3_600), WebSocket, timeoutMillis: MAY_HANG.timeout });
  t.after(() => client.close());
  const error = new Error("SECRET");
  for (const queue of [{ retry: true }, undefined]) await assert.rejects(publisher.job(c, "job", () => Promise.reject(error), { queue }), error);
  await (await publisher.startRun(c, { id: "run" })).end({ error });
  await publisher.queueRun(c, { id: "queued" });
  await publisher.endRun(c, "queued", { error });

  const seen = await Promise.all(["job", "run", "queued"].map((id) => runsOf(client, c).get(id)));
  assert.deepEqual(seen.map((run) => `${run.state}: ${run.error}`), ["failed: The job failed.", "failed: An error occurred.", "failed: An error occurred."]);
  assert.doesNotMatch(JSON.stringify([seen, await Array.fromAsync(client.conversation(c).history())]), /SECRET/);
});
