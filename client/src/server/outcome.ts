// What a worker reports at the end of a run, from what the application says and what it knows of a cancel. Pure.

import { checkObject } from "../checks.ts";
import { fieldsOf } from "../status.ts";
import {
  errorFieldsOf,
  type Failure,
  hiddenError,
  isException,
  jsonWithoutExceptions,
  resultForUsers,
  textOf,
} from "./failure.ts";

export type EndState = "completed" | "failed" | "cancelled" | "timed_out";

export interface Outcome {
  /**
   * Default: `failed` with an `error`, and otherwise `completed`. After a user's cancel, it is `cancelled` if there is
   * an error or the work has learned of the cancel, and `failed` if the work has only passed `signal` on.
   * If an attempt has passed the point of no return, the default is `failed` instead of `cancelled`.
   */
  readonly state?: Exclude<EndState, "timed_out">;
  /**
   * Users see it, unless it is an Error: its message becomes `internalError`, and they see what the run's `onError`
   * returns. That text also replaces an Error inside it. A cancelled run keeps it too, unless it is the abort itself.
   * Pass a caught value as `internalError`, because it may be no Error.
   */
  readonly error?: unknown;
  /** What services and operators get in place of `error`. Users do not see it. */
  readonly internalError?: unknown;
  readonly result?: unknown;
}

/** With `unknown`, the work has read the signal, which may have cut it short. */
export type Awareness = "told" | "unknown" | "unaware";

const unknownOutcome =
  "the run was cancelled after its work had read run.signal, so nobody knows whether the work finished: " +
  "pass `state` to end, or await pointOfNoReturn before the work's last step";

export interface Circumstances {
  /** The reason with which a user's cancel aborted the signal. */
  readonly cancel?: Error | undefined;
  /** What the work knew of that cancel when it ended. */
  readonly awareness?: Awareness;
  readonly noReturnAttempt?: unknown;
}

export const isFinal = (state: unknown): state is EndState =>
  state === "completed" || state === "failed" || state === "cancelled" || state === "timed_out";

/** Whether an error only reports that the work was stopped. */
export const isAbort = (error: unknown, cancel: Error | undefined): boolean =>
  fieldsOf(error).name === "AbortError" || error === cancel?.message || error === String(cancel);

/** An error that the worker has set for users. They see all of it but the exceptions inside it. */
function deliberate(
  error: unknown,
  explain: (exception: unknown) => Failure,
): { readonly error: unknown; readonly internalError?: unknown } {
  const json = jsonWithoutExceptions(error, (exception) => explain(exception).error);
  if (json === undefined) return { error };
  return { error: JSON.parse(json), internalError: jsonWithoutExceptions(error, textOf) };
}

/** The fields of an `end` request. `explain` decides what users see of an exception. */
export function endRequestOf(
  outcome: Outcome,
  explain: (exception: unknown) => Failure,
  { cancel, awareness, noReturnAttempt }: Circumstances = {},
): object {
  checkObject("the outcome", outcome, `{ state: "failed" }`);
  let { state } = outcome;
  const result = resultForUsers(outcome.result);
  const error = outcome.error ?? (outcome.internalError == null ? undefined : hiddenError);
  const hasError = error !== undefined;
  const wasStopped = cancel !== undefined && (hasError || awareness === "told");
  const otherError = isAbort(outcome.error ?? outcome.internalError, cancel) ? undefined : error;
  const fieldsFor = (given: unknown): object => {
    if (given === undefined) return {};
    const failure = isException(given) ? explain(given) : deliberate(given, explain);
    const internal = outcome.internalError ?? failure.internalError;
    return errorFieldsOf(failure.error, isException(internal) ? textOf(internal) : internal);
  };
  if (state === undefined && wasStopped && noReturnAttempt !== undefined) {
    const reason =
      `the run was cancelled, but attempt ${noReturnAttempt} had passed its point of no return ` +
      `and may have committed its work`;
    return { state: "failed", result, ...fieldsFor(otherError ?? reason) };
  }
  if (state === undefined && !wasStopped && cancel !== undefined && awareness === "unknown") {
    return { state: "failed", result, ...fieldsFor(new Error(unknownOutcome)) };
  }
  if (wasStopped) state ??= "cancelled";
  else state ??= hasError ? "failed" : "completed";
  return { state, result, ...fieldsFor(state === "cancelled" ? otherError : error) };
}
