// The tool approvals of the AI SDK, as the questions and decisions of a turn. Pure.

import type { Approval, Decision } from "../server/approvals.ts";
import { fieldsOf } from "../status.ts";
import type { Chunk } from "./format.ts";

export const answerOf = (approved: boolean): string => (approved ? "yes" : "no");

export type ToolPart = Readonly<Record<string, unknown>>;

/** The tool parts of an assistant's message; none for anything else. */
export function toolPartsOf(message: unknown): ToolPart[] {
  const { role, parts } = fieldsOf(message);
  return role === "assistant" && Array.isArray(parts) ? parts.map(fieldsOf).filter(({ toolCallId }) => typeof toolCallId === "string") : [];
}

/** What users have decided in a message, and the back end has not acted on yet. */
export const decisionsOf = (message: unknown): Decision[] =>
  toolPartsOf(message).flatMap(({ state, approval }) => {
    const { id, approved, isAutomatic } = fieldsOf(approval);
    // The SDK's own automatic denial was never a question.
    return state === "approval-responded" && (approved === true || isAutomatic !== true) ? [{ id: String(id), value: answerOf(approved === true) }] : [];
  });

/** Finds the approvals that are still open at the end of a message stream. */
export class OpenApprovals {
  readonly #names = new Map<unknown, unknown>(); // by tool call
  readonly #open = new Map<unknown, string>(); // the approval's id, by tool call

  /** The stream may continue a message in which only some were decided. */
  constructor(continued: unknown) {
    for (const { type, toolName, toolCallId, state, approval } of toolPartsOf(continued)) {
      this.#names.set(toolCallId, toolName ?? String(type).slice("tool-".length));
      if (state === "approval-requested") this.#open.set(toolCallId, String(fieldsOf(approval).id));
    }
  }

  get all(): Approval[] {
    return [...this.#open].map(([toolCallId, id]) => {
      const toolName = this.#names.get(toolCallId);
      return { id, text: `Allow ${toolName ?? "this tool"}?`, options: ["yes", "no"], metadata: { tool_call: toolCallId, tool: toolName } };
    });
  }

  take(chunk: Chunk): void {
    const { toolCallId, toolName, approvalId } = fieldsOf(chunk);
    if (toolName !== undefined) this.#names.set(toolCallId, toolName);
    if (chunk.type === "tool-approval-request") this.#open.set(toolCallId, String(approvalId));
    if (chunk.type.startsWith("tool-output-")) this.#open.delete(toolCallId);
    if (chunk.type === "tool-approval-response") for (const [call, id] of this.#open) if (id === approvalId) this.#open.delete(call);
  }
}
