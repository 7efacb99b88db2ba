// What an item of a model's stream can say: its text, where a message ends, and how the answer ends. Pure.

import type { EarlyStop } from "../../runs/early-stop.ts";
import { fieldsOf } from "../../status.ts";
import { earlyStopOf, isFailureReason } from "./model-reasons.ts";

export type Fields = Record<string, unknown>;

/**
 * - `begun` is an answer's first item, `open` a later one, and `seen` one that may also follow the ending.
 * - `unsure` is text whose answer may be whole without an ending.
 * - `hinted` may be the beginning of an answer, or the application's own item.
 * - `paused` ends one step of an answer. After `cut`, no ending can follow.
 */
export type AnswerState = "begun" | "open" | "seen" | "unsure" | "hinted" | "paused" | "ended" | "cut";

export interface Failure {
  readonly error: unknown;
}

export interface ModelEvent {
  readonly text?: unknown;
  readonly state?: AnswerState | undefined;
  readonly earlyStop?: EarlyStop | undefined;
  /** Set if the stream says that it failed. */
  readonly failure?: Failure;
  /** A failure that may be the application's own item. It counts if the answer breaks off there. */
  readonly possibleFailure?: Failure;
  /** The possible failure has only the fields of the host's errors, so it counts unless the model's text follows. */
  readonly hasErrorForm?: boolean;
  /** The item also counts in a stream that has had another format. */
  readonly changesFormat?: boolean;
  /** Until the stream has this format, the item is only a hint. Its failure is certain only inside an answer. */
  readonly mayBeOwn?: boolean;
  /** A message ends before the item's text, or after it. */
  readonly dividesBefore?: boolean;
  readonly dividesAfter?: boolean;
  /** Differs between two messages. */
  readonly messageKey?: unknown;
  /** The host's id of the reply. Some hosts send an ending with each piece of one reply. */
  readonly replyId?: unknown;
  /** A copy of the fields of the AI SDK's part. */
  readonly aiPart?: { readonly type: unknown; readonly text: unknown };
  /** The reason is unknown or missing. If a block of text has not ended, it is missing. */
  readonly mayBeCut?: boolean;
  /** The id of a tool call that begins, or that gets its result. */
  readonly toolCall?: unknown;
  readonly toolResult?: unknown;
  /** The agent ends with tool calls. If all have results, it has stopped before the model could use them. */
  readonly endsAtTools?: boolean;
}

/** Returns undefined for an item of another format. `isExpected` says that the items before it had this one. */
export type Format = (item: Fields, isExpected: boolean) => ModelEvent | undefined;

export const listOf = (value: unknown): Fields[] => (Array.isArray(value) ? value.map(fieldsOf) : []);

export const stringOf = (value: unknown): string => (typeof value === "string" ? value : "");

export const firstOf = (alternatives: unknown): Fields => listOf(alternatives).find(({ index }) => !index) ?? {};

export const hasOnly = (item: Fields, ...names: string[]): boolean =>
  Object.keys(item).every((name) => names.includes(name));

export const streamError = (code: "stream_failed" | "stream_cut", message: string): Error =>
  Object.assign(new Error(message), { name: "StreamError", code });

export function failureOf(cause: unknown): Failure {
  const detail = fieldsOf(cause).message ?? cause;
  const suffix = typeof detail === "string" ? `: ${detail}` : "";
  return { error: streamError("stream_failed", `the model's stream has failed${suffix}`) };
}

export const ended = (reason: unknown): ModelEvent =>
  isFailureReason(reason) ? { failure: failureOf(reason) } : { state: "ended", earlyStop: earlyStopOf(reason) };

export const refused = earlyStopOf("refusal");

/** For an item with `error` in a stream of a known format. Hosts add fields of their own. */
export function readError(item: Fields, isExpected: boolean): ModelEvent | undefined {
  if (!isExpected || !item.error) return undefined;
  const hasErrorForm = hasOnly(item, "error", "error_type", "choices", "request_id");
  return { possibleFailure: failureOf(item.error), hasErrorForm };
}

/** For an item before the first of any format. With nothing else to go by, `error` too must have a host's fields. */
export function readFirstError(item: Fields): ModelEvent | undefined {
  const error = fieldsOf(item.error);
  const isHosts = stringOf(error.message) && (error.type ?? error.code ?? error.status) !== undefined;
  const hasForm = hasOnly(item, "type", "error", "request_id") && (item.type ?? "error") === "error";
  return isHosts && hasForm ? { possibleFailure: failureOf(error), hasErrorForm: true } : undefined;
}
