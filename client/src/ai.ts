// A transport for the chats of the Vercel AI SDK. An answer is a run, not the response to
// a request, so it continues while no page is open and is there after a reload, in
// another tab and on another device. Back ends that publish each chunk as a status work too.

import type { ChatTransport, UIMessage } from "ai";
import { resume } from "./ai/resume.ts";
import { Sender } from "./ai/send.ts";
import { check } from "./checks.ts";
import type { Client } from "./client.ts";

/** What the SDK hands to a transport to send. */
export type ChatRequest<M extends UIMessage = UIMessage> = Parameters<ChatTransport<M>["sendMessages"]>[0] & {
  /** Added by the transport: the id for the answer's run. */
  readonly runId?: string;
};

export interface ChatTransportOptions<M extends UIMessage = UIMessage> {
  readonly client: Client;
  /** Asks the application's back end to start the run `runId`, and returns when it has agreed. What it throws is the chat's error. */
  readonly send: (request: ChatRequest<M>) => Promise<unknown>;
  /** Of chunks that are published without a run. Default `engine`. */
  readonly category?: string;
  /** How old an answer without a run may be that is looked for after a reload. Default an hour; 0 resumes nothing. */
  readonly longestRunMillis?: number;
  /** The chat fails when no run starts, or an answer without a run is silent, for so long. Default an hour. */
  readonly silenceMillis?: number;
}

/** The conversation has the chat's id. */
export function chatTransport<M extends UIMessage = UIMessage>(options: ChatTransportOptions<M>): ChatTransport<M> {
  const { client, send, category = "engine", longestRunMillis = 3_600_000, silenceMillis = 3_600_000 } = options;
  check("silenceMillis", silenceMillis, silenceMillis > 0, "a positive number");
  const settings = { client, category, longestRunMillis, silenceMillis };
  const sender = new Sender(settings);
  const resumes = new Map<string, object>(); // by chat, the newest call
  return {
    resumeStreamIsReplay: true,

    sendMessages: (request) => sender.send(request, (runId) => send({ ...request, runId })),

    async reconnectToStream({ chatId, abortSignal }) {
      const call = {};
      resumes.set(chatId, call);
      if (longestRunMillis <= 0) return null;
      // The SDK also aborts a resume just before it begins another. That is not a stop.
      return resume(settings, chatId, abortSignal, () => resumes.get(chatId) !== call);
    },
  };
}
