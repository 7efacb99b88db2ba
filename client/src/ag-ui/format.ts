// How a turn holds AG-UI events: docs/reference/chat-format.md.

import { fieldsOf } from "../status.ts";
import type { DeltaField } from "../turns/records.ts";

/** An AG-UI event, without a dependency on its packages. */
export interface AgentEvent {
  readonly type: string;
  readonly [field: string]: unknown;
}

export interface ResumeEntry {
  readonly interruptId: string;
  readonly status: "resolved" | "cancelled";
  readonly payload?: unknown;
}

/** `metadata.format` of a turn. */
export const agUiFormat = "ag-ui";
/** The type of the records that stand for a snapshot in another part, and of the record there. */
export const snapshotType = "snapshot";
/** The type of the records that have only what differs from an earlier patch. */
export const editType = "edit";

const deltaTypes = new Set([
  "TEXT_MESSAGE_CONTENT",
  "TEXT_MESSAGE_CHUNK",
  "TOOL_CALL_ARGS",
  "TOOL_CALL_CHUNK",
  "REASONING_MESSAGE_CONTENT",
  "REASONING_MESSAGE_CHUNK",
]);
export const deltaField: DeltaField = ({ type }) => (deltaTypes.has(type) ? "delta" : undefined);

export const listOf = (value: unknown): Record<string, unknown>[] => (Array.isArray(value) ? value.map(fieldsOf) : []);

/** Whether a message, or the event that starts one, has instructions for the model. */
export const isPrompt = ({ role }: { readonly role?: unknown }): boolean => role === "system" || role === "developer";

/** Names what a snapshot replaces or a patch changes. Undefined for other events. */
export function subjectOf({ type, messageId }: AgentEvent): string | undefined {
  if (type === "STATE_SNAPSHOT" || type === "STATE_DELTA") return "state";
  if (type === "ACTIVITY_SNAPSHOT" || type === "ACTIVITY_DELTA") return `activity ${String(messageId)}`;
  return type === "MESSAGES_SNAPSHOT" ? "messages" : undefined;
}

/** The interrupts of a `RUN_FINISHED`. */
export function interruptsOf(event: AgentEvent | undefined): Record<string, unknown>[] {
  const { type, interrupts } = fieldsOf(event?.outcome);
  return type === "interrupt" ? listOf(interrupts) : [];
}

/** The answer to an interrupt's question. */
export const answerOf = ({ status, payload }: Partial<ResumeEntry>): unknown =>
  status === "cancelled" ? "no" : (payload ?? "yes");

/** Whether the agent would get the word "yes", which its `responseSchema` may not allow. */
export const isPlainYes = ({ status, payload }: Partial<ResumeEntry>): boolean =>
  status === "resolved" && payload === "yes";

const entryField = "statuswire_resume";

/**
 * The answer in a chat with `controllers`.
 * There, `"no"` must not also stand for an entry that an agent could take for consent.
 */
export function exactAnswerOf(entry: Partial<ResumeEntry>): unknown {
  const { status, payload } = entry;
  const isAmbiguous = status === "cancelled" ? payload != null : payload === "no" || entryField in fieldsOf(payload);
  return isAmbiguous ? { [entryField]: [status, payload] } : answerOf(entry);
}

export function resumeEntryOf(interruptId: string, answer: unknown): ResumeEntry {
  const entry = fieldsOf(answer)[entryField];
  if (Array.isArray(entry)) {
    return { interruptId, status: entry[0] === "resolved" ? "resolved" : "cancelled", payload: entry[1] };
  }
  return answer === "no" ? { interruptId, status: "cancelled" } : { interruptId, status: "resolved", payload: answer };
}
