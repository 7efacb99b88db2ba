// What is stored of the work's result, and what a later attempt gets for it. It sends nothing.

import { bad } from "../../checks.ts";
import { fieldsOf } from "../../status.ts";
import type { Reply } from "../api.ts";
import { resultForUsers, textOf } from "../failure.ts";
import { utf8 } from "../hmac.ts";
import { fromTyped, isPlain, toTyped, typedAsLost } from "./typed.ts";
import type { ResultCodec } from "./types.ts";
import { unrestorable } from "./unrestorable.ts";

const maxResultBytes = 32_768;
const maxTypedBytes = 4 * maxResultBytes;

export const omitted = { result_omitted: true };
export const isOmitted = (result: unknown): boolean => fieldsOf(result).result_omitted === true;

export const notStored =
  "the result is not stored, so a later attempt cannot get it " +
  "(a step's options encode and decode can store a reference)";
export const notRestored =
  "a later attempt cannot use all of the result (a step's options decode and encode can restore it)";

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
  const typed = decode ? {} : typedFormOf(value, isStep);
  if ("error" in json && typed.value === undefined) warn(notStored, json.error);
  else if ("error" in json && !isStep) warn("pages do not get the result", json.error);
  else if ("error" in typed && isStep) warn(notRestored, typed.error);
  return { result: "error" in json ? omitted : json.value, typed_result: typed.value };
}

/** Returns the result of a completed run. What a step's result has lost throws when it is used. */
export function restoredResultOf(run: Reply, { isStep, decode, warn }: ResultOwner): unknown {
  const typed = fieldsOf(run.typed_result);
  const json = isOmitted(run.result) ? undefined : run.result;
  const forLoss = (reason: string, itsJson: unknown): unknown => unrestorable(String(run.id), reason, itsJson);
  if (!decode && "javascript" in typed) {
    const restored = tried(() => fromTyped(typed.javascript, json, forLoss));
    if ("value" in restored) return restored.value;
    if (isStep) return forLoss(textOf(restored.error), json);
    warn("its result is returned as JSON", restored.error);
  }
  if (isStep && isOmitted(run.result)) return forLoss(`it is not at most ${maxResultBytes} bytes of JSON`, undefined);
  return decode ? decode(run.result ?? null) : run.result;
}

function jsonFormOf(value: unknown): unknown {
  const copy = copyOf(value, maxResultBytes);
  const forUsers = resultForUsers(value);
  return forUsers === value ? copy : copyOf(forUsers, maxResultBytes);
}

/**
 * No value if the JSON is enough. The server does not store a result of null.
 * A step's form marks what is lost, so that a later attempt never computes with the JSON in its place.
 */
function typedFormOf(value: unknown, isStep: boolean): Tried {
  let loss: { readonly error: string } | undefined;
  const typed = tried(() => {
    if (value !== null && isPlain(value) && !isOmitted(value)) return undefined;
    const javascript = toTyped(value, maxTypedBytes, (reason) => (loss ??= { error: reason }));
    return copyOf({ javascript }, maxTypedBytes);
  });
  if (!isStep) return loss ?? typed;
  return "error" in typed
    ? { ...typed, value: { javascript: typedAsLost(textOf(typed.error)) } }
    : { ...typed, ...loss };
}

function copyOf(value: unknown, maxBytes: number): unknown {
  const json = JSON.stringify(value, (_name, field: unknown) => {
    if (field instanceof Map || field instanceof Set) bad("JSON would lose the entries of a Map or Set");
    return field;
  });
  if (utf8(json).length > maxBytes) bad(`it exceeds ${maxBytes} bytes of JSON`);
  return JSON.parse(json);
}

interface Tried {
  readonly value?: unknown;
  readonly error?: unknown;
}

function tried(compute: () => unknown): Tried {
  try {
    return { value: compute() };
  } catch (error) {
    return { error };
  }
}
