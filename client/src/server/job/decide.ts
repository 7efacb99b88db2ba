// How a job's work ended decides what the server is told, and what the call does. Pure.

import { hasCode } from "../../runs/codes.ts";
import { fieldsOf } from "../../status.ts";
import type { Reply } from "../api.ts";
import { textOf } from "../failure.ts";
import { isAbort } from "../outcome.ts";
import type { Dismissal } from "./attempt.ts";
import type { JobOutcome, Retry } from "./types.ts";
import { isUnrestorable } from "./unrestorable.ts";

export type Exit =
  { readonly kind: "returned"; readonly result: unknown } | { readonly kind: "threw"; readonly error: unknown };

/** A signal that the job has raised in its work. It counts even if the work catches it. */
export interface Unwinding {
  readonly kind: "waiting" | "cancelled";
  readonly error: unknown;
}

/**
 * What the call does. After `interrupted`, only a postponement brings the job back.
 * After `unknown`, the work may have finished, so nothing may bring it back.
 */
export type Verdict =
  | Exit
  | Unwinding
  | { readonly kind: "stored"; readonly run: Reply }
  | { readonly kind: "held" | "replaced" | "interrupted" | "unknown"; readonly error: unknown };

export interface Facts {
  readonly exit: Exit;
  readonly unwinding: Unwinding | undefined;
  readonly cancel: Error | undefined;
  /** The work had read a signal that aborted before it returned. An SDK may have stopped quietly. */
  readonly mayBeCutShort: boolean;
  /** The error of a step whose outcome is unknown for that reason. */
  readonly unknownStep: Error | undefined;
  /** What the queue says about the error. Undefined without a queue. */
  readonly retry: Retry | undefined;
  readonly canPostpone: boolean;
  readonly isShutdown: boolean;
  /** It is a step whose job was dismissed. */
  readonly isOrphan: boolean;
  /** The fields that report an error of the work. `error` is never empty, or a release would be a postponement. */
  readonly errorFields: (error: unknown, defaultForUsers?: string) => object;
}

/** How an attempt ends: the request that tells the server, and what the call does. */
export interface Conclusion {
  readonly route: "end" | "release";
  readonly body: Readonly<Record<string, unknown>>;
  readonly verdict: Verdict;
  /** The queue or a framework needs this verdict, whatever the server replies. */
  readonly isBinding?: boolean;
}

/** The longest `retry_in` that the server accepts. */
const maxRetryMillis = 30 * 86_400_000;

const unknownOutcome =
  "the work returned after its signal had aborted, so nobody knows whether it finished, and it is not retried: " +
  "do its last action inside job.commit, or call job.signal.throwIfAborted() before it returns";
const unknownForUsers = "The job was interrupted, and may or may not have finished.";

export function decide(facts: Facts): Conclusion {
  const { exit, unwinding, cancel, retry } = facts;
  if (facts.unknownStep) return unknown(facts, facts.unknownStep);
  if (isPause(exit)) return { route: "release", body: { resume: true }, verdict: exit, isBinding: true };
  if (fieldsOf(retry).postponed === true) {
    return { route: "release", body: { retry_in: retryInOf(retry) }, verdict: exit, isBinding: true };
  }
  if (unwinding?.kind === "waiting") return { route: "release", body: {}, verdict: unwinding };
  if (unwinding) return cancelled(facts, unwinding.error as Error);
  if (exit.kind === "returned") {
    if (facts.mayBeCutShort) return unknown(facts, new Error(unknownOutcome));
    return { route: "end", body: { state: "completed", result: exit.result }, verdict: exit };
  }
  if (facts.isShutdown && retry !== false) {
    return {
      route: "release",
      body: { keep_timeout: retry === undefined || undefined },
      verdict: exit,
      isBinding: true,
    };
  }
  if (cancel) return cancelled(facts, cancel);
  if (facts.isShutdown && facts.canPostpone) {
    return { route: "release", body: {}, verdict: { kind: "interrupted", error: exit.error } };
  }
  if (facts.isOrphan) return { route: "release", body: {}, verdict: exit };
  const failure = facts.errorFields(exit.error);
  return retry
    ? { route: "release", body: { ...failure, retry_in: retryInOf(retry) }, verdict: exit }
    : { route: "end", body: { state: "failed", ...failure }, verdict: exit };
}

