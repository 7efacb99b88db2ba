// This program was written against 5a9b1c9. It uses what that release added, both on the values that
// the library returns and through the names of their types.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AskOptions, createPublisher, type Publisher, type QueueOptions, type RunOptions, type StepCounts, type WorkerRun } from "@statuswire/client/server";

const service = createPublisher({ url: process.env.STATUSWIRE_URL!, token: process.env.STATUSWIRE_TOKEN! });
const queued: QueueOptions = { id: "import", title: "Import", controllers: ["alice"], queueTimeout: "1h" };
const next: RunOptions = { attempt: "next", resume: true, ifExists: true };
const approval: AskOptions = { id: "q", approvers: ["bob"] };
const commit = (run: Pick<WorkerRun, "pointOfNoReturn">): Promise<void> => run.pointOfNoReturn();

async function enqueue(publisher: Publisher): Promise<void> {
  await publisher.putConversation("c1", { owner: "alice", members: ["bob"] });
  assert.equal((await publisher.queueRun("c1", queued)).queued, true);
  await publisher.queueRun("c1", { id: "rows", parent: "import" });
  await assert.rejects(publisher.queueRun("c1", { parent: "rows" }), { code: "bad_parent" });
}
await enqueue({ ...service });

// A queued step goes through an approval and the point of no return.
const first = await service.startRun("c1", { ...next, id: "rows" });
await first.askWithoutWaiting("Notify?", { id: "withdrawn", needsWorker: true });
await first.withdraw("withdrawn");
await first.askWithoutWaiting("Import?", approval);
await first.release();
await assert.rejects(service.answerRun("c1", "rows", { question: "q", value: "yes", user: "alice" }), { code: "not_approver" });
await service.answerRun("c1", "rows", { question: "q", value: "yes", user: "bob" });

export const second = await service.startRun("c1", { ...next, id: "rows" });
assert.deepEqual([second.attempt, second.resumed, second.noReturnAttempt], [2, true, undefined]);
assert.equal((await second.ask("Import?", approval)).user, "bob");
await commit(second);
await assert.rejects(service.cancelRun("c1", "rows", { user: "alice" }), { code: "run_not_cancelable" });
assert.deepEqual([await second.end(), await service.endRun("c1", "import", { result: 7 })], ["completed", "completed"]);
const steps: StepCounts | undefined = (await service.getRun("c1", "import")).children;
assert.equal(steps?.completed, 1);
assert.deepEqual((await service.listRuns("c1", { parent: "import" })).runs.map(({ id }) => id), ["rows"]);
await service.deleteRun("c1", "import");
await assert.rejects(service.getRun("c1", "rows"), { code: "run_not_found" });

// A cancel stops a job in its queue, and another before its step commits.
await service.queueRun("c1", { id: "dropped" });
await service.cancelRun("c1", "dropped", { user: "alice" });
assert.equal((await service.startRun("c1", { ...next, id: "dropped" })).alreadyEnded, "cancelled");

const job = await service.startRun("c1", { id: "export", attempt: "next" });
const [stopped, finished] = [await job.step({ id: "upload" }), await job.step({ stopsByThrowing: true })];
await service.cancelRun("c1", "export", { user: "alice" });
await assert.rejects(commit(stopped), { name: "AbortError" });
if (!job.signal.aborted) await once(job.signal, "abort");
assert.deepEqual([await stopped.end({ error: new Error("rollback failed") }), await finished.end(), await job.end()], ["cancelled", "completed", "cancelled"]);
assert.equal((await service.getRun("c1", "upload")).error, "rollback failed");
console.log("ok");
