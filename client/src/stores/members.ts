// Who is present in a conversation.

import type { StatuswireError } from "../errors.ts";
import type { Member } from "../presence.ts";
import { accessOf, isNotTheirs } from "./access.ts";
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
      const retry = (): void => {
        if (!isEnded || signal.aborted) return;
        isEnded = false;
        set([], undefined);
        void watch(0);
      };
      let value: Members = { ...nobody, retry };
      const set = (members: readonly Member[], reason: StatuswireError | undefined): void => {
        value = { members, reason, retry };
        if (!signal.aborted) changed();
      };
      const watch = async (retries: number): Promise<void> => {
        let reason: StatuswireError | undefined;
        try {
          const presence = await site.client.conversation(conversation).presence({ signal, onChange: ({ members }) => set(members, undefined) });
          reason = await presence.closed;
        } catch (error) {
          reason = error as StatuswireError;
          if (isNotTheirs(error)) {
            set([], reason);
            await accessOf(site.client).wait(conversation, retries, signal);
            return signal.aborted ? undefined : watch(retries + 1);
          }
        }
        isEnded = true;
        set([], reason);
      };
      void watch(0);
      return { value: () => value, stop: () => leaving.abort() };
    }, site.lingering, conversation),
  );