/** The verdict after the report, which may have shown a cancel or another worker. */
export function revise(
  { verdict, isBinding }: Conclusion,
  {
    dismissal,
    cancel,
    run,
  }: { dismissal: Dismissal | undefined; cancel: Error | undefined; run: Record<string, unknown> },
): Verdict {
  if (isBinding || (verdict.kind === "returned" && dismissal?.kind === "completed")) return verdict;
  if (dismissal && dismissal.kind !== "unreported") return verdictOf(dismissal, run);
  // Work past its point of no return has needed the deleted run, as for a question.
  if (dismissal && verdict.kind === "threw" && hasCode(verdict.error, "run_deleted")) {
    return { kind: "cancelled", error: verdict.error };
  }
  if (cancel && verdict.kind !== "returned" && verdict.kind !== "unknown") return { kind: "cancelled", error: cancel };
  // A step was cancelled after the job's point of no return.
  return verdict.kind === "cancelled" && run.state === "failed" ? { kind: "threw", error: verdict.error } : verdict;
}

export function verdictOf({ kind, error }: Dismissal, run: Reply): Verdict {
  if (kind === "completed") return { kind: "stored", run };
  return { kind: kind === "failed" || kind === "unreported" ? "threw" : kind, error };
}

/** Undefined after an error of the work or a postponement. */
export function outcomeOf(verdict: Verdict): JobOutcome | undefined {
  if (verdict.kind === "returned") return isPause(verdict) ? "waiting" : "completed";
  if (verdict.kind === "stored") return "skipped";
  if (verdict.kind === "unknown") return "failed";
  return verdict.kind === "cancelled" || verdict.kind === "waiting" ? verdict.kind : undefined;
}

/** Whether the caller's signal has aborted for a shutdown. Its deadline would pass again in every delivery. */
export const isShutdown = (signal: AbortSignal | undefined): boolean =>
  signal?.aborted === true && fieldsOf(signal.reason).name !== "TimeoutError";

/** The job's own error may have stopped its step, and is kept too. */
function unknown({ exit, cancel, errorFields }: Facts, doubt: Error): Conclusion {
  const hasError = exit.kind === "threw" && exit.error !== doubt && !isAbort(exit.error, cancel);
  const error = hasError
    ? new Error(`${textOf(exit.error)}; in a step, ${doubt.message}`, { cause: exit.error })
    : doubt;
  // Without this result, the server would call the run cancelled after a cancel.
  const body = { state: "failed", result: { outcome_unknown: true }, ...errorFields(error, unknownForUsers) };
  return { route: "end", body, verdict: { kind: "unknown", error } };
}

function cancelled({ exit, errorFields }: Facts, cancel: Error): Conclusion {
  const hasError = exit.kind === "threw" && !isAbort(exit.error, cancel) && fieldsOf(exit.error).cause !== cancel;
  return {
    route: "end",
    body: { state: "cancelled", ...(hasError && errorFields(exit.error)) },
    verdict: { kind: "cancelled", error: cancel },
  };
}

/** LangGraph's `interrupt()` throws inside a node, and shows in the result of the graph. */
function isPause(exit: Exit): boolean {
  if (exit.kind === "threw") return ["GraphInterrupt", "NodeInterrupt"].includes(fieldsOf(exit.error).name as string);
  return !isUnrestorable(exit.result) && Array.isArray(fieldsOf(exit.result)["__interrupt__"]);
}

function retryInOf(retry: Retry | undefined): string | undefined {
  const millis = Number(fieldsOf(retry).afterMillis);
  return millis > 0 ? `${Math.min(Math.ceil(millis), maxRetryMillis)}ms` : undefined;
}
