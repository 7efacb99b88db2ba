// What a worker reports at the end of a run, from what the application says and what it knows of a cancel. Pure.

import { checkObject } from "../checks.ts";
import { fieldsOf } from "../status.ts";
import { shortened } from "./text.ts";

export type EndState = "completed" | "failed" | "cancelled" | "timed_out";

export interface Outcome {
  /**
   * Default: `cancelled` after a user's cancel, `failed` with an `error`, and otherwise `completed`.
   * Pass `completed` for work that finished despite a cancel, or see the option `stopsByThrowing`.
   * If an attempt has passed the point of no return, the default is `failed` instead of `cancelled`.
   */
  readonly state?: Exclude<EndState, "timed_out">;
  /**
   * Users see it. Of an Error, only the message is sent. A cancelled run keeps it too, unless it is the abort itself.
   */
  readonly error?: unknown;
  readonly result?: unknown;
}

export interface Circumstances {
  /** The reason with which a user's cancel aborted the signal. */
  readonly cancel?: Error | undefined;
  readonly stopsByThrowing?: boolean | undefined;
  readonly noReturnAttempt?: unknown;
}

/** The server keeps no more. A much longer error would exceed the size of a request. */
const maxErrorBytes = 4_096;

export const isFinal = (state: unknown): state is EndState =>
  state === "completed" || state === "failed" || state === "cancelled" || state === "timed_out";

/** Whether an error only reports that the work was stopped. */
export const isAbort = (error: unknown, cancel: Error | undefined): boolean =>
  fieldsOf(error).name === "AbortError" || error === cancel?.message || error === String(cancel);

/** The fields of an `end` request. */
export function endRequestOf(
  outcome: Outcome,
  { cancel, stopsByThrowing, noReturnAttempt }: Circumstances = {},
): object {
  checkObject("the outcome", outcome, `{ state: "failed" }`);
  let { state } = outcome;
  const { error, result } = outcome;
  const hasError = error !== undefined && error !== null;
  const wasStopped = cancel !== undefined && (hasError || !stopsByThrowing);
  const otherError = isAbort(error, cancel) ? undefined : error;
  if (state === undefined && wasStopped && noReturnAttempt !== undefined) {
    const reason =
      `the run was cancelled, but attempt ${noReturnAttempt} had passed its point of no return ` +
      `and may have committed its work`;
    return { state: "failed", result, error: describe(otherError ?? reason) };
  }
  if (wasStopped) state ??= "cancelled";
  else state ??= hasError ? "failed" : "completed";
  return { state, result, error: describe(state === "cancelled" ? otherError : error) };
}

export const describe = (error: unknown): unknown =>
  shortened(error instanceof Error ? error.message : error, maxErrorBytes);
