// Makes one of the SDK's chats, and routes what the user does with it to the current session.

import type { AbstractChat, ChatInit, UIMessage } from "ai";
import { check } from "../checks.ts";
import { ClosedError } from "../errors.ts";
import type { Host } from "../runs/tracker.ts";
import { Session, type SharedChatOptions, type SharedChatView } from "./session.ts";
import { setStatus } from "./state.ts";

export type ChatClass<M extends UIMessage, C extends AbstractChat<M>> = new (init: ChatInit<M>) => C;

export interface Share<M extends UIMessage, C> {
  readonly chat: C;
  /** Follows the conversation until the result is called. */
  open(host: Host, onChange: (view: SharedChatView<M>) => void): () => void;
  /** A request in the same task that follows a cut is an edit. */
  expectEdit(): void;
}

/** Connects to nothing yet. Callbacks are taken from the options each time they are needed. */
export function share<M extends UIMessage, C extends AbstractChat<M>>(
  Chat: ChatClass<M, C>,
  options: () => SharedChatOptions<M>,
): Share<M, C> {
  const { send, loadMessages, turns, silenceMillis, ...init } = options();
  check("id", init.id ?? null, typeof init.id === "string", "the id of a conversation");
  check("send", send ?? null, typeof send === "function", "a function that calls your back end");
  check("loadMessages", loadMessages, typeof loadMessages === "function", "a function that returns the saved messages");
  check(
    "turns",
    turns,
    Number.isInteger(turns) && Number(turns) >= 1 && Number(turns) <= 100,
    "an integer from 1 to 100",
  );
  check("silenceMillis", silenceMillis, Number(silenceMillis) > 0, "a positive number");
  let session: Session<M> | undefined;
  let previous: Session<M> | undefined; // React closes a chat that it hides, and opens it again
  let failure: Error | undefined; // why there can be none
  let expectsEdit = false;
  const senders: (Session<M> | undefined)[] = []; // of the requests that have not finished
  const chat = new Chat({
    ...init,
    transport: {
      async sendMessages(request) {
        // React runs the effects of children first, and in development every effect twice.
        await Promise.resolve();
        senders.push(session);
        if (session === undefined) throw failure ?? new ClosedError("the chat is closed");
        return session.send(request, expectsEdit);
      },
      reconnectToStream: async () => null,
    },
    onToolCall: (call) => options().onToolCall?.(call),
    onData: (part) => options().onData?.(part),
    onError: (error) => (session ? session.fail(error) : options().onError?.(error)),
    sendAutomaticallyWhen: (state) => options().sendAutomaticallyWhen?.(state) ?? false,
    onFinish(outcome) {
      senders.shift()?.finished(outcome.isAbort);
      options().onFinish?.(outcome);
    },
  });
  const { stop, addToolOutput, clearError } = chat;
  chat.stop = async () => {
    await Promise.all([session?.stop(), stop()]);
    await session?.show(); // the SDK's queue reads the status next
  };
  chat.resumeStream = async () => session?.refresh();
  chat.addToolApprovalResponse = async (decision) =>
    session?.decide(decision.id, decision.approved, decision.reason, decision.options);
  chat.addToolOutput = chat.addToolResult = (result) => {
    const { toolCallId, state = "output-available", output, errorText } = result;
    session?.keepOutput(toolCallId, { state, output, errorText }, result.options);
    return addToolOutput(result);
  };
  chat.clearError = () => {
    clearError();
    session?.clearError();
  };
  // SDK 7 adds this, and it calls `stop`.
  if ("dispose" in chat) chat.dispose = async () => session?.close();
  return {
    chat,
    expectEdit() {
      expectsEdit = true;
      setTimeout(() => (expectsEdit = false));
    },
    open(host, onChange) {
      try {
        session = new Session(host, chat, options, onChange, previous);
      } catch (error) {
        // An invalid id often comes from the page's address. As with the hooks, it is shown and not thrown.
        setStatus(chat, "error", (failure = error as Error));
        onChange({ isLoading: false, unsent: undefined });
        return () => {};
      }
      const opened = session;
      previous = opened;
      return () => {
        opened.close();
        if (session === opened) session = undefined;
      };
    },
  };
}
