"use client";
// The AI SDK's `useChat` for a chat that is the same in every tab, below a StatuswireProvider.
// On a server it connects to nothing.

import { Chat, useChat, type UseChatHelpers } from "@ai-sdk/react";
import type { UIMessage } from "ai";
import { useCallback, useEffect, useState } from "react";
import type { SharedChatOptions, SharedChatRequest, SharedChatView } from "../ai/session.ts";
import { share } from "../ai/share.ts";
import type { Site } from "../stores/site.ts";
import { useSite } from "./site.ts";

export { isTurnRefusal } from "../turns/turn.ts";
export type { SharedChatOptions, SharedChatRequest, SharedChatView };

const loading = { isLoading: true, unsent: undefined };

function create<M extends UIMessage>(site: Site, first: SharedChatOptions<M>) {
  let options = first;
  const shared = share<M, Chat<M>>(Chat, () => options);
  return { ...shared, site, id: first.id, update: (next: SharedChatOptions<M>): void => void (options = next) };
}

/** `stop()` cancels the current answer, whoever asked for it. Unmounting and changing `id` cancel nothing. */
export function useSharedChat<M extends UIMessage = UIMessage>(
  options: SharedChatOptions<M>,
): UseChatHelpers<M> & SharedChatView<M> {
  const site = useSite();
  const [kept, keep] = useState(() => create(site, options));
  const shared = kept.site === site && kept.id === options.id ? kept : create(site, options);
  if (shared !== kept) keep(shared);
  const [told, tell] = useState<{ readonly shared: object; readonly view: SharedChatView<M> }>();
  useEffect(() => shared.update(options));
  useEffect(() => shared.open(shared.site, (view) => tell({ shared, view })), [shared]);
  const helpers = useChat({ chat: shared.chat });
  const { setMessages: set } = helpers;
  // assistant-ui edits a message by cutting the list with a function, and sending at once.
  const setMessages = useCallback<typeof set>(
    (messages) => {
      if (typeof messages === "function") shared.expectEdit();
      set(messages);
    },
    [shared, set],
  );
  return { ...helpers, setMessages, ...(told?.shared === shared ? told.view : loading) };
}
