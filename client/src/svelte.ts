// Stores for Svelte, as `$store` reads them, with and without runes. They may be drawn
// on a server, where nothing is connected.

import { onDestroy, setContext } from "svelte";
import { get, writable } from "svelte/store";
import { type Connection, connectionOf } from "./stores/connection.ts";
import { type Conversations, conversationsOf } from "./stores/conversations.ts";
import { type Latest, latestOf, type Progress, type ProgressState } from "./stores/latest.ts";
import { type Members, membersOf } from "./stores/members.ts";
import { type HistoryPages, type Pages, type PagesOptions, pagesOf } from "./stores/pages.ts";
import { ProviderSite } from "./stores/provider.ts";
import type { SiteOptions } from "./stores/site.ts";
import { type Timeline, type TimelineOptions, TimelineStore } from "./stores/timeline.ts";
import type { Metadata } from "./status.ts";
import { key, type Readable, useStore } from "./svelte/site.ts";

export type { Connection, Conversations, HistoryPages, Latest, Members, Pages, PagesOptions, Progress, ProgressState, Readable, SiteOptions, Timeline, TimelineOptions };

/**
 * Gives this component and those below it a client: the one in `client`, or one of its own
 * that is made of these options, when a store needs it, and closed with the component. Options that
 * change are a store: with another `client`, `connection` or `servers`, or when `token` gives another user,
 * the stores start over.
 */
export function setStatuswire(options: SiteOptions | Readable<SiteOptions>): void {
  let site = new ProviderSite("subscribe" in options ? get(options) : options);
  const sites = writable(site);
  const update = (now?: SiteOptions): void => {
    const next = site.next(now);
    if (next === site) return;
    release();
    site = next;
    release = next.provide(update);
    sites.set(next);
  };
  let release = site.provide(update);
  setContext(key, sites);
  onDestroy(() => release());
  if ("subscribe" in options) onDestroy(options.subscribe((now) => update({ ...now })));
}

/**
 * The newest statuses of a conversation: live, with older ones on request. Options that
 * change are a store: `writable({ … })`, or `toStore(() => ({ … }))` with runes.
 */
export function useStatuses<M = Metadata>(conversation: string | undefined, options: TimelineOptions | Readable<TimelineOptions> = {}): Readable<Timeline<M>> {
  let current = "subscribe" in options ? {} : options;
  let timeline: TimelineStore<M> | undefined;
  const { subscribe } = useStore((site) => (timeline = new TimelineStore<M>(site, conversation, current)));
  if (!("subscribe" in options)) return { subscribe };
  const set = (now: TimelineOptions): void => {
    current = now;
    timeline?.set(now);
  };
  return {
    subscribe(run) {
      const stops = [options.subscribe(set), subscribe(run)];
      return () => stops.forEach((stop) => stop());
    },
  };
}

/** The last status of each category, of those named or of all. */
export const useLatest = <M = Metadata>(conversation: string | undefined, categories?: readonly string[]): Readable<Latest<M>> =>
  useStore((site) => latestOf<M>(site, conversation, categories));

/** How far the job in a conversation has come; undefined while nothing says it. */
export function useProgress<M = Metadata>(conversation: string | undefined, categories?: readonly string[]): Readable<Progress<M> | undefined> {
  const latest = useLatest<M>(conversation, categories);
  return { subscribe: (run) => latest.subscribe(({ progress }) => run(progress)) };
}

/** As `useProgress`, with `state`, `reason` and `retry`: it shows when access was lost. */
export const useProgressState: <M = Metadata>(conversation: string | undefined, categories?: readonly string[]) => Readable<ProgressState<M>> = useLatest;

/** The user's conversations, each with its latest status in these categories or in any. */
export const useConversations = <M = Metadata>(categories?: readonly string[]): Readable<Conversations<M>> => useStore((site) => conversationsOf<M>(site, categories));

/** Who is present in a conversation. */
export const usePresence = (conversation: string | undefined): Readable<Members> => useStore((site) => membersOf(site, conversation));

/** Whether there is a connection, and why not. */
export const useConnection = (): Readable<Connection> => useStore(connectionOf);

/** A snapshot of what was published, page by page. For a list that stays live, use `useStatuses`. */
export const useHistory = <M = Metadata>(conversation: string | undefined, options?: PagesOptions): Readable<HistoryPages<M>> =>
  useStore((site) => pagesOf<M>(site, conversation, options));
