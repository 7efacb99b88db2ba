// Reads the two formats of Google's Gemini. Pure.

import { fieldsOf, isObject } from "../../status.ts";
import {
  ended,
  failureOf,
  type Fields,
  firstOf,
  hasOnly,
  listOf,
  type ModelEvent,
  readError,
  stringOf,
} from "./model-events.ts";
import { joined } from "./model-gaps.ts";

/** Google's older SDKs number the reasons. */
const numberedReasons = ["", "STOP", "MAX_TOKENS", "SAFETY", "RECITATION"];
const toolFields = ["functionCall", "toolCall", "executableCode", "codeExecutionResult"];
const unfinishedStatuses = new Set<unknown>([undefined, "queued", "in_progress", "idle"]);

/** The API `generateContent`. */
export function readGeminiChunk(chunk: Fields, isExpected: boolean): ModelEvent | undefined {
  const candidate = firstOf(chunk.candidates);
  const { role, parts } = fieldsOf(candidate.content);
  const content = { ...joined(listOf(parts).map(blockOf)), replyId: chunk.responseId };
  const finishReason = candidate.finishReason ?? candidate.finish_reason;
  const isNumbered = typeof finishReason === "number" && finishReason > 0 && (role === "model" || isExpected);
  if (isNumbered) return { ...ended(numberedReasons[finishReason] ?? String(finishReason)), ...content };
  const reason = stringOf(finishReason ?? fieldsOf(chunk.promptFeedback).blockReason);
  if (/^[A-Z_]+$/.test(reason) && !reason.endsWith("UNSPECIFIED")) return { ...ended(reason), ...content };
  return role === "model" ? { ...content, state: content.text ? "open" : "seen" } : readError(chunk, isExpected);
}

function blockOf(part: Fields): string | undefined {
  if (toolFields.some((name) => part[name])) return undefined;
  return part.thought ? "" : stringOf(part.text);
}

/** The Interactions API. Its earlier revision has `content` for `step`, and `start` and `complete`. */
export function readInteractionEvent(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const { interaction } = event;
  const delta = fieldsOf(event.delta);
  switch (event.event_type) {
    case "error":
      return readInteractionError(event, isExpected);
    case "interaction.created":
    case "interaction.start":
      return isObject(interaction) ? { state: "begun", changesFormat: true } : undefined;
    case "step.start":
      return isExpected && isObject(event.step) ? { dividesBefore: true } : undefined;
    case "content.start":
      return isExpected ? { dividesBefore: fieldsOf(event.content).type !== "text" } : undefined;
    case "step.delta":
    case "content.delta":
      return delta.type ? { text: delta.type === "text" ? delta.text : undefined, state: "open" } : undefined;
    case "interaction.status_update":
      return isExpected && !unfinishedStatuses.has(event.status) ? ended(event.status) : undefined;
    case "interaction.completed":
    case "interaction.complete":
      return isObject(interaction) ? ended(interaction.status ?? "completed") : undefined;
    default:
      return readError(event, isExpected);
  }
}

function readInteractionError(event: Fields, isExpected: boolean): ModelEvent | undefined {
  const failure = failureOf(event.error);
  const hasErrorForm = hasOnly(event, "event_type", "event_id", "error");
  if (hasErrorForm && (isExpected || isObject(event.error))) return { failure };
  return isExpected ? { possibleFailure: failure } : undefined;
}
