// Recognizes the items of models' SDKs. An application's own items may have the same `type` or field, so an item
// counts only with more of its SDK's shape, or between others of that SDK. Pure.

import { fieldsOf, isObject } from "../../status.ts";
import { readPossibleAiPart } from "./ai-parts.ts";
import {
  ended,
  failureOf,
  type Fields,
  type Format,
  hasOnly,
  type ModelEvent,
  readError,
  stringOf,
} from "./model-events.ts";
import { readGeminiChunk, readInteractionEvent } from "./model-gemini.ts";
import { readLangChainChunk } from "./model-langchain.ts";
import { readChatChunk, readResponseEvent, readTextChunk } from "./model-openai.ts";

export const formats: readonly Format[] = [
  readChatChunk,
  readTextChunk,
  readResponseEvent,
  readAnthropicEvent,
  readPossibleAiPart,
  readLangChainChunk,
  readGeminiChunk,
  readInteractionEvent,
  readOllamaChunk,
  readBedrockEvent,
];

const anthropicError =
  /^(api|authentication|billing|invalid_request|not_found|overloaded|permission|rate_limit|timeout)_error$/;
/** A citation begins a new text block inside a sentence, and a fallback model continues where the first one stopped. */
const blocksInsideMessage = new Set<unknown>(["text", "fallback"]);
const bedrockError = /^(internalServer|modelStreamError|validation|throttling|serviceUnavailable)Exception$/;

function readAnthropicEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const { type: deltaType, text, stop_reason: reason } = fieldsOf(event.delta);
  switch (event.type) {
    case "error":
      return isExpected ? readAnthropicError(event) : undefined;
    case "message_start":
      return Array.isArray(fieldsOf(event.message).content) ? { state: "begun", changesFormat: true } : {};
    case "content_block_start":
      return { dividesBefore: isExpected && !blocksInsideMessage.has(fieldsOf(event.content_block).type) };
    case "content_block_delta":
      return isExpected || deltaType ? { text, state: "open", changesFormat: true } : { text };
    case "content_block_stop":
      return {};
    case "message_delta":
      return reason ? ended(reason) : {};
    case "message_stop":
      return isExpected ? { state: "ended" } : {};
    default:
      return readError(event, isExpected);
  }
}

function readAnthropicError(event: Fields): ModelEvent {
  const failure = failureOf(event.error);
  const hasErrorForm = isObject(event.error) && hasOnly(event, "type", "error", "request_id");
  const isCertain = hasErrorForm && anthropicError.test(stringOf(fieldsOf(event.error).type));
  return isCertain ? { failure } : { possibleFailure: failure, hasErrorForm };
}

function readOllamaChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const { model, created_at: createdAt, done, done_reason: reason } = chunk;
  const text = fieldsOf(chunk.message).content ?? chunk.response;
  const hasShape = typeof model === "string" && createdAt && typeof done === "boolean" && typeof text === "string";
  if (!hasShape) return readError(chunk, isExpected);
  return done ? { ...ended(reason ?? "stop"), text } : { text, state: "open" };
}

/** The Converse API. */
function readBedrockEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const { delta } = fieldsOf(event.contentBlockDelta);
  const { stopReason } = fieldsOf(event.messageStop);
  if (fieldsOf(event.messageStart).role === "assistant") return { state: "begun" };
  if (isObject(delta)) return { text: delta.text, state: "open", dividesBefore: isObject(delta.toolUse) };
  if (stopReason) return ended(stopReason);
  const errorName = Object.keys(event).find((name) => bedrockError.test(name) && event[name]);
  if (errorName) return { failure: failureOf(event[errorName]) };
  const { toolUse } = fieldsOf(fieldsOf(event.contentBlockStart).start);
  return toolUse && isExpected ? { dividesBefore: true } : readError(event, isExpected);
}
