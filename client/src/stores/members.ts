// Who is present in a conversation.

import type { StatuswireError } from "../errors.ts";
import type { Member } from "../presence.ts";
import { isNotTheirs } from "./access.ts";
import { mayRegain } from "./loss.ts";
import { MissingConversation } from "./missing.ts";
import type { Site } from "./site.ts";
import { idle, live, type Store } from "./store.ts";

export interface Members {
  /** In the order of arrival. */
  readonly members: readonly Member[];
  /** Why the list waits or has ended: the conversation is not the user's, for instance. */
  readonly reason: StatuswireError | undefined;
  /** Starts again when the list has ended. Does nothing otherwise. */
  retry(): void;
}

const nobody: Members = { members: [], reason: undefined, retry: () => {} };

export const membersOf = (site: Site, conversation: string | undefined): Store<Members> =>
  conversation === undefined ? idle(nobody) : site.shared(["presence", conversation], () =>
    live(nobody, (changed) => {
      const leaving = new AbortController();
      const { signal } = leaving;
      let isEnded = false;
      const missing = new MissingConversation(site, conversation, () => {});
      const retry = (): void => {
        missing.retry();
        if (!isEnded || signal.aborted) return;
        isEnded = false;
        set([], undefined);
        void watch();
      };
      let value: Members = { ...nobody, retry };
      const set = (members: readonly Member[], reason: StatuswireError | undefined): void => {
        value = { members, reason, retry };
        if (!signal.aborted) changed();
      };
      const watch = async (): Promise<void> => {
        let reason: StatuswireError | undefined;
        let isMissing = false;
        try {
          const presence = await site.client.conversation(conversation).presence({ signal, onChange: ({ members }) => set(members, undefined) });
          reason = await presence.closed;
        } catch (error) {
          reason = error as StatuswireError;
          isMissing = isNotTheirs(error);
        }
        if (isMissing || (reason && mayRegain(site.client, reason))) {
          set([], reason);
          await missing.wait(signal);
          return signal.aborted ? undefined : watch();
        }
        missing.reset();
        isEnded = true;
        set([], reason);
      };
      void watch();
      return { value: () => value, stop: () => leaving.abort() };
    }, site.lingering, conversation),
  );
