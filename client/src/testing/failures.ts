// The failed attempts of a run in the server in memory. This repeats internal/runs/state/failures.go. Pure.

import { type FailedAttempt, shownAttempt } from "../runs/run.ts";
import type { RunRecord } from "./record.ts";

const maxFailedAttempts = 5;

type Failures = readonly FailedAttempt[] | undefined;

/** Adds the failure that a start has cleared, if the change is such a start. */
export function failuresAfter(known: Failures, before: RunRecord, after: RunRecord): Failures {
  const error = (before.outcome ?? before.release)?.error;
  const clearsError = error !== undefined && !after.outcome && !after.release;
  const lostWorker = before.state === "timed_out" && before.vacancy === undefined;
  const hasFailed = before.state === "failed" || lostWorker;
  const retriesFailure = hasFailed && after.attempt > before.attempt;
  if (!clearsError && !retriesFailure) return known;
  const at = before.outcome?.ended_at ?? new Date();
  const state = lostWorker ? "timed_out" : "failed";
  const failure: FailedAttempt = { number: shownAttempt(before), state, error, at };
  return [...(known ?? []), failure].slice(-maxFailedAttempts);
}
