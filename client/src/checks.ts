// What an application gives is looked at before anything is done with it: much of it
// comes from JSON, or from pages without types. What is wrong is a RequestError.

import { type ErrorKind, RequestError } from "./errors.ts";
import { fieldsOf, priorities } from "./status.ts";

export function bad(message: string, kind: ErrorKind = "bad_request"): never {
  throw new RequestError(kind, message);
}

/** Refuses a value that was given and is not right; says what would be. */
export function check(name: string, value: unknown, isRight: boolean, right: string): void {
  if (value !== undefined && !isRight) bad(`${name} is ${shown(value)}: expected ${right}`);
}

/** Refuses a string or a number, whose missing fields would select the defaults. */
export function checkObject(name: string, value: unknown, example: string): void {
  check(name, value, typeof value === "object", `an object, such as ${example}`);
}

/** A value as a person would write it, however long. */
export function shown(value: unknown): string {
  let text: string | undefined;
  try {
    text = typeof value === "number" ? String(value) : JSON.stringify(value);
  } catch {
    // It goes round in circles, or is a bigint.
  }
  return (text ?? typeof value).slice(0, 100);
}

/** Whether it may be the place of a status in the stream, or of what is before the first. */
export const isSequence = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

export function checkCallbacks(callbacks: Readonly<Record<string, unknown>>): void {
  for (const [name, callback] of Object.entries(callbacks)) check(name, callback, typeof callback === "function" || (callback === null && name !== "onStatus"), "a function");
}

export function checkSignal(signal: AbortSignal | undefined): void {
  check("signal", signal ?? undefined, typeof signal?.aborted === "boolean", "an AbortSignal");
}

export function checkPriority(minPriority: string | undefined): void {
  check("minPriority", minPriority, priorities.includes(minPriority ?? ""), `one of ${priorities.join(", ")}`);
}

/** Returns the names without duplicates, or undefined for all categories, which an empty list means too. */
export function checkCategories(names: readonly string[] | undefined): readonly string[] | undefined {
  check("categories", names ?? undefined, Array.isArray(names), "an array of names");
  for (const name of names ?? []) {
    const isOne = typeof name === "string" && /^[a-z][a-z0-9_]{0,31}$/.test(name);
    if (!isOne) bad(`${shown(name)} is not a valid category: use 1 to 32 of a-z, 0-9 and _, starting with a letter`, "bad_category");
  }
  return names?.length ? [...new Set(names)] : undefined;
}

/** The `place` of a subscription, as it was or as JSON has kept it. */
export function checkPlace(name: string, place: unknown): void {
  const { epoch, after, seen } = fieldsOf(place);
  const isEpoch = epoch === undefined || typeof epoch === "string";
  const isSeen = typeof seen === "object" && seen !== null && Object.values(seen).every(isSequence);
  check(name, place, isEpoch && isSequence(after) && isSeen, "the `place` of a subscription");
}
