// A job with steps and typed results, and the adapter for BullMQ.
import assert from "node:assert/strict";
import { endDroppedRuns } from "@statuswire/client/bullmq";
import {
  createPublisher,
  type FailedAttempt,
  type Job,
  type JobOptions,
  type JobOutcome,
  type ResultCodec,
  type StreamOptions,
  type Successors,
} from "@statuswire/client/server";

const service = createPublisher({ url: process.env.STATUSWIRE_URL!, token: process.env.STATUSWIRE_TOKEN! });
const outcomes: JobOutcome[] = [];
const successors: Successors = { wasPostponed: false, drop: () => new Error("dropped") };
const options: JobOptions = {
  queue: { retry: () => ({ afterMillis: 60_000 }), postpone: () => new Error("later"), successors },
  onOutcome: (outcome) => outcomes.push(outcome),
};
const query: ResultCodec<URLSearchParams> = { encode: String, decode: (stored) => new URLSearchParams(stored) };
const chunks: StreamOptions<{ delta?: string }> = { part: "answer", text: (chunk) => chunk.delta };
const invoice = { due: new Date(0), cents: 150n, tags: new Set(["paid"]) };
const calls: string[] = [];

async function work(job: Job): Promise<typeof invoice> {
  const loaded = await job.step("load", () => {
    calls.push("load");
    return invoice;
  });
  assert.deepEqual(loaded, invoice);
  assert.equal((await job.step("encoded", () => new URLSearchParams("a=b"), query)).get("a"), "b");
  if (job.attempt === 1) throw new Error("busy");
  assert.equal(await job.stream([{ delta: "Se" }, {}, { delta: "nt." }], chunks), "Sent.");
  await job.flush();
  return loaded;
}

// The steps of a retry, and a duplicate delivery, return their results with their types.
await assert.rejects(service.job("c1", "invoice", work, options), { message: "busy" });
assert.deepEqual(await service.job("c1", "invoice", work, options), invoice);
assert.deepEqual(await service.job("c1", "invoice", work, options), invoice);
const stored = await service.getRun("c1", "invoice");
const failed: readonly FailedAttempt[] = stored.failedAttempts ?? [];
assert.deepEqual([stored.state, stored.parts], ["completed", { answer: "Sent." }]);
assert.deepEqual(failed.map(({ number, state }) => [number, state]), [[1, "failed"]]);
assert.deepEqual([calls, outcomes], [["load"], ["completed", "skipped"]]);

// BullMQ has given up a job that no worker began.
await service.queueRun("c1", { id: "dropped" }, { signal: AbortSignal.timeout(60_000) });
const onFailed = endDroppedRuns(service, (job: { id: string; finishedOn: number }) => ({ conversation: "c1", id: job.id }));
await onFailed({ id: "dropped", finishedOn: Date.now() });
assert.equal((await service.getRun("c1", "dropped")).state, "failed");
console.log("ok");
