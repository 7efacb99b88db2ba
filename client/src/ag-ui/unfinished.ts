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

const keyOf = (type: string, event: AgentEvent): string =>
  JSON.stringify([type, event[idFields.get(type) ?? ""], type === "STEP_FINISHED" ? event.subagentRunId : undefined]);

/** The tool calls in these messages that have no result. */
export function openCallsOf(given: unknown): Set<unknown> {
  const messages = listOf(given);
  const calls = new Set(messages.flatMap(({ toolCalls }) => listOf(toolCalls).map(({ id }) => id)));
  for (const { toolCallId } of messages) calls.delete(toolCallId);
  return calls;
}

export class Unfinished {
  readonly #ends = new Map<string, AgentEvent>();
  readonly #calls = new Set<unknown>(); // without a result
  readonly #inherited: Set<unknown>; // the same, from the turn before

  constructor(messages: unknown) {
    this.#inherited = openCallsOf(messages);
  }

  take(event: AgentEvent): void {
    const { type, toolCallId, subagentRunId } = event;
    const [end, field = ""] = pairs.get(type) ?? [];
    const closing = type === "SUBAGENT_ERROR" ? "SUBAGENT_FINISHED" : type;
    if (end !== undefined) {
      this.#ends.set(keyOf(end, event), {
        type: end,
        [field]: event[field],
        ...(subagentRunId !== undefined && { subagentRunId }),
      });
    } else if (idFields.has(closing)) this.#ends.delete(keyOf(closing, event));
    if (event.toolCallName !== undefined && toolCallId !== undefined) this.#calls.add(toolCallId);
    const kept = type === "MESSAGES_SNAPSHOT" ? openCallsOf(event.messages) : undefined;
    for (const calls of [this.#calls, this.#inherited]) {
      if (type === "TOOL_CALL_RESULT") calls.delete(toolCallId);
      if (kept) for (const id of calls) if (!kept.has(id)) calls.delete(id);
    }
  }

  /** The events that close everything, innermost first. */
  ends(): AgentEvent[] {
    // oxlint-disable-next-line unicorn/no-array-reverse -- the array is new, and React Native lacks toReversed
    return [...this.#ends.values()].reverse();
  }

  /** For a turn that nothing will continue. One that has failed leaves the calls that it inherited to the next try. */
  results(hasFailed: boolean): AgentEvent[] {
    const content = "The answer ended before this tool returned. It may or may not have run.";
    return [...new Set([...(hasFailed ? [] : this.#inherited), ...this.#calls])].map((toolCallId) => ({
      type: "TOOL_CALL_RESULT",
      messageId: `${String(toolCallId)}-result`,
      toolCallId,
      content,
    }));
  }
}
