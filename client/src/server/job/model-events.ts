// What an item of a model's stream can say: its text, and how the answer ends. Pure.

import { fieldsOf } from "../../status.ts";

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
  /** Why the model has stopped, unless the reason is a good one. */
  readonly earlyReason?: string | undefined;
  /** Set if the stream says that it failed. */
  readonly failure?: Failure;
  /** A failure that may be the application's own item. It counts only if the answer breaks off there. */
  readonly possibleFailure?: Failure;
  /** The possible failure has only the fields of the host's errors, so ignoring it is worth a warning. */
  readonly hasErrorForm?: boolean;
  /** The item also counts in a stream that has had another format. */
  readonly changesFormat?: boolean;
  /** Until the stream has this format, the item is only a hint. Its failure is certain only inside an answer. */
  readonly mayBeOwn?: boolean;
  /** A copy of the fields of the AI SDK's part. */
  readonly aiPart?: { readonly type: unknown; readonly text: unknown };
}

/** Returns undefined for an item of another format. `isExpected` says that the items before it had this one. */
export type Format = (item: Fields, isExpected: boolean) => ModelEvent | undefined;

const chat = ["stop", "tool_calls", "function_call"];
const compatibleHosts = ["eos", "eos_token"];
const anthropic = ["end_turn", "stop_sequence", "tool_use"];
const responses = ["completed"];
const cohere = ["complete", "tool_call"];

/** The reasons of a whole answer, in lower case. */
export const goodReasons = {
  chat: [...chat, ...compatibleHosts, ...anthropic],
  responses,
  anthropic,
  bedrock: anthropic,
  gemini: ["stop"],
  ollama: ["stop"],
  ai: ["stop", "tool-calls"],
  /** For a library that passes on the reason of any host. */
  anyHost: [...chat, ...compatibleHosts, ...anthropic, ...responses, ...cohere],
};

/** Reasons with which a host gives up. OpenAI has none, but compatible hosts and Anthropic do. */
const failureReasons = new Set<unknown>([
  "error",
  "abort",
  "cancelled",
  "failed",
  "network_error",
  "insufficient_system_resource",
  "server_timeout",
  "schema_enforcement_failed",
]);

const maxReasonLength = 64;

export const isFailureReason = (reason: unknown): boolean => failureReasons.has(reason);

export const hasOnly = (item: Fields, ...names: string[]): boolean =>
  Object.keys(item).every((name) => names.includes(name));

export const streamError = (code: "stream_failed" | "stream_cut", message: string): Error =>
  Object.assign(new Error(message), { name: "StreamError", code });

export function failureOf(cause: unknown): Failure {
  const detail = fieldsOf(cause).message ?? cause;
  const suffix = typeof detail === "string" ? `: ${detail}` : "";
  return { error: streamError("stream_failed", `the model's stream has failed${suffix}`) };
}

export function ended(reason: unknown, good: readonly string[]): ModelEvent {
  if (isFailureReason(reason)) return { failure: failureOf(reason) };
  const name = typeof reason === "string" ? reason.slice(0, maxReasonLength) : "unknown";
  return { state: "ended", earlyReason: good.includes(name.toLowerCase()) ? undefined : name };
}
