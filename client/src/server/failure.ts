// What users see of an exception. Services and operators get its whole text, as the run's internal error.

import { shown } from "../checks.ts";
import { fieldsOf } from "../status.ts";
import { shortened } from "./text.ts";
import { warn } from "./warn.ts";

/** Returns the text that users see of an error. Without one, they learn only that there was an error. */
export type OnError = (error: unknown) => string | undefined;

/** The server keeps no more. A much longer error would exceed the size of a request. */
const maxErrorBytes = 4_096;

export const hiddenError = "An error occurred.";
export const hiddenJobError = "The job failed.";

export const howToMark = "users do not see the text of this error: to show them one, return it from the option onError";

export interface Failure {
  /** Users see it. */
  readonly error: string;
  readonly internalError: unknown;
}

/** Also recognizes an error from another realm, such as a test runner's sandbox. */
export const isException = (error: unknown): boolean =>
  error instanceof Error || Object.prototype.toString.call(error) === "[object Error]";

/** The value as JSON, with a text in place of each Error inside it. Undefined if it has none, or no JSON form. */
export function jsonWithoutExceptions(value: unknown, textFor: (exception: unknown) => string): string | undefined {
  let hasException = false;
  function replace(this: Record<string, unknown>, key: string, converted: unknown): unknown {
    // An Error's own `toJSON` has already been applied to `converted`.
    const exception = [this[key], converted].find(isException);
    if (exception === undefined) return converted;
    hasException = true;
    return textFor(exception);
  }
  try {
    const json = JSON.stringify(value, replace);
    return hasException ? json : undefined;
  } catch {
    return undefined; // the request reports it
  }
}

/** A result as users get it. The fields of an Error inside it, as from `Promise.allSettled`, can quote a secret. */
export function resultForUsers(result: unknown): unknown {
  const json = jsonWithoutExceptions(result, () => hiddenError);
  return json === undefined ? result : JSON.parse(json);
}

/** Never throws, because the run must still end. */
export function failureOf(
  thrown: unknown,
  run: Parameters<typeof warn>[0],
  onError: OnError | undefined,
  hidden = hiddenError,
): Failure {
  let text: unknown;
  try {
    if (onError) text = onError(thrown);
    else warn(run, howToMark);
  } catch (error) {
    warn(run, "the option onError has thrown", error);
  }
  return { error: typeof text === "string" && text !== "" ? text : hidden, internalError: textOf(thrown) };
}

/** The fields of an `end` or a `release`. */
export const errorFieldsOf = (error: unknown, internalError: unknown): Record<string, unknown> => ({
  error: shortened(error, maxErrorBytes),
  internal_error: internalError === error ? undefined : shortened(internalError, maxErrorBytes),
});

export function textOf(thrown: unknown): string {
  const { message, name } = fieldsOf(thrown);
  return (
    [thrown, message, name].find((text): text is string => typeof text === "string" && text !== "") ?? shown(thrown)
  );
}
