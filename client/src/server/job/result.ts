// What is stored of the work's result, and what a later attempt gets for it. It sends nothing.

import { bad } from "../../checks.ts";
import { fieldsOf } from "../../status.ts";
import type { Reply } from "../api.ts";
import { resultForUsers } from "../failure.ts";
import { utf8 } from "../hmac.ts";
import { fromTyped, isPlain, toTyped } from "./typed.ts";
import type { ResultCodec } from "./types.ts";

const maxResultBytes = 32_768;
const maxTypedBytes = 4 * maxResultBytes;

export const omitted = { result_omitted: true };
export const isOmitted = (result: unknown): boolean => fieldsOf(result).result_omitted === true;

export const notStored =
  "the result is not stored, so a later attempt cannot get it " +
  "(a step's options encode and decode can store a reference)";
export const notRestored = "a later attempt gets the result as JSON (a step's option decode can convert that)";

/** The run whose result it is. */
export interface ResultOwner extends Pick<ResultCodec<unknown>, "decode"> {
  /** Its job goes on computing with the result. */
  readonly isStep: boolean;
  warn(message: string, error: unknown): void;
}

/** Returns the fields of the end. They are copies, because the caller may change the value while the report waits. */
export function storedFormOf(value: unknown, { isStep, decode, warn }: ResultOwner): Reply {
  if (value === undefined) return {};
  const json = tried(() => jsonFormOf(value));
  const typed = decode ? {} : tried(() => typedFormOf(value));
  if ("error" in json && typed.value === undefined) warn(notStored, json.error);
  else if ("error" in json && !isStep) warn("pages do not get the result", json.error);
  else if ("error" in typed && isStep) warn(notRestored, typed.error);
  return { result: "error" in json ? omitted : json.value, typed_result: typed.value };
}

/** Returns the result of a completed run. Throws if a step's was not stored. */
export function restoredResultOf(run: Reply, { isStep, decode, warn }: ResultOwner): unknown {
  const typed = fieldsOf(run.typed_result);
  if (!decode && "javascript" in typed) {
    const restored = tried(() => fromTyped(typed.javascript));
    if ("value" in restored) return restored.value;
    warn("its result is returned as JSON", restored.error);
  }
  if (isStep && isOmitted(run.result)) {
    bad(
      `step ${JSON.stringify(run.id)} is completed, but its result was not stored: ` +
        `return at most 32 KiB of JSON from a step`,
    );
  }
  return decode ? decode(run.result ?? null) : run.result;
}

function jsonFormOf(value: unknown): unknown {
  const copy = copyOf(value, maxResultBytes);
  const forUsers = resultForUsers(value);
  return forUsers === value ? copy : copyOf(forUsers, maxResultBytes);
}

/** Undefined if the JSON is enough. The server does not store a result of null. */
function typedFormOf(value: unknown): unknown {
  if (value !== null && !isOmitted(value) && isPlain(value)) return undefined;
  return copyOf({ javascript: toTyped(value, maxTypedBytes) }, maxTypedBytes);
}

function copyOf(value: unknown, maxBytes: number): unknown {
  const json = JSON.stringify(value, (_name, field: unknown) => {
    if (field instanceof Map || field instanceof Set) bad("JSON would lose the entries of a Map or Set");
    return field;
  });
  if (utf8(json).length > maxBytes) bad(`it exceeds ${maxBytes} bytes of JSON`);
  return JSON.parse(json);
}

function tried(compute: () => unknown): { readonly value?: unknown; readonly error?: unknown } {
  try {
    return { value: compute() };
  } catch (error) {
    return { error };
  }
}
