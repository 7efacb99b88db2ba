// Recognizes the items of models' SDKs. An application's own items may have the same `type` or field, so an item
// counts only with more of its SDK's shape, or between others of that SDK. Pure.

import { fieldsOf, isObject } from "../../status.ts";
import { readPossibleAiPart } from "./ai-parts.ts";
import {
  ended,
  failureOf,
  type Fields,
  type Format,
  goodReasons,
  hasOnly,
  isFailureReason,
  type ModelEvent,
} from "./model-events.ts";

export const formats: readonly Format[] = [
  readCompletionChunk,
  readResponseEvent,
  readAnthropicEvent,
  readPossibleAiPart,
  readLangChainChunk,
  readGeminiChunk,
  readOllamaChunk,
  readBedrockEvent,
];

const completionObject = /^(chat\.completion|text_completion)/;
const anthropicError =
  /^(api|authentication|billing|invalid_request|not_found|overloaded|permission|rate_limit|timeout)_error$/;

const listOf = (value: unknown): Fields[] => (Array.isArray(value) ? value.map(fieldsOf) : []);

const stringOf = (value: unknown): string => (typeof value === "string" ? value : "");

const firstOf = (alternatives: unknown): Fields => listOf(alternatives).find(({ index }) => !index) ?? {};

const textOf = (blocks: Fields[]): string => blocks.map(({ text }) => stringOf(text)).join("");

function readCompletionChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const choice = firstOf(chunk.choices);
  const { content, refusal } = fieldsOf(choice.delta);
  const text = content ?? choice.text;
  if (!isCompletionChunk(chunk)) {
    const isError = isExpected && chunk.error && hasOnly(chunk, "error", "choices");
    if (isError) return { possibleFailure: failureOf(chunk.error) };
    return Array.isArray(chunk.choices) ? { text } : undefined;
  }
  const error = chunk.error || choice.error;
  if (error) return { failure: failureOf(error) };
  const event: ModelEvent = choice.finish_reason
    ? ended(choice.finish_reason, goodReasons.chat)
    : { state: text || refusal ? "open" : "seen" };
  return { ...event, text, earlyReason: refusal ? "refusal" : event.earlyReason };
}

function isCompletionChunk(chunk: Fields): boolean {
  if (!Array.isArray(chunk.choices)) return false;
  if (completionObject.test(stringOf(chunk.object)) || "prompt_filter_results" in chunk) return true;
  return listOf(chunk.choices).some((choice) => isObject(choice.delta) || "finish_reason" in choice);
}

function readResponseEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const type = stringOf(event.type);
  const isNumbered = typeof event.sequence_number === "number";
  if (type === "error" && isNumbered) {
    const failure = failureOf(event.error ?? event);
    if ("code" in event || "code" in fieldsOf(event.error)) return { failure };
    return isExpected ? { possibleFailure: failure } : undefined;
  }
  if (!type.startsWith("response.")) return undefined;
  const { status, error, incomplete_details: details } = fieldsOf(event.response);
  const hasShape = typeof status === "string" || typeof event.delta === "string";
  if (!isExpected && !isNumbered && !hasShape) return {};
  if (type === "response.failed" || isFailureReason(status)) return { failure: failureOf(error ?? status) };
  switch (type) {
    case "response.created":
      return { state: "begun" };
    case "response.output_text.delta":
      return { text: event.delta, state: "open" };
    case "response.refusal.delta":
    case "response.refusal.done":
      return { state: "open", earlyReason: "refusal" };
    case "response.completed":
    case "response.incomplete":
      return ended(fieldsOf(details).reason ?? status ?? type.replace("response.", ""), goodReasons.responses);
    default:
      return {};
  }
}

function readAnthropicEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const { type: deltaType, text, stop_reason: reason } = fieldsOf(event.delta);
  switch (event.type) {
    case "error":
      return isExpected ? readAnthropicError(event) : undefined;
    case "message_start":
      return Array.isArray(fieldsOf(event.message).content) ? { state: "begun" } : {};
    case "content_block_delta":
      return { text, state: isExpected || deltaType ? "open" : undefined };
    case "message_delta":
      return reason ? ended(reason, goodReasons.anthropic) : {};
    case "message_stop":
      return isExpected ? { state: "ended" } : {};
    case "content_block_start":
    case "content_block_stop":
      return {};
    default:
      return undefined;
  }
}

function readAnthropicError(event: Fields): ModelEvent | undefined {
  if (!isObject(event.error) || !hasOnly(event, "type", "error", "request_id")) return undefined;
  const failure = failureOf(event.error);
  return anthropicError.test(stringOf(event.error.type)) ? { failure } : { possibleFailure: failure };
}

/** Whether a whole answer has an ending depends on the provider's package, and on how the model was called. */
function readLangChainChunk(item: Fields): ModelEvent | undefined {
  const chunk = item.event === "on_chat_model_stream" ? fieldsOf(fieldsOf(item.data).chunk) : item;
  const { content, response_metadata: metadata } = chunk;
  const isFromModel = chunk.type === "ai" || "tool_call_chunks" in chunk;
  if (!isFromModel || !isObject(metadata)) return undefined;
  const text = typeof content === "string" ? content : textOf(listOf(content).filter(({ type }) => type === "text"));
  const more = fieldsOf(chunk.additional_kwargs);
  const reason = langChainReasonOf(metadata) ?? more.stop_reason;
  const event: ModelEvent = reason ? ended(reason, goodReasons.anyHost) : { state: text ? "unsure" : undefined };
  return { ...event, text, earlyReason: more.refusal ? "refusal" : event.earlyReason };
}

function langChainReasonOf(metadata: Fields): unknown {
  const { finish_reason, finishReason, stop_reason, stopReason, done_reason, status } = metadata;
  const lastStatus = status === "queued" || status === "in_progress" ? undefined : status;
  const nested = fieldsOf(metadata.messageStop).stopReason ?? fieldsOf(metadata.incomplete_details).reason;
  return [finish_reason, finishReason, stop_reason, stopReason, done_reason, nested, lastStatus].find(Boolean);
}

function readGeminiChunk({ candidates, promptFeedback }: Fields): ModelEvent | undefined {
  const { content, finishReason } = firstOf(candidates);
  const { role, parts } = fieldsOf(content);
  const text = textOf(listOf(parts).filter(({ thought }) => !thought));
  const reason = stringOf(finishReason ?? fieldsOf(promptFeedback).blockReason);
  if (/^[A-Z_]+$/.test(reason) && !reason.endsWith("UNSPECIFIED"))
    return { ...ended(reason, goodReasons.gemini), text };
  return role === "model" ? { text, state: text ? "open" : "seen" } : undefined;
}

function readOllamaChunk(chunk: Fields): ModelEvent | undefined {
  const { model, created_at: createdAt, done, done_reason: reason } = chunk;
  const text = fieldsOf(chunk.message).content ?? chunk.response;
  const hasShape = typeof model === "string" && createdAt && typeof done === "boolean" && typeof text === "string";
  if (!hasShape) return undefined;
  return done ? { ...ended(reason ?? "stop", goodReasons.ollama), text } : { text, state: "open" };
}

/** The Converse API. */
function readBedrockEvent(event: Fields): ModelEvent | undefined {
  const { delta } = fieldsOf(event.contentBlockDelta);
  const { stopReason } = fieldsOf(event.messageStop);
  if (fieldsOf(event.messageStart).role === "assistant") return { state: "begun" };
  if (isObject(delta)) return { text: delta.text, state: "open" };
  return stopReason ? ended(stopReason, goodReasons.bedrock) : undefined;
}
