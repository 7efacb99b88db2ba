// A run may continue a message, after an approval or a tool that ran in the page. Its chunks then
// make sense only after those of the message so far, which this file provides.

import type { UIMessage, UIMessageChunk } from "ai";
import type { Run } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { approvalRunOf, continuationIdOf, inputOf } from "../turns/turn.ts";
import { ChunkReader } from "./reader.ts";
import { isTransient } from "./transient.ts";

/** The chat run before another one. Its text is needed only with `parts`. */
export type Previous = (run: Run, parts: boolean) => Promise<Run | undefined>;

export interface Beginning {
  readonly id: string;
  readonly chunks: readonly UIMessageChunk[];
}

function messageOf(message: unknown): UIMessage | undefined {
  const { id, role, parts } = fieldsOf(message);
  if (typeof id !== "string" || (role !== "user" && role !== "assistant") || !Array.isArray(parts)) return undefined;
  return { ...(message as UIMessage), parts: parts.filter((part) => typeof fieldsOf(part).type === "string") };
}

export interface StoredRequest {
  /** The message that it ended with. */
  readonly sent: UIMessage | undefined;
  /** The messages before it that the user has changed. */
  readonly earlier: readonly UIMessage[];
  readonly changes: unknown;
  /** The id of the message before `sent`; null if there was none, and undefined if the back end does not say. */
  readonly follows?: unknown;
}

/** As much of a turn's request as the back end has stored. */
export function requestOf(run: Run): StoredRequest {
  const { messages, changes, follows } = fieldsOf(inputOf(run));
  const all = Array.isArray(messages) ? messages.map(messageOf) : [];
  return { sent: all.at(-1), earlier: all.slice(0, -1).flatMap((message) => message ?? []), changes, follows };
}

export const sentMessageOf = (run: Run): UIMessage | undefined => requestOf(run).sent;

/** The run's id names the message unless the back end does, so all tabs and replays agree. */
export const messageIdOf = (run: Run, chunks: readonly UIMessageChunk[]): string =>
  chunks.find((chunk) => chunk.type === "start")?.messageId ?? run.id;

/** Whether these first chunks of a run show if it continues a message. */
export const isTelling = (chunks: readonly UIMessageChunk[]): boolean =>
  chunks.some(({ type }) => type !== "start" && type !== "message-metadata" && !type.startsWith("data-"));

/** The message that a run continues, as chunks. Without a stored input, that is inferred from the runs before. */
export async function beginningOf(
  run: Run,
  chunks: readonly UIMessageChunk[],
  previous: Previous,
): Promise<Beginning | undefined> {
  if (inputOf(run) !== undefined) {
    const message = sentMessageOf(run);
    return message?.role === "assistant" ? { id: message.id, chunks: chunksOf(message) } : undefined;
  }
  const named = chunks.find((chunk) => chunk.type === "start")?.messageId;
  const foreign = foreignCallsOf(chunks);
  const before = await continuedRun(run, named, foreign, previous);
  if (before === undefined) return undefined;
  const own = new ChunkReader({ isForMessage: true }).read(before);
  const earlier = await beginningOf(before, own, previous);
  const all = [...(earlier?.chunks ?? []), ...own.filter(({ type }) => type !== "error" && type !== "abort")];
  const denied = new Set(chunks.flatMap((chunk) => (chunk.type === "tool-output-denied" ? [chunk.toolCallId] : [])));
  const restored = all.flatMap((chunk): UIMessageChunk[] => {
    if (isTransient(chunk)) return [];
    if (chunk.type !== "tool-approval-request" || !foreign.has(chunk.toolCallId)) return [chunk];
    return [
      chunk,
      as({ type: "tool-approval-response", approvalId: chunk.approvalId, approved: !denied.has(chunk.toolCallId) }),
    ];
  });
  return { id: named ?? earlier?.id ?? messageIdOf(before, own), chunks: restored };
}

/** Answers to other requests may lie in between. Only a tool's output shows that it is worth looking past them. */
async function continuedRun(
  run: Run,
  named: string | undefined,
  foreign: ReadonlySet<unknown>,
  previous: Previous,
): Promise<Run | undefined> {
  const isLinked = (other: Run): boolean =>
    run.id === continuationIdOf(approvalRunOf(other) ?? "") ||
    (named !== undefined && (named === other.id || named === fieldsOf(other.result).message));
  if (foreign.size === 0) {
    const summary = await previous(run, false);
    return summary && isLinked(summary) ? previous(run, true) : undefined;
  }
  const hasCall = (other: Run): boolean =>
    [...(sentMessageOf(other)?.parts ?? []), ...new ChunkReader({ isForMessage: true }).read(other)].some((one) =>
      foreign.has(fieldsOf(one).toolCallId),
    );
  let before = await previous(run, true);
  while (before !== undefined && !isLinked(before) && !hasCall(before)) before = await previous(before, true);
  return before;
}

/**
 * A beginning as a page's chat may get it. The page has had these calls before, and at `tool-input-available`
 * the SDK would call `onToolCall` again.
 * A call whose result only another tab knew is left out: it would stay open for ever.
 */
