"use client";
// Hooks for React. They may be drawn on a server, where nothing is connected.

import { createElement, type ReactElement, type ReactNode, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { showPanel } from "./devtools/panel.ts";
import { Context, useSite, useStore } from "./react/site.ts";
import { type Connection, connectionOf } from "./stores/connection.ts";
import { type Conversations, conversationsOf } from "./stores/conversations.ts";
import { type Latest, latestOf, type Progress, type ProgressState } from "./stores/latest.ts";
import { type Members, membersOf } from "./stores/members.ts";
import { keepSince, type HistoryPages, type Pages, type PagesOptions, pagesOf } from "./stores/pages.ts";
import { ProviderSite } from "./stores/provider.ts";
import type { SiteOptions } from "./stores/site.ts";
import { type Timeline, type TimelineOptions, TimelineStore } from "./stores/timeline.ts";
import type { Metadata } from "./status.ts";

export type { Connection, Conversations, HistoryPages, Latest, Members, Pages, PagesOptions, Progress, ProgressState, SiteOptions, Timeline, TimelineOptions };

/**
 * Gives the hooks below it a client: the one in `client`, or one of its own that is made
 * of these options, when a hook needs it, and closed when the provider has gone. With another
 * `client`, `connection` or `servers`, or when `token` gives another user, the hooks start over.
 */
export function StatuswireProvider(props: SiteOptions & { readonly children?: ReactNode }): ReactElement {
  // A render that the provider itself causes must not look as if the application had passed its function again.
  const options = useMemo(() => {
    const { children: _children, ...rest } = props;
    return rest;
  }, [props]);
  const [kept, keep] = useState(() => new ProviderSite(options));
  // During the render, so that no child shows the previous user's statuses.
  const site = kept.orNext(options);
  if (site !== kept) keep(site);
  useEffect(() => site.update(options));
  useSyncExternalStore(site.provide, () => site.isOutdated, () => false);
  return createElement(Context.Provider, { value: site }, props.children);
}

/** The newest statuses of a conversation: live, with older ones on request. */
export function useStatuses<M = Metadata>(conversation: string | undefined, options: TimelineOptions = {}): Timeline<M> {
  const site = useSite();
  const timeline = useMemo(() => new TimelineStore<M>(site, conversation), [site, conversation]);
  useEffect(() => timeline.set(options)); // before it listens
  return useStore(timeline);
}

/** The last status of each category, of those named or of all. */
export const useLatest = <M = Metadata>(conversation: string | undefined, categories?: readonly string[]): Latest<M> =>
  useStore(latestOf<M>(useSite(), conversation, categories));

/** How far the job in a conversation has come; undefined while nothing says it. */
export const useProgress = <M = Metadata>(conversation: string | undefined, categories?: readonly string[]): Progress<M> | undefined =>
  useLatest<M>(conversation, categories).progress;

/** As `useProgress`, with `state`, `reason` and `retry`: it shows when access was lost. */
export const useProgressState: <M = Metadata>(conversation: string | undefined, categories?: readonly string[]) => ProgressState<M> = useLatest;

/** The user's conversations, each with its title, preview and open runs, and its latest status in these categories or in any. */
export const useConversations = <M = Metadata>(categories?: readonly string[]): Conversations<M> => useStore(conversationsOf<M>(useSite(), categories));

/** Who is present in a conversation. */
export const usePresence = (conversation: string | undefined): Members => useStore(membersOf(useSite(), conversation));

/** Whether there is a connection, and why not. */
export const useConnection = (): Connection => useStore(connectionOf(useSite()));

const neverChanges = () => (): void => {};

/** A snapshot of what was published, page by page. For a list that stays live, use `useStatuses`. */
export function useHistory<M = Metadata>(conversation: string | undefined, options?: PagesOptions): HistoryPages<M> {
  const [kept] = useState(keepSince);
  // `kept` reads the clock, which a prerender must not do.
  const isOnServer = useSyncExternalStore(neverChanges, () => false, () => true);
  return useStore(pagesOf<M>(useSite(), conversation, isOnServer ? options : kept(options)));
}

/**
 * A button that opens what the client does just now, for who builds the application:
 * subscriptions, what is left of the limits, refusals, the last frames.
 */
export function StatuswireDevtools(): null {
  const site = useSite();
  useEffect(() => showPanel(site.client, site.frames), [site]);
  return null;
}
