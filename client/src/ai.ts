// A transport for the chats of the Vercel AI SDK: what a run says comes as statuses, and
// not as the answer to a request. So it goes on while nobody looks, and is there again
// after a reload, in another tab, and on another device.

import type { ChatTransport, UIMessage, UIMessageChunk } from "ai";
import type { Client, Conversation } from "./client.ts";
import type { Subscription } from "./subscription.ts";

/** What the SDK hands to a transport to send. */
export type ChatRequest<M extends UIMessage = UIMessage> = Parameters<ChatTransport<M>["sendMessages"]>[0];

export interface ChatTransportOptions<M extends UIMessage = UIMessage> {
  readonly client: Client;
  /** Asks the application's back end to begin a run, and returns when it has agreed. What it throws is the chat's error. */
  readonly send: (request: ChatRequest<M>) => Promise<unknown>;
  /** Of the statuses that bring the run. Default `engine`. */
  readonly category?: string;
  /** How old a run may be that is looked for after a reload. Default an hour. */
  readonly longestRunMillis?: number;
}

/** The metadata of a status that is a part of a run. */
interface Part {
  readonly chunk?: UIMessageChunk;
}

/** The conversation has the chat's id. */
export function chatTransport<M extends UIMessage = UIMessage>(options: ChatTransportOptions<M>): ChatTransport<M> {
  const { client, send, category = "engine", longestRunMillis = 3_600_000 } = options;
  return {
    resumeStreamIsReplay: true,

    async sendMessages(request) {
      const { chatId, abortSignal } = request;
      // Before it begins: its first words would be missed.
      const subscription = await client.conversation<Part>(chatId).subscribe([category], signalOf(abortSignal));
      try {
        await send(request);
      } catch (error) {
        subscription.unsubscribe();
        throw error;
      }
      return streamOf(follow(subscription, []));
    },

    async reconnectToStream({ chatId, abortSignal }) {
      const conversation = client.conversation<Part>(chatId);
      const { epoch, snapshot } = await conversation.join();
      const last = snapshot.statuses.find((status) => status.category === category);
      if (last === undefined || isLast((last.metadata as Part | undefined)?.chunk) || longestRunMillis <= 0) return null;
      const begun = await lastRun(conversation, category, snapshot.upTo, Math.min(Math.ceil(longestRunMillis), Number.MAX_SAFE_INTEGER), abortSignal);
      if (begun.length === 0) return null;
      const from = { epoch, after: snapshot.upTo, seen: {} };
      return streamOf(follow(await conversation.subscribe([category], { from, ...signalOf(abortSignal) }), begun));
    },
  };
}

const signalOf = (signal: AbortSignal | undefined): { signal?: AbortSignal } => (signal === undefined ? {} : { signal });

/** Behind these nothing comes. */
const isLast = (chunk: UIMessageChunk | undefined): boolean => chunk?.type === "finish" || chunk?.type === "abort" || chunk?.type === "error";

/** What the run under way has said up to a sequence. */
async function lastRun(conversation: Conversation<Part>, category: string, upTo: number, maxAgeMillis: number, signal: AbortSignal | undefined): Promise<UIMessageChunk[]> {
  let run: UIMessageChunk[] = [];
  for await (const { sequence, metadata } of conversation.history({ categories: [category], maxAgeMillis, ...signalOf(signal) })) {
    if (sequence > upTo) break;
    const chunk = metadata?.chunk;
    if (chunk?.type === "start") run = [chunk];
    else if (chunk !== undefined && run.length > 0) run.push(chunk);
  }
  return run;
}

/** A run from its first word to its last: the rest of an earlier one is left out. */
async function* follow(subscription: Subscription<Part>, begun: readonly UIMessageChunk[]): AsyncGenerator<UIMessageChunk, void, void> {
  yield* begun;
  let hasBegun = begun.length > 0;
  for await (const { metadata } of subscription) {
    const chunk = metadata?.chunk;
    if (chunk === undefined || !(hasBegun ||= chunk.type === "start")) continue;
    yield chunk;
    if (isLast(chunk)) return;
  }
}

function streamOf(chunks: AsyncGenerator<UIMessageChunk, void, void>): ReadableStream<UIMessageChunk> {
  return new ReadableStream({
    async pull(controller) {
      const { value, done } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    async cancel() {
      await chunks.return();
    },
  });
}