export function withoutToolCallbacks(
  beginning: readonly UIMessageChunk[],
  following: readonly UIMessageChunk[],
): UIMessageChunk[] {
  const callsWith = (type: RegExp): Set<unknown> =>
    new Set(
      [...beginning, ...following].filter((chunk) => type.test(chunk.type)).map((chunk) => fieldsOf(chunk).toolCallId),
    );
  const continued = callsWith(/^tool-(output-|approval-request)/);
  const succeeded = callsWith(/^tool-output-available/);
  const ids = new Set<unknown>(
    beginning.flatMap((chunk) =>
      chunk.type === "tool-input-available" && !chunk.providerExecuted ? [chunk.toolCallId] : [],
    ),
  );
  return beginning.flatMap((chunk) => {
    const { toolCallId } = fieldsOf(chunk);
    if (!ids.has(toolCallId)) return [chunk];
    if (!continued.has(toolCallId)) return [];
    if (chunk.type !== "tool-input-available") return [chunk];
    return succeeded.has(toolCallId) ? streamedCall(fieldsOf(chunk)) : [unreportedCall(chunk)];
  });
}

/**
 * Streamed input stays in the message as `rawInput` unless the tool succeeds, and no chunk removes it. SDK 6 and 7
 * read `providerExecuted` once for the message, and then again to skip `onToolCall`. plain-chats.mjs
 * tests this with both.
 */
function unreportedCall(chunk: UIMessageChunk): UIMessageChunk {
  const { providerExecuted } = fieldsOf(chunk);
  let reads = 0;
  return Object.defineProperty({ ...chunk }, "providerExecuted", { get: () => reads++ > 0 || providerExecuted });
}

/** The tool calls that get an output in these chunks without having begun in them. */
function foreignCallsOf(chunks: readonly UIMessageChunk[]): Set<unknown> {
  const callsOf = (prefix: string): unknown[] =>
    chunks.filter(({ type }) => type.startsWith(prefix)).map((chunk) => fieldsOf(chunk).toolCallId);
  const begun = new Set(callsOf("tool-input-"));
  return new Set(callsOf("tool-output-").filter((call) => !begun.has(call)));
}

/** Some of these chunks exist only in version 7 of the SDK. Version 6 skips them. */
const as = (chunk: object): UIMessageChunk =>
  Object.fromEntries(Object.entries(chunk).filter(([, value]) => value !== undefined)) as UIMessageChunk;

const streamedCall = ({ input, ...call }: Record<string, unknown>): UIMessageChunk[] => [
  as({ ...call, type: "tool-input-start" }),
  as({ type: "tool-input-delta", toolCallId: call.toolCallId, inputTextDelta: JSON.stringify(input) ?? "" }),
];

export function chunksOf({ parts, metadata }: UIMessage): UIMessageChunk[] {
  const chunks = parts.flatMap((part, index): UIMessageChunk[] => {
    const { text, providerMetadata, citations, id = `restored-${index}` } = fieldsOf(part);
    if (part.type === "step-start") return [{ type: "start-step" }];
    if ("toolCallId" in part) return toolChunksOf(fieldsOf(part));
    if (part.type !== "text" && part.type !== "reasoning") return [as(part)];
    return [
      as({ type: `${part.type}-start`, id, providerMetadata }),
      as({ type: `${part.type}-delta`, id, delta: text }),
      as({ type: `${part.type}-end`, id, citations }),
    ];
  });
  return metadata === undefined ? chunks : [{ type: "message-metadata", messageMetadata: metadata }, ...chunks];
}

function toolChunksOf(part: Record<string, unknown>): UIMessageChunk[] {
  const { type, state, toolCallId, input, output, errorText, preliminary, title, toolMetadata, providerExecuted } =
    part;
  const dynamic = type === "dynamic-tool" || undefined;
  const toolName = dynamic ? part.toolName : String(type).slice("tool-".length);
  const call = {
    toolCallId,
    toolName,
    input,
    dynamic,
    title,
    toolMetadata,
    providerExecuted,
    providerMetadata: part.callProviderMetadata,
  };
  const chunks = state === "input-streaming" ? streamedCall(call) : [as({ ...call, type: "tool-input-available" })];
  const { id: approvalId, approved, reason, requestReason, descriptor, ...request } = fieldsOf(part.approval);
  if (approvalId !== undefined) {
    chunks.push(
      as({
        ...request,
        type: "tool-approval-request",
        toolCallId,
        approvalId,
        reason: requestReason,
        approvalDescriptor: descriptor,
      }),
    );
  }
  if (approved !== undefined) chunks.push(as({ type: "tool-approval-response", approvalId, approved, reason }));
  const result = { toolCallId, providerMetadata: part.resultProviderMetadata };
  if (state === "output-available") chunks.push(as({ ...result, type: "tool-output-available", output, preliminary }));
  if (state === "output-error") chunks.push(as({ ...result, type: "tool-output-error", errorText }));
  if (state === "output-denied") chunks.push(as({ toolCallId, type: "tool-output-denied" }));
  return chunks;
}
