// What an agent has begun and not ended. The AG-UI client rejects a `RUN_FINISHED` while anything
// is open, and models reject a transcript with a tool call that has no result.

import { type AgentEvent, listOf } from "./format.ts";

/** By the type of the opening event: the closing one, and the field that has their id. */
const pairs = new Map<string, readonly [string, string]>([
  ["TEXT_MESSAGE_START", ["TEXT_MESSAGE_END", "messageId"]],
  ["TOOL_CALL_START", ["TOOL_CALL_END", "toolCallId"]],
  ["REASONING_START", ["REASONING_END", "messageId"]],
  ["REASONING_MESSAGE_START", ["REASONING_MESSAGE_END", "messageId"]],
  ["STEP_STARTED", ["STEP_FINISHED", "stepName"]],
  ["SUBAGENT_STARTED", ["SUBAGENT_FINISHED", "subagentRunId"]],
]);
const idFields = new Map(pairs.values());

const keyOf = (type: string, event: AgentEvent): string => JSON.stringify([type, event[idFields.get(type) ?? ""], type === "STEP_FINISHED" ? event.subagentRunId : undefined]);

export class Unfinished {
  readonly #ends = new Map<string, AgentEvent>();
  readonly #calls = new Set<unknown>(); // without a result

  take(event: AgentEvent): void {
    const { type, toolCallId, subagentRunId } = event;
    const [end, field = ""] = pairs.get(type) ?? [];
    const closing = type === "SUBAGENT_ERROR" ? "SUBAGENT_FINISHED" : type;
    if (end !== undefined) this.#ends.set(keyOf(end, event), { type: end, [field]: event[field], ...(subagentRunId !== undefined && { subagentRunId }) });
    else if (idFields.has(closing)) this.#ends.delete(keyOf(closing, event));
    if (event.toolCallName !== undefined && toolCallId !== undefined) this.#calls.add(toolCallId);
    if (type === "TOOL_CALL_RESULT") this.#calls.delete(toolCallId);
    if (type !== "MESSAGES_SNAPSHOT") return;
    const messages = listOf(event.messages);
    const kept = new Set(messages.flatMap(({ toolCalls }) => listOf(toolCalls).map(({ id }) => id)));
    for (const message of messages) kept.delete(message.toolCallId);
    for (const id of this.#calls) if (!kept.has(id)) this.#calls.delete(id);
  }

  /** The events that close everything, innermost first. */
  ends(): AgentEvent[] {
    // oxlint-disable-next-line unicorn/no-array-reverse -- the array is new, and React Native lacks toReversed
    return [...this.#ends.values()].reverse();
  }

  /** For a turn that nothing will continue. */
  results(): AgentEvent[] {
    const content = "The answer ended before this tool returned. It may or may not have run.";
    return [...this.#calls].map((toolCallId) => ({ type: "TOOL_CALL_RESULT", messageId: `${String(toolCallId)}-result`, toolCallId, content }));
  }
}
