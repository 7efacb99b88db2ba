// What the parts of the transport share: its settings, and the stream that the SDK reads.

import type { UIMessageChunk } from "ai";
import type { Client } from "../client.ts";
import { deferred } from "../deferred.ts";

export interface Settings {
  readonly client: Client;
  readonly category: string;
  readonly longestRunMillis: number;
  readonly silenceMillis: number;
}

/** Calls the listener when the signal is aborted, or now if it has been. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal?.aborted) listener();
  else signal?.addEventListener("abort", listener, { once: true });
}

export const signalOf = (signal: AbortSignal | undefined): { signal?: AbortSignal } =>
  signal === undefined ? {} : { signal };

const isPlainDelta = (
  chunk: UIMessageChunk | undefined,
): chunk is Extract<UIMessageChunk, { type: "text-delta" | "reasoning-delta" }> =>
  (chunk?.type === "text-delta" || chunk?.type === "reasoning-delta") && chunk.providerMetadata === undefined;

export class Output {
  readonly stream: ReadableStream<UIMessageChunk>;
  readonly #ending = new AbortController();
  #queue: UIMessageChunk[] = [];
  #changed = deferred<void>();
  #error: unknown;
  #isCancelled = false;

  /** The stream ends, without an error, when `stop` is aborted. */
  constructor(stop: AbortSignal | undefined) {
    this.stream = new ReadableStream(
      {
        pull: (controller) => this.#pull(controller),
        cancel: () => {
          this.#isCancelled = true;
          this.end();
        },
      },
      { highWaterMark: 0 },
    );
    onAbort(stop, () => this.end());
  }

  /** Aborted when it takes no more chunks. */
  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  push(chunk: UIMessageChunk): void {
    if (this.ended.aborted) return;
    // The SDK copies and renders the message for each chunk, so deltas that wait are joined.
    const last = this.#queue.at(-1);
    if (isPlainDelta(last) && isPlainDelta(chunk) && last.type === chunk.type && last.id === chunk.id) {
      this.#queue.splice(-1, 1, { ...last, delta: last.delta + chunk.delta });
    } else this.#queue.push(chunk);
    this.#changed.resolve();
  }

  /** The reader gets the error after the chunks before it. */
  end(error?: unknown): void {
    if (this.ended.aborted) return;
    this.#error = error;
    this.#ending.abort();
    this.#changed.resolve();
  }

  async #pull(controller: ReadableStreamDefaultController<UIMessageChunk>): Promise<void> {
    if (this.#queue.length === 0 && !this.ended.aborted) await (this.#changed = deferred()).promise;
    if (this.#isCancelled) return;
    const chunks = this.#queue;
    this.#queue = [];
    for (const chunk of chunks) controller.enqueue(chunk);
    if (chunks.length > 0) return;
    if (this.#error === undefined) controller.close();
    else controller.error(this.#error);
  }
}
