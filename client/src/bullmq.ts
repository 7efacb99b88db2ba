// The job call's adapter for BullMQ. It imports nothing from BullMQ, which recognizes its errors by name.

import { bad } from "./checks.ts";
import { hasCode } from "./runs/codes.ts";
import type { JobQueue, Retry, Successors } from "./server/job/types.ts";
import { awaitsAnswer } from "./server/job/waiting.ts";
import type { Publisher } from "./server/publisher.ts";
import { fieldsOf } from "./status.ts";

/** What the adapter uses of BullMQ's `Job`. The job of a sandboxed processor lacks the optional methods. */
interface BullJob {
  readonly attemptsMade: number;
  readonly attemptsStarted?: number;
  readonly timestamp?: number;
  readonly repeatJobKey?: string | undefined;
  readonly delay?: number;
  readonly token?: string | undefined;
  readonly opts: {
    readonly attempts?: number;
    readonly delay?: number;
    readonly repeat?: unknown;
    readonly backoff?: number | { readonly type: string; readonly delay?: number };
  };
  moveToDelayed(timestamp: number, token?: string): Promise<unknown>;
  extendLock?(token: string, duration: number): Promise<number>;
  getState?(): Promise<string>;
}

/** At most `max` jobs in `duration` milliseconds. */
interface RateLimit {
  readonly max?: unknown;
  readonly duration?: unknown;
}

/** In a processor, the job's protected field `queue` is its worker. */
interface BullWorker {
  readonly name?: string;
  readonly opts?: WorkerSettings;
  getBackend?(): { getQueueMetaFields(fields: string[]): Promise<unknown[]> };
}

interface WorkerSettings {
  readonly limiter?: RateLimit;
  readonly lockDuration?: number;
  readonly maxStartedAttempts?: number;
  readonly settings?: {
    backoffStrategy?(attemptsMade: number, type: string, error: unknown, job: BullJob): number | Promise<number>;
  };
}

/** A waiting job takes one in so many of the deliveries that a rate limit allows. */
const turnsPerLook = 30;
const maxLimitedLookMillis = 600_000;
const warnedWorkers = new WeakSet<BullWorker>();

/** Returns the option `queue` of `publisher.job`. Pass the first two arguments of your processor. */
export function bullmq(job: BullJob, token: string | undefined = job?.token): JobQueue {
  if (typeof job?.moveToDelayed !== "function") bad("bullmq needs the job that BullMQ passed to the processor");
  return {
    enqueuedAt: enqueuedAt(job),
    successors: successorsOf(job, token),
    async retry(error) {
      const { name, message } = fieldsOf(error);
      if (name === "DelayedError") return { postponed: true, afterMillis: job.delay };
      if (name === "WaitingChildrenError" || name === "WaitingError" || message === "bullmq:rateLimitExceeded") {
        return { postponed: true };
      }
      return (await plannedRetry(job, error)) || isRedelivered(job, token);
    },
    postpone: (millis) => postpone(job, token, millis),
    giveUp: ({ message }) => unrecoverable(message),
  };
}

const unrecoverable = (message: string): Error => Object.assign(new Error(message), { name: "UnrecoverableError" });

/** A scheduler adds each job when the one before it starts, so such a job counts from the time at which it is due. */
function enqueuedAt({ timestamp, repeatJobKey, opts }: BullJob): Date | undefined {
  if (!timestamp) return undefined;
  return new Date(repeatJobKey || opts.repeat ? timestamp + (opts.delay ?? 0) : timestamp);
}

async function postpone(job: BullJob, token: string | undefined, millis: number): Promise<Error> {
  // If the move fails, the lock is lost or will expire, and BullMQ delivers the job again as stalled.
  await job.moveToDelayed(Date.now() + millis, token).catch(() => {});
  return Object.assign(new Error("bullmq:movedToDelayed"), { name: "DelayedError" });
}

/** In a flow, the parent starts when its children have completed. */
function successorsOf(job: BullJob, token: string | undefined): Successors | undefined {
  if (!hasParent(job)) return undefined;
  return {
    wasPostponed: (job.attemptsStarted ?? Infinity) > job.attemptsMade + 1,
    drop: () => unrecoverable("the job was cancelled"),
    postponeLook: async (millis) => postpone(job, token, await limitedLookMillis(workerOf(job), millis)),
  };
}

