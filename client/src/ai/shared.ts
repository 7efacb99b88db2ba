// A chat of the Vercel AI SDK that is the same in every tab and for every member. It needs no
// framework; React has `useSharedChat` in `@statuswire/client/react/ai`.

import type { AbstractChat, UIMessage } from "ai";
import { check, checkCallbacks } from "../checks.ts";
import type { Client } from "../client.ts";
import { callSafely } from "../events.ts";
import type { SharedChatOptions, SharedChatRequest, SharedChatView } from "./session.ts";
import { type ChatClass, share } from "./share.ts";

export { isTurnRefusal } from "../turns/turn.ts";
export type { SharedChatOptions, SharedChatRequest, SharedChatView };

export interface SharedChat<M extends UIMessage, C> {
  /** The SDK's chat. Its `stop()` cancels the current answer, whoever asked for it. */
  readonly chat: C;
  /** A new object after each change. */
  readonly current: SharedChatView<M>;
  /** Leaves the chat. The answer continues. */
  close(): void;
}

/** Makes a chat of the class, such as `Chat` of `@ai-sdk/react`, and keeps it up to date until `close`. */
export function shareChat<M extends UIMessage, C extends AbstractChat<M>>(
  Chat: ChatClass<M, C>,
  {
    client,
    onChange,
    ...options
  }: SharedChatOptions<M> & { readonly client: Client; readonly onChange?: (view: SharedChatView<M>) => void },
): SharedChat<M, C> {
  check("client", client ?? null, typeof client?.request === "function", "the result of createClient or connect");
  checkCallbacks({ onChange });
  const { chat, open } = share(Chat, () => options);
  let current: SharedChatView<M> = { isLoading: true, unsent: undefined };
  const close = open({ client, lingering: new Map() }, (view) => {
    current = view;
    callSafely(() => onChange?.(view));
  });
  return {
    chat,
    get current() {
      return current;
    },
    close,
  };
}
