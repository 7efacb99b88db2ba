// The user's conversations with the latest status of each, for a sidebar or a dashboard.

import type { StatuswireError } from "../errors.ts";
import type { ConversationSummary, LatestState } from "../latest.ts";
import type { Status } from "../status.ts";
import { accessOf } from "./access.ts";
import type { Site } from "./site.ts";
import { live, type Store } from "./store.ts";

interface Entry<M> extends ConversationSummary {
  readonly id: string;
  readonly status: Status<M> | undefined;
}

export interface Conversations<M> {
  /** The most recent status first; those without one last, by id. */
  readonly conversations: readonly Entry<M>[];
  /** The user has more conversations than the server's `limits.latest`. */
  readonly truncated: boolean;
  /** True until the first list or an error has arrived. */
  readonly isLoading: boolean;
  /** Why the feed has ended, if it has. */
  readonly reason: StatuswireError | undefined;
  /** Starts again after the feed has ended. Does nothing otherwise. */
  retry(): void;
}

const loading: Conversations<never> = {
  conversations: [],
  truncated: false,
  isLoading: true,
  reason: undefined,
  retry: () => {},
};

export const conversationsOf = <M>(site: Site, categories?: readonly string[]): Store<Conversations<M>> =>
  site.shared(["conversations", categories], () =>
    live<Conversations<M>>(loading, (changed) => {
      const leaving = new AbortController();
      const { signal } = leaving;
      let state: LatestState<M> | undefined;
      let reason: StatuswireError | undefined;
      let isEnded = false;
      const onChange = (now: LatestState<M>): void => {
        state = now;
        accessOf(site.client).update(leaving, now);
        changed();
      };
      const follow = async (): Promise<void> => {
        [reason, isEnded] = [undefined, false];
        let access: ReturnType<typeof accessOf> | undefined;
        try {
          access = accessOf(site.client);
          access.update(leaving, undefined);
          reason = await (await site.client.latest<M>({ categories, signal, onChange })).closed;
        } catch (error) {
          reason = error as StatuswireError;
        }
        access?.remove(leaving);
        [state, isEnded] = [undefined, true];
        if (!signal.aborted) changed();
      };
      const retry = (): void => {
        if (!isEnded || signal.aborted) return;
        void follow();
        changed();
      };
      void follow();
      return {
        value: () => ({
          conversations: newestFirst(state),
          truncated: state?.truncated ?? false,
          isLoading: state === undefined && !isEnded,
          reason,
          retry,
        }),
        stop: () => leaving.abort(),
      };
    }),
  );

const noSummary = { title: undefined, preview: undefined, runs: [] };

function newestFirst<M>(state: LatestState<M> | undefined): Conversations<M>["conversations"] {
  const list = Array.from(state?.conversations ?? [], ([id, status]) => ({
    id,
    status,
    ...(state?.summaries.get(id) ?? noSummary),
  }));
  // oxlint-disable-next-line unicorn/no-array-sort -- the array is new, and React Native lacks toSorted
  return list.sort((a, b) => (b.status?.sequence ?? 0) - (a.status?.sequence ?? 0) || (a.id < b.id ? -1 : 1));
}
