// The rules of jobs for the server in memory. They repeat internal/runs/state/job.go. Pure.

import type { RunState } from "../runs/run.ts";
import { inheritedCancel, isReachedBy, leftAfterCancel } from "./cancel.ts";
import {
  acceptsLateReport,
  type Change,
  checkOpen,
  ended,
  type Facts,
  isRestartable,
  isUntouched,
  refuse,
  type RunRecord,
  type RunRequest,
} from "./record.ts";
import { isVacant, restart, skip, startAgain } from "./starts.ts";

/** With the number of an attempt, the start comes from a worker that wants to go on. */
export function startJob(record: RunRecord, request: RunRequest, facts: Facts): Change {
  const { id, attempt, worker, cancel, resumed } = record;
  if (request.worker === worker) {
    if (acceptsLateReport(record) && !cancel?.cameAfterEnd) {
      return restart(record, { op: "start", run: id, job: true, attempt, worker, resume: resumed }, "all", facts);
    }
    if (!record.outcome || !isRestartable(record)) return { record };
  }
  if (hasLiveWorker(record, facts)) refuse(20319, `another worker holds run ${JSON.stringify(id)}`);
  if (cancel && record.state === "timed_out" && !cancel.cameAfterEnd) return leftAfterCancel(record, facts);
  if (!isRestartable(record)) return skip(record, request, facts);
  if (isReachedBy(record, facts)) return inheritedCancel(record, facts);
  if (request.worker === worker) checkOpen(record);
  if (request.attempt !== "next") {
    refuse(20311, `this worker does not hold attempt ${request.attempt} of run ${JSON.stringify(id)}`);
  }
  return nextAttempt(record, request, facts);
}

/** No time passes here, so a worker is alive until the test ends its run as `timed_out`. */
const hasLiveWorker = (record: RunRecord, facts: Facts): boolean =>
  !record.outcome &&
  !record.queued &&
  (record.usesAttempts === true || record.settings.queue_timeout !== undefined || !isUntouched(record, facts));

function nextAttempt(record: RunRecord, request: RunRequest, facts: Facts): Change {
  if (isVacant(record) && record.vacancy === "new") return startAgain(record, request, facts);
  const hasFailed =
    (record.usesAttempts === true && record.vacancy === undefined) ||
    (record.outcome ?? record.release)?.error !== undefined;
  const resume = request.resume || record.release?.resume;
  const next = {
    ...record,
    attempt: record.attempt + 1,
    retries: hasFailed ? (record.retries ?? 0) + 1 : record.retries,
  };
  return restart(next, { ...request, resume }, hasFailed && !resume ? "questions" : "all", facts);
}

/** The state in which a job ends. Its worker may not know of a recent cancel. */
export function jobEndState({ noReturnAttempt, cancel }: RunRecord, requested: RunState): RunState {
  if (requested === "completed" || requested === "timed_out") return requested;
  if (noReturnAttempt !== undefined) return "failed";
  return cancel && !cancel.cameAfterEnd ? "cancelled" : requested;
}

/** The end of a step that waits for an attempt of its parent, once none is expected. */
export function endWithParent(record: RunRecord, { parent, now }: Facts): Change | undefined {
  const isLeft =
    record.release?.withParent && record.queued && (parent?.state === "completed" || parent?.state === "failed");
  return isLeft
    ? ended(record, "failed", now, record.release?.error ?? "the job ended before this step had finished")
    : undefined;
}
