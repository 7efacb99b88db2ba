// Reads the parts of the AI SDK's `stream`, and the chunks of its UI message stream. Pure.

import { fieldsOf } from "../../status.ts";
import { ended, failureOf, type Fields, hasOnly, type ModelEvent, readError, streamError } from "./model-events.ts";
import { isFailureReason } from "./model-reasons.ts";

const contentType = /^(text|reasoning|tool|data|source|message)-|^(source|file|raw|reset-step)$/;
const blockType = /^(text|reasoning)-(start|delta|end)$/;

/** For a stream that has only the SDK's parts. */
export const readAiPart = (part: Fields): ModelEvent => ({
  ...eventOf(part),
  aiPart: { type: part.type, text: part.text },
});

/** For a stream that may also have the application's own items, whose types are often the same. */
export function readPossibleAiPart(part: Fields, isExpected: boolean): ModelEvent | undefined {
  const { type } = part;
  if (type === "start") {
    return hasOnly(part, "type", "messageId", "messageMetadata") ? { state: "hinted", mayBeOwn: true } : undefined;
  }
  if (type === "start-step") {
    if ("warnings" in part) return { ...readAiPart(part), changesFormat: true };
    return hasOnly(part, "type") ? { ...readAiPart(part), mayBeOwn: true } : {};
  }
  if (!isExpected) return undefined;
  if (type === "error" || type === "abort") return readPossibleFailure(part);
  if (type === "finish" || type === "finish-step") {
    return "finishReason" in part || hasOnly(part, "type", "messageMetadata") ? readAiPart(part) : undefined;
  }
  const isContent = typeof type === "string" && (contentType.test(type) || (type === "custom" && "kind" in part));
  return isContent ? readAiPart(part) : readError(part, isExpected);
}

/** Whether a part has more of the SDK's shape than its `type`. */
export function hasAiShape(part: Fields): boolean {
  const { type, id, toolCallId, finishReason, errorText } = part;
  if (typeof type !== "string") return false;
  if (blockType.test(type)) return typeof id === "string";
  if (type.startsWith("tool-")) return typeof toolCallId === "string";
  return type === "finish" ? typeof finishReason === "string" : type === "error" && typeof errorText === "string";
}

/** The SDK goes on after a chunk that it cannot read, and passes on a host's error of any type. */
function readPossibleFailure(part: Fields): ModelEvent {
  const hasErrorForm = part.type === "error" && "error" in part && hasOnly(part, "type", "error");
  if ("errorText" in part) return readAiPart(part);
  if (hasErrorForm) return { ...readAiPart(part), hasErrorForm, mayBeOwn: true };
  return { possibleFailure: eventOf(part).failure ?? failureOf(part) };
}

function eventOf(part: Fields): ModelEvent {
  switch (part.type) {
    case "error":
      return { failure: "error" in part ? { error: part.error } : failureOf(part.errorText) };
    case "abort":
      return { failure: { error: streamError("stream_failed", "the model's stream was aborted") } };
    case "start-step":
      return { state: "open" };
    case "reasoning-start":
    case "tool-input-start":
      return { dividesBefore: true };
    case "tool-call":
    case "tool-input-available":
      return { dividesBefore: true, toolCall: part.toolCallId };
    case "tool-input-error":
      return { dividesBefore: true, toolCall: part.toolCallId, toolResult: part.toolCallId };
    case "tool-result":
    case "tool-error":
    case "tool-output-available":
    case "tool-output-error":
    case "tool-output-denied":
      return part.preliminary ? {} : { toolResult: part.toolCallId };
    case "text-start":
      return { messageKey: messageIdOf(part) };
    case "text-delta":
      return { text: part.text ?? part.delta, state: "open" };
    case "finish-step": {
      const event = endingOf(part);
      return event.state === "ended" ? { ...event, state: "paused" } : event;
    }
    case "finish":
      return lastEndingOf(part);
    default:
      return {};
  }
}

/** The SDK finishes a step even if the host has sent no ending. Its reason for that differs between versions. */
function endingOf(part: Fields): ModelEvent {
  const { finishReason, rawFinishReason } = part;
  if (isFailureReason(rawFinishReason)) return { failure: failureOf(rawFinishReason) };
  const hasNoReason = finishReason === "other" && "rawFinishReason" in part && !rawFinishReason;
  if (hasNoReason || finishReason === "interrupted" || finishReason === "unknown") return { state: "cut" };
  // The SDK has no reason of its own for pause_turn, and takes a refusal for a filter.
  const hidesReason = finishReason === "other" || finishReason === "stop" || rawFinishReason === "refusal";
  const reason = (hidesReason && rawFinishReason) || (finishReason ?? "stop"); // a UI message stream may have none
  return { ...ended(reason), mayBeCut: reason === "other" && !rawFinishReason };
}

/** A UI message stream lacks `stoppedBy`. */
function lastEndingOf(part: Fields): ModelEvent {
  const event = endingOf(part);
  if (event.state !== "ended" || event.earlyStop) return event;
  if (part.stoppedBy === "stop-condition") return ended(part.stoppedBy);
  return { ...event, endsAtTools: part.stoppedBy === undefined && part.finishReason === "tool-calls" };
}

/** A citation begins a new text block too, so only the provider's id tells two messages apart. */
function messageIdOf({ providerMetadata }: Fields): unknown {
  return Object.values(fieldsOf(providerMetadata))
    .map((metadata) => fieldsOf(metadata).itemId)
    .find(Boolean);
}
