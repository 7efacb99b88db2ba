// Changes to the tool parts of a message that no chunk reports. Pure.

import { entryOf, type Run } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import type { ToolPart } from "./approvals.ts";

/** As much of the SDK's `UIMessage` as is needed. Back ends use this file, and may not have the SDK's types. */
export interface ChatMessage {
  readonly id: string;
  readonly role: string;
  readonly parts: readonly object[];
}

/** The same message if `change` returns no fields for any part. */
export function withToolParts<M extends ChatMessage>(message: M, change: (part: ToolPart) => object | undefined): M {
  if (!Array.isArray(message.parts)) return message;
  const parts = message.parts.map((part: object) => {
    const fields = "toolCallId" in part ? change(fieldsOf(part)) : undefined;
    return fields === undefined ? part : { ...part, ...fields };
  });
  return parts.some((part, index) => part !== message.parts[index]) ? { ...message, parts } : message;
}

export const approvalIdOf = (part: ToolPart): string => String(fieldsOf(part.approval).id);

export const responded = (part: ToolPart, approved: boolean, reason?: string): object => ({
  state: "approval-responded",
  approval: { ...fieldsOf(part.approval), approved, ...(reason !== undefined && { reason }) },
});

/** SDK 6 has no chunk for a decision, so a replayed approval lacks it. The tool's result shows what it was. */
export const withDecisions = <M extends ChatMessage>(message: M): M =>
  withToolParts(message, ({ state, approval }) =>
    approval !== undefined && fieldsOf(approval).approved === undefined && String(state).startsWith("output-")
      ? { approval: { ...fieldsOf(approval), approved: state !== "output-denied" } }
      : undefined,
  );

/** Applies the stored answers to the approvals that a message asks for. */
export function withAnswers<M extends ChatMessage>(
  message: M,
  { questions, cancelRequested, state }: Run,
  reasons: ReadonlyMap<string, string>,
): M {
  if (state === "failed") return message;
  const all = Object.values(questions);
  const isWithdrawn =
    all.length > 0 && all.every((question) => question.state === "closed" || question.state === "expired");
  if (cancelRequested || isWithdrawn) return concluded(message);
  return withToolParts(message, (part) => {
    const question = part.state === "approval-requested" ? entryOf(questions, approvalIdOf(part)) : undefined;
    return question && question.state !== "open"
      ? responded(part, question.answer?.value === "yes", reasons.get(question.id))
      : undefined;
  });
}

const interrupted = "The answer ended before this tool returned. It may or may not have run.";
const conclusions = new WeakMap<ChatMessage, ChatMessage>();

/**
 * A message that nothing will continue. Models reject a tool call without a result, and an approval
 * without one would run the tool again. So each open call is denied or failed.
 */
export function concluded<M extends ChatMessage>(message: M): M {
  if (message.role !== "assistant") return message;
  const known = conclusions.get(message);
  if (known !== undefined) return known as M;
  const withTools = withToolParts(message, ({ state, approval, input, preliminary, providerExecuted }) => {
    const { approved } = fieldsOf(approval);
    if (state === "approval-requested" || (state === "approval-responded" && !approved)) {
      return { state: "output-denied", approval: { ...fieldsOf(approval), approved: false } };
    }
    // A provider may return the result of its own tool in a later turn.
    const isOpen =
      state === "approval-responded" ||
      state === "input-streaming" ||
      (state === "input-available" && !providerExecuted) ||
      preliminary === true;
    return isOpen
      ? {
          state: "output-error",
          errorText: interrupted,
          input: input ?? {},
          output: undefined,
          preliminary: undefined,
          rawInput: undefined,
        }
      : undefined;
  });
  const isStreaming = (part: unknown): boolean => fieldsOf(part).state === "streaming";
  const result = withTools.parts.some(isStreaming)
    ? { ...withTools, parts: withTools.parts.map((part) => (isStreaming(part) ? { ...part, state: "done" } : part)) }
    : withTools;
  conclusions.set(message, result);
  return result;
}
