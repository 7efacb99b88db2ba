// The back end of `chatTransport`: writes an AI SDK message stream to a run.

import { type Chunk, ChunkEncoder, chatFormat, chatPart } from "../ai/format.ts";
import { unlessAborted } from "../deferred.ts";
import { randomId } from "../id.ts";
import type { Publisher } from "./publisher.ts";
import type { RunOptions, WorkerRun } from "./run.ts";

/** What `toUIMessageStream` or `createUIMessageStream` returns. */
export type ChatChunks = ReadableStream<Chunk> | AsyncIterable<Chunk>;

export interface StreamChatOptions extends Omit<RunOptions, "id"> {
  /** The conversation. */
  readonly chatId: string;
  /** From the transport's `send`. Without it, a chat takes the next run that starts. */
  readonly runId?: string | undefined;
  /** The chat shows an error when the worker is silent for so long. Default 30 s. */
  readonly timeoutMillis?: number | undefined;
  /** Of the deltas. Default `engine`. */
  readonly category?: string;
  /** Receives what `produce` or its stream throws, and returns the text for users. By default the error is logged and hidden from them. */
  readonly onError?: (error: unknown) => string;
}

export interface ChatRun {
  readonly id: string;
  /** Resolves when this worker is done, and never rejects. In a serverless function, pass it to `waitUntil`. */
  readonly finished: Promise<void>;
}

/**
 * Starts a run and resolves; the answer continues in the background. The run fails if the
 * stream throws or has an `error` chunk. A repeated `runId` does not call `produce` again.
 */
export async function streamChat(publisher: Publisher, options: StreamChatOptions, produce: (run: WorkerRun) => ChatChunks | PromiseLike<ChatChunks>): Promise<ChatRun> {
  const { chatId, runId, category, onError = logError, metadata, timeoutMillis = 30_000, ...rest } = options;
  const worker = randomId();
  const run = await publisher.startRun(chatId, { ...rest, id: runId, timeoutMillis, metadata: { ...metadata, format: chatFormat, worker } });
  return { id: run.id, finished: run.metadata.worker === worker ? answer(run, produce, category, onError) : run.release() };
}

async function answer(run: WorkerRun, produce: (run: WorkerRun) => ChatChunks | PromiseLike<ChatChunks>, category: string | undefined, onError: (error: unknown) => string): Promise<void> {
  const part = run.part(chatPart, { category });
  const encoder = new ChunkEncoder();
  let error: string | undefined;
  try {
    for await (const chunk of untilAborted(Promise.resolve(produce(run)), run.signal)) {
      part.write(encoder.encode(chunk));
      if (chunk.type === "error") error ??= String((chunk as { errorText?: unknown }).errorText);
    }
  } catch (thrown) {
    if (!run.signal.aborted) error = report(onError, thrown);
  }
  await run.end({ error }).catch((failure: unknown) => report(onError, failure));
}

/** Stops at the signal even if the stream ignores it. */
async function* untilAborted(pending: Promise<ChatChunks>, signal: AbortSignal): AsyncGenerator<Chunk, void, void> {
  const opening = pending.then(iteratorOf);
  try {
    const iterator = await unlessAborted(opening, signal);
    while (!signal.aborted) {
      const next = await unlessAborted(iterator.next(), signal);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    opening.then((iterator) => iterator.return?.()).catch(() => {});
  }
}

function iteratorOf(chunks: ChatChunks): AsyncIterator<Chunk, unknown> {
  if (!("getReader" in chunks)) return chunks[Symbol.asyncIterator]();
  const reader = chunks.getReader();
  return { next: () => reader.read() as Promise<IteratorResult<Chunk, unknown>>, return: async () => ({ done: true, value: await reader.cancel() }) };
}

const hidden = "An error occurred.";

function logError(error: unknown): string {
  console.error(error);
  return hidden;
}

function report(onError: (error: unknown) => string, error: unknown): string {
  try {
    return onError(error) || hidden;
  } catch (thrown) {
    return logError(thrown);
  }
}