/** A rate limit counts each look as a job, so frequent looks would leave nothing for the other jobs. */
async function limitedLookMillis(worker: BullWorker, millis: number): Promise<number> {
  const millisPerJob = Math.max(millisPerJobOf(worker.opts?.limiter), millisPerJobOf(await globalLimitOf(worker)));
  if (millisPerJob > 0 && !warnedWorkers.has(worker)) {
    warnedWorkers.add(worker);
    console.warn(
      `statuswire: a job waits for an answer in the queue ${worker.name}, and uses up some of its rate limit: ` +
        "ask in a queue without one",
    );
  }
  return Math.max(millis, Math.min(Math.ceil(millisPerJob * turnsPerLook), maxLimitedLookMillis));
}

const millisPerJobOf = (limit: RateLimit | undefined): number => Number(limit?.duration) / Number(limit?.max) || 0;

/** The limit of `queue.setGlobalRateLimit`. Workers before BullMQ 6 have no method that reads it. */
async function globalLimitOf(worker: BullWorker): Promise<RateLimit | undefined> {
  try {
    const [max, duration] = (await worker.getBackend?.().getQueueMetaFields(["max", "duration"])) ?? [];
    return { max, duration };
  } catch {
    return undefined; // the job must still be postponed
  }
}

const hasParent = (job: unknown): boolean => Boolean(fieldsOf(job).parentKey);

const workerOf = (job: BullJob): BullWorker => fieldsOf(fieldsOf(job).queue);

async function plannedRetry(job: BullJob, error: unknown): Promise<Retry> {
  const { maxStartedAttempts, settings } = workerOf(job).opts ?? {};
  const { attempts = 1, backoff = 0 } = job.opts;
  const made = job.attemptsMade + 1;
  if (made >= attempts || fieldsOf(error).name === "UnrecoverableError" || fieldsOf(job).discarded === true) {
    return false;
  }
  if (maxStartedAttempts && (job.attemptsStarted ?? 0) >= maxStartedAttempts) return false;
  const { type, delay = 0 } = typeof backoff === "number" ? { type: "fixed", delay: backoff } : backoff;
  if (type === "fixed") return { afterMillis: delay };
  if (type === "exponential") return { afterMillis: delay * 2 ** (made - 1) };
  const afterMillis = await settings?.backoffStrategy?.(made, type, error, job);
  return afterMillis !== -1 && { afterMillis };
}

/** BullMQ ignores the error of a worker that has lost its lock, even on the last try. */
async function isRedelivered(job: BullJob, token: string | undefined): Promise<boolean> {
  if (token === undefined || !job.extendLock || !job.getState) return false;
  if (await job.extendLock(token, workerOf(job).opts?.lockDuration ?? 30_000)) return false;
  return !["completed", "failed", "unknown"].includes(await job.getState());
}

interface RunAddress {
  readonly conversation: string | number;
  readonly id: string | number;
}

/**
 * Returns a listener for a worker's event `failed`. It fails the queued run of a job that BullMQ has given up outside
 * the job call, as for `failParentOnFailure`. `runOf` returns a job's run, or undefined if it has none.
 * It never rejects.
 */
export function endDroppedRuns<J>(
  publisher: Publisher,
  runOf: (job: J) => RunAddress | undefined,
): (job: J | undefined) => Promise<void> {
  if (typeof runOf !== "function") bad("endDroppedRuns needs a function that returns a job's conversation and id");
  return async (job) => {
    if (!job || !fieldsOf(job).finishedOn) return; // a retry follows
    try {
      const address = runOf(job);
      if (address) await endDroppedRun(publisher, address, job);
    } catch (error) {
      if (!hasCode(error, "run_not_found") && !hasCode(error, "run_deleted")) {
        console.warn("statuswire: cannot end the run of a job that BullMQ has dropped:", error);
      }
    }
  };
}

async function endDroppedRun(publisher: Publisher, { conversation, id }: RunAddress, job: unknown): Promise<void> {
  const run = await publisher.getRun(conversation, id, { parts: false });
  const awaitsWebhook = awaitsAnswer(run) && !hasParent(job);
  if (!run.queued || awaitsWebhook) return;
  await publisher.endRun(conversation, id, {
    error: "The queue has dropped the job, because it or a job before it did not finish.",
    attempt: run.attempt,
  });
}
