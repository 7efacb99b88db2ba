// The tool approvals of the AI SDK, as the questions and decisions of a turn. Pure.

import type { Approval, ToolCall } from "../server/approvals.ts";
import type { Decision } from "../server/decisions.ts";
import { fieldsOf } from "../status.ts";
import type { Chunk } from "./format.ts";

export const answerOf = (approved: boolean): string => (approved ? "yes" : "no");

export type ToolPart = Readonly<Record<string, unknown>>;

/** The tool parts of an assistant's message; none for anything else. */
export function toolPartsOf(message: unknown): ToolPart[] {
  const { role, parts } = fieldsOf(message);
  return role === "assistant" && Array.isArray(parts)
    ? parts.map(fieldsOf).filter(({ toolCallId }) => typeof toolCallId === "string")
    : [];
}

const callOf = ({ type, toolName, toolCallId, input = null }: ToolPart): ToolCall => ({
  id: toolCallId,
  tool: type === "dynamic-tool" ? toolName : String(type).slice("tool-".length),
  input,
});

/** What users have decided in a message, and the back end has not acted on yet. */
export const decisionsOf = (message: unknown): Decision[] =>
  toolPartsOf(message).flatMap((part) => {
    const { id, approved, isAutomatic } = fieldsOf(part.approval);
    // The SDK's own automatic denial was never a question.
    return part.state === "approval-responded" && (approved === true || isAutomatic !== true)
      ? [{ id: String(id), value: answerOf(approved === true), call: callOf(part) }]
      : [];
  });

/** Finds the approvals that are still open at the end of a message stream. */
export class OpenApprovals {
  readonly #names = new Map<unknown, unknown>(); // by tool call
  readonly #calls = new Map<unknown, ToolCall>(); // those whose input is known
  readonly #open = new Map<unknown, string>(); // the approval's id, by tool call

  /** The stream may continue a message in which only some were decided. */
  constructor(continued: unknown) {
    for (const part of toolPartsOf(continued)) {
      const call = callOf(part);
      this.#names.set(call.id, call.tool);
      this.#calls.set(call.id, call);
      if (part.state === "approval-requested") this.#open.set(call.id, String(fieldsOf(part.approval).id));
    }
  }

  get all(): Approval[] {
    return [...this.#open].map(([toolCallId, id]) => {
      const toolName = this.#names.get(toolCallId);
      return {
        id,
        text: `Allow ${toolName ?? "this tool"}?`,
        options: ["yes", "no"],
        metadata: { tool_call: toolCallId, tool: toolName },
        call: this.#calls.get(toolCallId),
      };
    });
  }

  take(chunk: Chunk): void {
    const { toolCallId, toolName, approvalId, input = null } = fieldsOf(chunk);
    if (chunk.type === "tool-input-available") this.#calls.set(toolCallId, { id: toolCallId, tool: toolName, input });
    if (toolName !== undefined) this.#names.set(toolCallId, toolName);
    if (chunk.type === "tool-approval-request") this.#open.set(toolCallId, String(approvalId));
    if (chunk.type.startsWith("tool-output-")) this.#open.delete(toolCallId);
    if (chunk.type === "tool-approval-response") {
      for (const [call, id] of this.#open) if (id === approvalId) this.#open.delete(call);
    }
  }
}
