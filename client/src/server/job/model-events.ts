// What the items of a model's stream say: their text, and how the answer ends. Pure.

import { fieldsOf } from "../../status.ts";

type Fields = Record<string, unknown>;

export interface ModelEvent {
  readonly text?: unknown;
  /** `begun` is an answer's first item, and `open` a later one. After `cut`, no ending can follow. */
  readonly state?: "begun" | "open" | "ended" | "cut" | undefined;
  /** Why the model has ended its answer, in the host's words. */
  readonly reason?: unknown;
  /** Set if the stream says that it failed. */
  readonly failure?: { readonly error: unknown };
}

export type Format = (item: Fields) => ModelEvent;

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

const anthropicType = /^(message_(start|delta|stop)|content_block_(start|delta|stop))$/;

/** Returns undefined unless the item is typical of one SDK. An application's own items may have a `type` too. */
export function formatOf(item: Fields): Format | undefined {
  const type = typeof item.type === "string" ? item.type : "";
  if (Array.isArray(item.choices)) return readCompletionChunk;
  if (type.startsWith("response.") || (type === "error" && "sequence_number" in item)) return readResponseEvent;
  if (anthropicType.test(type)) return readAnthropicEvent;
  if (type === "start-step" || (type === "start" && Object.keys(item).length === 1)) return readAiPart;
  return undefined;
}

export const streamError = (code: "stream_failed" | "stream_cut", message: string): Error =>
  Object.assign(new Error(message), { name: "StreamError", code });

function failed(cause: unknown): ModelEvent {
  const detail = fieldsOf(cause).message ?? cause;
  const suffix = typeof detail === "string" ? `: ${detail}` : "";
  return { failure: { error: streamError("stream_failed", `the model's stream has failed${suffix}`) } };
}

const ended = (reason: unknown): ModelEvent =>
  failureReasons.has(reason) ? failed(reason) : { state: "ended", reason };

function readCompletionChunk({ choices, error }: Fields): ModelEvent {
  const choice = fieldsOf(Array.isArray(choices) && choices.find((one) => !fieldsOf(one).index));
  if (error || choice.error) return failed(error || choice.error);
  const text = fieldsOf(choice.delta).content ?? choice.text;
  if (choice.finish_reason) return { text, ...ended(choice.finish_reason) };
  return { text, state: text ? "open" : undefined }; // chunks without text also follow the ending
}

function readResponseEvent(event: Fields): ModelEvent {
  const { status, error, incomplete_details: details } = fieldsOf(event.response);
  if (event.type === "error") return failed(event.error ?? event);
  if (event.type === "response.failed" || failureReasons.has(status)) return failed(error ?? status);
  switch (event.type) {
    case "response.created":
      return { state: "begun" };
    case "response.output_text.delta":
      return { text: event.delta, state: "open" };
    case "response.completed":
    case "response.incomplete":
      return ended(fieldsOf(details).reason);
    default:
      return {};
  }
}

function readAnthropicEvent({ type, delta, error }: Fields): ModelEvent {
  const { text, stop_reason: reason } = fieldsOf(delta);
  switch (type) {
    case "error":
      return failed(error);
    case "message_start":
      return { state: "begun" };
    case "content_block_delta":
      return { text, state: "open" };
    case "message_delta":
      return reason ? ended(reason) : {};
    case "message_stop":
      return { state: "ended" };
    default:
      return {};
  }
}

/** Reads a part of `fullStream`, or a chunk of a UI message stream. */
export function readAiPart(part: Fields): ModelEvent {
  switch (part.type) {
    case "error":
      return "error" in part ? { failure: { error: part.error } } : failed(part.errorText);
    case "abort":
      return { failure: { error: streamError("stream_failed", "the model's stream was aborted") } };
    case "start-step":
      return { state: "open" };
    case "text-delta":
      return { text: part.text ?? part.delta, state: "open" };
    case "finish-step":
    case "finish":
      return readAiFinish(part);
    default:
      return {};
  }
}

/** The SDK finishes a step even if the host has sent no ending. Its reason for that differs between versions. */
function readAiFinish(part: Fields): ModelEvent {
  const { finishReason, rawFinishReason } = part;
  if (failureReasons.has(rawFinishReason)) return failed(rawFinishReason);
  const hasNoReason = finishReason === "other" && !rawFinishReason;
  if (hasNoReason || finishReason === "interrupted" || finishReason === "unknown") return { state: "cut" };
  return ended(finishReason);
}
