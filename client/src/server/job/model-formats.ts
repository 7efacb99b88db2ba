// Recognizes the items of models' SDKs. An application's own items may have the same `type` or field, so an item
// counts only with more of its SDK's shape, or between others of that SDK. Applications filter the streams of
// LangChain, Gemini, Ollama and Bedrock, and then a whole answer has no ending. Their text is therefore `unsure`. Pure.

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
  readChatChunk,
  readTextChunk,
  readResponseEvent,
  readAnthropicEvent,
  readPossibleAiPart,
  readLangChainChunk,
  readGeminiChunk,
  readOllamaChunk,
  readBedrockEvent,
];

const completionObject = /^(chat\.completion|text_completion)/;
const responseEnding = /^response\.(completed|incomplete|failed|cancelled|done)$/;
const geminiStop = 1;
const anthropicError =
  /^(api|authentication|billing|invalid_request|not_found|overloaded|permission|rate_limit|timeout)_error$/;

const listOf = (value: unknown): Fields[] => (Array.isArray(value) ? value.map(fieldsOf) : []);

const stringOf = (value: unknown): string => (typeof value === "string" ? value : "");

const firstOf = (alternatives: unknown): Fields => listOf(alternatives).find(({ index }) => !index) ?? {};

const textOf = (blocks: Fields[]): string => blocks.map(({ text }) => stringOf(text)).join("");

function readChatChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  return hasTextChoice(chunk) ? readError(chunk, isExpected) : readCompletionChunk(chunk, isExpected);
}

/** The older completions API. */
function readTextChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  return hasTextChoice(chunk) ? readCompletionChunk(chunk, isExpected) : readError(chunk, isExpected);
}

function hasTextChoice({ choices }: Fields): boolean {
  const { delta, text } = firstOf(choices);
  return !isObject(delta) && typeof text === "string";
}

function readCompletionChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const choice = firstOf(chunk.choices);
  const { content, refusal } = fieldsOf(choice.delta);
  const text = content ?? choice.text;
  if (!isCompletionChunk(chunk))
    return readError(chunk, isExpected) ?? (Array.isArray(chunk.choices) ? { text } : undefined);
  const error = chunk.error || choice.error;
  if (error) return { failure: failureOf(error), changesFormat: true };
  const event: ModelEvent = choice.finish_reason
    ? ended(choice.finish_reason, goodReasons.chat)
    : { state: text || refusal ? "open" : "seen" };
  return { ...event, text, earlyReason: refusal ? "refusal" : event.earlyReason, changesFormat: true };
}

/** Hosts add fields of their own to `error`. */
function readError(item: Fields, isExpected: boolean): ModelEvent | undefined {
  if (!isExpected || !item.error) return undefined;
  return { possibleFailure: failureOf(item.error), hasErrorForm: hasOnly(item, "error", "error_type", "choices") };
}

function isCompletionChunk(chunk: Fields): boolean {
  if (completionObject.test(stringOf(chunk.object)) || "prompt_filter_results" in chunk) return true;
  return listOf(chunk.choices).some((choice) => isObject(choice.delta) || "finish_reason" in choice);
}

function readResponseEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const type = stringOf(event.type);
  const isNumbered = typeof event.sequence_number === "number";
  if (type === "error") {
    const failure = failureOf(event.error ?? event);
    if (isNumbered && ("code" in event || "code" in fieldsOf(event.error))) return { failure };
    return isExpected ? { possibleFailure: failure, hasErrorForm: isNumbered } : undefined;
  }
  if (!type.startsWith("response.")) return undefined;
  const { status, error, incomplete_details: details } = fieldsOf(event.response);
  const hasShape = typeof status === "string" || typeof event.delta === "string";
  if (!isExpected && !isNumbered && !hasShape) return {};
  const hasFailed = type === "response.failed" || (responseEnding.test(type) && isFailureReason(status));
  if (hasFailed) return { failure: failureOf(error ?? status) };
  switch (type) {
    case "response.created":
      return { state: "begun", changesFormat: true };
    case "response.output_text.delta":
      return { text: event.delta, state: "open", changesFormat: true };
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
      return Array.isArray(fieldsOf(event.message).content) ? { state: "begun", changesFormat: true } : {};
    case "content_block_delta":
      return isExpected || deltaType ? { text, state: "open", changesFormat: true } : { text };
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

function readAnthropicError(event: Fields): ModelEvent {
  const failure = failureOf(event.error);
  const hasErrorForm = isObject(event.error) && hasOnly(event, "type", "error", "request_id");
  const isCertain = hasErrorForm && anthropicError.test(stringOf(fieldsOf(event.error).type));
  return isCertain ? { failure } : { possibleFailure: failure, hasErrorForm };
}

function readLangChainChunk(item: Fields): ModelEvent | undefined {
  const chunk = item.event === "on_chat_model_stream" ? fieldsOf(fieldsOf(item.data).chunk) : item;
  const { content, response_metadata: metadata } = chunk;
  const isChunk = "tool_call_chunks" in chunk;
  if (!(isChunk || chunk.type === "ai") || !isObject(metadata)) return undefined;
  const text = typeof content === "string" ? content : textOf(listOf(content).filter(({ type }) => type === "text"));
  const more = fieldsOf(chunk.additional_kwargs);
  const reason = langChainReasonOf(metadata) ?? more.stop_reason;
  const event: ModelEvent = reason ? ended(reason, goodReasons.anyHost) : { state: text ? "unsure" : undefined };
  // Applications write whole messages, but no chunks.
  if (event.failure && !isChunk) return { text, state: "ended", earlyReason: stringOf(reason) };
  return { ...event, text, earlyReason: more.refusal ? "refusal" : event.earlyReason };
}

function langChainReasonOf(metadata: Fields): unknown {
  const { finish_reason, finishReason, stop_reason, stopReason, done_reason, status } = metadata;
  const isLast = metadata.object === "response" && status !== "queued" && status !== "in_progress";
  const lastStatus = isLast ? status : undefined;
  const nested = fieldsOf(metadata.messageStop).stopReason ?? fieldsOf(metadata.incomplete_details).reason;
  return [finish_reason, finishReason, stop_reason, stopReason, done_reason, nested, lastStatus].find(Boolean);
}

/** Google's older SDKs number the reasons. */
function readGeminiChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const candidate = firstOf(chunk.candidates);
  const { role, parts } = fieldsOf(candidate.content);
  const text = textOf(listOf(parts).filter(({ thought }) => !thought));
  const finishReason = candidate.finishReason ?? candidate.finish_reason;
  const isNumbered = typeof finishReason === "number" && finishReason > 0 && (role === "model" || isExpected);
  if (isNumbered)
    return { ...ended(finishReason === geminiStop ? "STOP" : String(finishReason), goodReasons.gemini), text };
  const reason = stringOf(finishReason ?? fieldsOf(chunk.promptFeedback).blockReason);
  if (/^[A-Z_]+$/.test(reason) && !reason.endsWith("UNSPECIFIED"))
    return { ...ended(reason, goodReasons.gemini), text };
  return role === "model" ? { text, state: text ? "unsure" : undefined } : readError(chunk, isExpected);
}

function readOllamaChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const { model, created_at: createdAt, done, done_reason: reason } = chunk;
  const text = fieldsOf(chunk.message).content ?? chunk.response;
  const hasShape = typeof model === "string" && createdAt && typeof done === "boolean" && typeof text === "string";
  if (!hasShape) return readError(chunk, isExpected);
  return done ? { ...ended(reason ?? "stop", goodReasons.ollama), text } : { text, state: "unsure" };
}

/** The Converse API. */
function readBedrockEvent(event: Fields): ModelEvent | undefined {
  const { delta } = fieldsOf(event.contentBlockDelta);
  const { stopReason } = fieldsOf(event.messageStop);
  if (fieldsOf(event.messageStart).role === "assistant") return { state: "unsure" };
  if (isObject(delta)) return { text: delta.text, state: "unsure" };
  return stopReason ? ended(stopReason, goodReasons.bedrock) : undefined;
}
