// The rules of cancels and the point of no return for the server in memory. They repeat internal/runs/state/cancel.go.
// Pure.

import {
  announceSettings,
  type Change,
  checkOpen,
  ended,
  type Facts,
  isCancelable,
  isCancelableIn,
  isCancelled,
  isPastNoReturn,
  isRestartable,
  isUntouched,
  refuse,
  type RunRecord,
} from "./record.ts";

export function cancel(record: RunRecord, user: string, facts: Facts): Change {
  if (record.cancel?.user === user) return { record };
  if (!awaitsRetry(record, facts) && !(isRestartable(record) && facts.hasOpenSteps)) checkOpen(record);
  if (!isCancelableIn(record, facts.parent)) refuse(20303, `run ${JSON.stringify(record.id)} cannot be cancelled`);
  return record.cancel ? { record } : accept(record, facts, { user });
}

/** Whether a cancel of the parent has yet to be applied to this step. */
export const isReachedBy = (record: RunRecord, { parent }: Facts): boolean =>
  parent !== undefined && isCancelled(parent) && isCancelable(record) && !isCancelled(record);

export const inheritedCancel = (record: RunRecord, facts: Facts): Change =>
  accept(record, facts, { user: facts.parent?.cancel?.user, inherited: true });

/** The end of a cancelled run that nobody works on. */
export function endWithoutWorker(before: RunRecord, { now }: Facts): Change {
  const record = { ...before, endedWithoutWorker: !before.outcome };
  if (record.noReturnAttempt === undefined) return ended(record, "cancelled", now, record.release?.error);
  return ended(
    record,
    "failed",
    now,
    `the run was cancelled, but attempt ${record.noReturnAttempt} had passed its point of no return ` +
      `and may have committed its work`,
  );
}

/** The end of a run that was cancelled between two attempts, once none of its steps is open. */
export function endAfterSteps(record: RunRecord, { now, hasOpenSteps }: Facts): Change | undefined {
  const isDue =
    record.cancel?.cameAfterEnd &&
    record.state !== "cancelled" &&
    record.state !== "completed" &&
    record.noReturnAttempt === undefined &&
    !hasOpenSteps;
  return isDue ? ended(record, "cancelled", now, record.outcome?.error, record.outcome?.result) : undefined;
}

/**
 * No worker will end this run, which has timed out after a cancel. The cancel now counts as one between two attempts.
 */
export const leftAfterCancel = (record: RunRecord, facts: Facts): Change =>
  announceSettings(
    "updated",
    { ...record, cancel: { user: record.cancel?.user, neededNoWorker: false, cameAfterEnd: true } },
    facts,
  );

export function passNoReturn(record: RunRecord, facts: Facts): Change {
  if (isCancelled(record)) {
    refuse(
      20315,
      `run ${JSON.stringify(record.id)} was cancelled before its point of no return: do not commit the work`,
    );
  }
  checkOpen(record);
  return isPastNoReturn(record)
    ? { record }
    : announceSettings("updated", { ...record, noReturnAttempt: record.attempt }, facts);
}

/** Whether a worker may still come if the run has ended. */
const awaitsRetry = (record: RunRecord, facts: Facts): boolean =>
  isRestartable(record) &&
  (record.usesAttempts === true ||
    record.settings.queue_timeout !== undefined ||
    (record.state === "timed_out" && isUntouched(record, facts)));

/** Between two attempts, the cancel is also the end, unless the run has steps. */
function accept(
  before: RunRecord,
  { now, hasSteps }: Facts,
  by: { readonly user: string | undefined; readonly inherited?: true },
): Change {
  const needsWorker =
    !before.queued &&
    [...before.questions.values()].some((question) => question.state === "open" && question.needs_worker);
  const record = {
    ...before,
    cancel: {
      user: by.user,
      neededNoWorker: before.state === "waiting" && !needsWorker,
      cameAfterEnd: before.outcome !== undefined,
    },
  };
  if (!record.outcome || record.noReturnAttempt !== undefined || hasSteps) {
    return { record, event: ["cancel_requested", "Cancellation requested", by] };
  }
  return ended(record, "cancelled", now, record.outcome.error, record.outcome.result, by);
}
