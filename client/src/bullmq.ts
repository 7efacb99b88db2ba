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
  readonly delay?: number;
  readonly token?: string | undefined;
  readonly opts: {
    readonly attempts?: number;
    readonly backoff?: number | { readonly type: string; readonly delay?: number };
  };
  moveToDelayed(timestamp: number, token?: string): Promise<unknown>;
  extendLock?(token: string, duration: number): Promise<number>;
  getState?(): Promise<string>;
}

interface WorkerSettings {
  readonly lockDuration?: number;
  readonly maxStartedAttempts?: number;
  readonly settings?: {
    backoffStrategy?(attemptsMade: number, type: string, error: unknown, job: BullJob): number | Promise<number>;
  };
}

/** Returns the option `queue` of `publisher.job`. Pass the first two arguments of your processor. */
export function bullmq(job: BullJob, token: string | undefined = job?.token): JobQueue {
  if (typeof job?.moveToDelayed !== "function") bad("bullmq needs the job that BullMQ passed to the processor");
  return {
    successors: successorsOf(job),
    async retry(error) {
      const { name, message } = fieldsOf(error);
      if (name === "DelayedError") return { postponed: true, afterMillis: job.delay };
      if (name === "WaitingChildrenError" || name === "WaitingError" || message === "bullmq:rateLimitExceeded") {
        return { postponed: true };
      }
      return (await plannedRetry(job, error)) || isRedelivered(job, token);
    },
    async postpone(millis) {
      // If the move fails, the lock is lost or will expire, and BullMQ delivers the job again as stalled.
      await job.moveToDelayed(Date.now() + millis, token).catch(() => {});
      return Object.assign(new Error("bullmq:movedToDelayed"), { name: "DelayedError" });
    },
  };
}

/** In a flow, the parent starts when its children have completed. */
function successorsOf(job: BullJob): Successors | undefined {
  if (!hasParent(job)) return undefined;
  return {
    wasPostponed: (job.attemptsStarted ?? Infinity) > job.attemptsMade + 1,
    drop: () => Object.assign(new Error("the job was cancelled"), { name: "UnrecoverableError" }),
  };
}

const hasParent = (job: unknown): boolean => Boolean(fieldsOf(job).parentKey);

/** In a processor, the job's protected field `queue` is its worker. */
const workerOf = (job: BullJob): WorkerSettings => fieldsOf(fieldsOf(fieldsOf(job).queue).opts);

async function plannedRetry(job: BullJob, error: unknown): Promise<Retry> {
  const { maxStartedAttempts, settings } = workerOf(job);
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
  if (await job.extendLock(token, workerOf(job).lockDuration ?? 30_000)) return false;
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
      if (!hasCode(error, "run_not_found")) {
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
