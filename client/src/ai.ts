// A transport for the chats of the Vercel AI SDK. An answer is a run, not the response to
// a request, so it continues while no page is open and is there after a reload, in
// another tab and on another device. Back ends that publish each chunk as a status work too.

import type { ChatTransport, UIMessage } from "ai";
import { findPending } from "./ai/decide.ts";
import { Ending } from "./ai/ending.ts";
import { withDecisions } from "./ai/parts.ts";
import { RejectedDecisions } from "./ai/previous.ts";
import { resume } from "./ai/resume.ts";
import { isChatRun } from "./ai/run.ts";
import { Sender } from "./ai/send.ts";
import { bad, check } from "./checks.ts";
import type { Client } from "./client.ts";
import { runsOf } from "./runs.ts";
import { fieldsOf } from "./status.ts";
import { cancelRun } from "./turns/cancel.ts";
import { approvalLabel } from "./turns/turn.ts";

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

export interface StatuswireChatTransport<M extends UIMessage = UIMessage> extends ChatTransport<M> {
  /**
   * Cancels the chat's answer, whoever asked for it, also one that has not started yet, and a pending decision.
   * A Stop button must call it: the SDK's `stop()` only ends the reading. Rejects if this user may not cancel it.
   */
  cancel(chatId: string): Promise<void>;
}

/** The conversation has the chat's id. */
export function chatTransport<M extends UIMessage = UIMessage>(options: ChatTransportOptions<M>): StatuswireChatTransport<M> {
  const { client, send, category = "engine", longestRunMillis = 3_600_000, silenceMillis = 3_600_000 } = options;
  check("silenceMillis", silenceMillis, silenceMillis > 0, "a positive number");
  if (fieldsOf(options).stopCancels) bad("stopCancels was removed: let your Stop button call transport.cancel(chatId)");
  const settings = { client, category, longestRunMillis, silenceMillis };
  const sender = new Sender(settings);
  const sends = new Map<string, Ending>(); // by chat, the newest call
  const rejected = new RejectedDecisions();
  return {
    resumeStreamIsReplay: true,

    async sendMessages(request) {
      const ending = new Ending(request.abortSignal);
      sends.set(request.chatId, ending);
      const start = (runId: string, abortSignal = request.abortSignal): Promise<unknown> => {
        ending.runId = runId;
        return send({ ...request, messages: rejected.withdraw(request.messages).map(withDecisions), runId, abortSignal });
      };
      return sender.send({ ...request, ending }, start).catch((error: unknown) => {
        rejected.add(request.messages.at(-1));
        throw error;
      });
    },

    async reconnectToStream({ chatId, abortSignal }) {
      return longestRunMillis <= 0 ? null : resume(settings, chatId, abortSignal);
    },

    async cancel(chatId) {
      const own = sends.get(chatId)?.stop();
      sends.delete(chatId);
      const { runs } = await runsOf(client, chatId).list({ states: ["running", "waiting"], limit: 100 });
      // What this page sends after the Stop may have started by now.
      const open = runs.filter((run) => isChatRun(run) && run.id !== sends.get(chatId)?.runId);
      const pending = runs.some(({ exclusive }) => exclusive === approvalLabel) ? await findPending(runsOf(client, chatId)) : undefined;
      if (pending?.canControl) {
        open.push(pending);
        rejected.addIds(Object.keys(pending.questions));
      }
      const refusal = (await Promise.all([own, ...open.map(({ id }) => cancelRun(client, chatId, id))])).flat().find(Boolean);
      if (refusal !== undefined) throw refusal;
    },
  };
}
