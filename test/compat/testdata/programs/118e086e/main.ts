// This program was written against 118e086e. It uses what that release added, both on the values that
// the library returns and through the names of their types.
import assert from "node:assert/strict";
import { bullmq } from "@statuswire/client/bullmq";
import { createPublisher, type Job, type JobOptions, type JobQueue } from "@statuswire/client/server";

const service = createPublisher({ url: process.env.STATUSWIRE_URL!, token: process.env.STATUSWIRE_TOKEN! });
const delivery = { attemptsMade: 0, opts: { attempts: 3 }, moveToDelayed: () => Promise.resolve() };
const ownQueue: JobQueue = { retry: () => ({ afterMillis: 60_000 }), postpone: () => new Error("later") };
const options: JobOptions = { title: "Import", queue: ownQueue };
const calls: string[] = [];

async function work(job: Job): Promise<number> {
  const rows = await job.step("count", () => {
    calls.push("count");
    return 7;
  });
  if (job.attempt === 1) throw new Error("busy");
  job.progress("Rows", 1, rows);
  job.part("answer").write("Checked.");
  assert.equal((await job.askAndRelease("Import?")).value, "yes");
  await job.commit(() => calls.push("commit"));
  return rows;
}

// A job goes through a failure, an approval, a commit and a duplicate delivery.
await assert.rejects(service.job("c1", "import", work, { queue: bullmq(delivery) }), { message: "busy" });
assert.equal((await service.getRun("c1", "import")).queued, true);
assert.equal(await service.job("c1", "import", work, options), undefined);
const [question] = Object.keys((await service.getRun("c1", "import")).questions ?? {});
await service.answerRun("c1", "import", { question: question!, value: "yes", user: "alice" });
assert.equal(await service.job("c1", "import", work, options), 7);
assert.equal(await service.job("c1", "import", work, options), 7);
const { state, retries, parts } = await service.getRun("c1", "import");
assert.deepEqual([state, retries, parts], ["completed", 1, { answer: "Checked." }]);

await service.job("c1", "export", async (job) => {
  await service.cancelRun("c1", job.id, { user: "alice" });
  await job.commit(() => calls.push("commit after a cancel"));
});
assert.equal((await service.getRun("c1", "export")).state, "cancelled");
assert.deepEqual(calls, ["count", "commit"]);
console.log("ok");
