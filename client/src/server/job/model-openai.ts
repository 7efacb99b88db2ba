// Reads OpenAI's formats, which Mistral and many other hosts use too. Pure.

import { fieldsOf, isObject } from "../../status.ts";
import {
  ended,
  failureOf,
  type Fields,
  firstOf,
  listOf,
  type ModelEvent,
  readError,
  refused,
  stringOf,
} from "./model-events.ts";
import { isFailureReason, isToolReason } from "./model-reasons.ts";

const completionObject = /^(chat\.completion|text_completion)/;
const responseEnding = /^response\.(completed|incomplete|failed|cancelled|done)$/;

export function readChatChunk(item: Fields, isExpected: boolean): ModelEvent | undefined {
  const data = fieldsOf(item.data);
  const chunk = isCompletionChunk(data) && !isCompletionChunk(item) ? data : item; // Mistral's SDK wraps it
  return hasTextChoice(chunk) ? readError(chunk, isExpected) : readCompletionChunk(chunk, isExpected);
}

/** The older completions API. */
export function readTextChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  return hasTextChoice(chunk) ? readCompletionChunk(chunk, isExpected) : readError(chunk, isExpected);
}

function hasTextChoice({ choices }: Fields): boolean {
  const { delta, text } = firstOf(choices);
  return !isObject(delta) && typeof text === "string";
}

function readCompletionChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const choice = firstOf(chunk.choices);
  const { content, refusal, tool_calls: toolCalls } = fieldsOf(choice.delta);
  const text = Array.isArray(content) ? textOfBlocks(content) : (content ?? choice.text);
  if (!isCompletionChunk(chunk))
    return readError(chunk, isExpected) ?? (Array.isArray(chunk.choices) ? { text } : undefined);
  const error = chunk.error || choice.error;
  if (error) return { failure: failureOf(error), changesFormat: true };
  const reason = choice.finish_reason ?? choice.finishReason;
  const hasOutput = text || refusal || listOf(toolCalls).length > 0;
  const event: ModelEvent = reason ? ended(reason) : { state: hasOutput ? "open" : "seen" };
  return {
    ...event,
    text,
    earlyStop: refusal ? refused : event.earlyStop,
    dividesAfter: isToolReason(reason),
    replyId: chunk.id,
    changesFormat: true,
  };
}

/** Mistral's other blocks are thoughts and references. */
const textOfBlocks = (blocks: unknown[]): string =>
  listOf(blocks)
    .map(({ type = "text", text }) => (type === "text" ? stringOf(text) : ""))
    .join("");

function isCompletionChunk(chunk: Fields): boolean {
  if (completionObject.test(stringOf(chunk.object)) || "prompt_filter_results" in chunk) return true;
  return listOf(chunk.choices).some((choice) => isObject(choice.delta) || "finish_reason" in choice);
}

export function readResponseEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const type = stringOf(event.type);
  const isNumbered = typeof event.sequence_number === "number";
  if (type === "error") {
    const failure = failureOf(event.error ?? event);
    if (isNumbered && ("code" in event || "code" in fieldsOf(event.error))) return { failure };
    const hasErrorForm = "code" in event || stringOf(fieldsOf(event.error).code) !== "";
    return isExpected ? { possibleFailure: failure, hasErrorForm } : undefined;
  }
  if (!type.startsWith("response.")) return readError(event, isExpected);
  const { status, error, incomplete_details: details } = fieldsOf(event.response);
  const hasShape = typeof status === "string" || typeof event.delta === "string";
  if (!isExpected && !isNumbered && !hasShape) return {};
  const hasFailed = type === "response.failed" || (responseEnding.test(type) && isFailureReason(status));
  if (hasFailed) return { failure: failureOf(error ?? status) };
  switch (type) {
    case "response.created":
      return { state: "begun", changesFormat: true };
    case "response.output_item.added":
      return { dividesBefore: true };
    case "response.output_text.delta":
      return { text: event.delta, state: "open", messageKey: event.output_index, changesFormat: true };
    case "response.refusal.delta":
    case "response.refusal.done":
      return { state: "open", earlyStop: refused };
    case "response.completed":
    case "response.incomplete":
    case "response.done":
      return ended(fieldsOf(details).reason ?? status ?? type.replace("response.", ""));
    default:
      return {};
  }
}
