// Keeps a sequence of chunks valid for the SDK, which throws at a chunk whose part it does not know.

import type { UIMessage, UIMessageChunk } from "ai";
import { fieldsOf } from "../status.ts";

/** The last chunk of an answer, apart from data. */
export const isLast = ({ type }: UIMessageChunk): boolean => type === "finish" || type === "abort" || type === "error";

/** These may come before `start` and after `finish`. */
export const isData = ({ type }: UIMessageChunk): boolean => type.startsWith("data-") || type === "message-metadata";

/** The parts of one message that chunks have begun. */
export class Parts {
  readonly #begun = new Set<string>();
  readonly #open = new Set<string>(); // text and reasoning
  #adopts = false;

  /** An answer may continue the tool calls of an earlier message. */
  constructor(messages: readonly UIMessage[] = []) {
    for (const { parts = [] } of messages) {
      for (const part of parts) if ("toolCallId" in part) this.#begun.add(`tool ${part.toolCallId}`);
    }
  }

  /** The message is in the middle of a text, or has no content yet. */
  get isIncomplete(): boolean {
    return this.#open.size > 0 || this.#begun.size === 0;
  }

  /** Chunks are missing: from now on an unknown text is this message's. */
  adopt(): void {
    this.#adopts = true;
  }

  /** Nothing for a chunk of another message's part; otherwise the chunk, after a start if its text is not open. */
  accept(chunk: UIMessageChunk): UIMessageChunk[] {
    const { type } = chunk;
    const { id, toolCallId } = fieldsOf(chunk);
    if (type === "finish-step") this.#open.clear();
    if (type.startsWith("tool-") && toolCallId !== undefined) {
      if (type === "tool-input-start") this.#begun.add(`input ${toolCallId}`);
      if (type === "tool-input-start" || type === "tool-input-available" || type === "tool-input-error") {
        this.#begun.add(`tool ${toolCallId}`);
      }
      const needed = type === "tool-input-delta" ? "input" : "tool";
      return this.#begun.has(`${needed} ${toolCallId}`) ? [chunk] : [];
    }
    const [, kind, step] = /^(text|reasoning)-(start|delta|end)$/.exec(type) ?? [];
    if (kind === undefined) return [chunk];
    const key = `${kind} ${id}`;
    if (step === "end") return this.#open.delete(key) ? [chunk] : [];
    if (this.#open.has(key)) return [chunk];
    if (step === "delta" && !this.#begun.has(key) && !this.#adopts) return [];
    this.#begun.add(key);
    this.#open.add(key);
    return step === "start" ? [chunk] : [{ type: `${kind}-start`, id } as UIMessageChunk, chunk];
  }
}

/**
 * In a replay the SDK clears the message at the first `start`, and again at one with another id.
 * So a replay begins with a `start` of its own, and the real ones pass through `withoutId`.
 */
export function replayStart(stored: readonly UIMessageChunk[], fallbackId?: string): UIMessageChunk {
  const messageId = stored.find((chunk) => chunk.type === "start")?.messageId ?? fallbackId;
  return messageId === undefined ? { type: "start" } : { type: "start", messageId };
}

export function withoutId(chunk: UIMessageChunk): UIMessageChunk {
  if (chunk.type !== "start") return chunk;
  const copy = { ...chunk };
  delete copy.messageId;
  return copy;
}
