// Composables for Vue. They may run on a server, where nothing is connected.

import { type App, computed, isReactive, isRef, type MaybeRefOrGetter, type Plugin, type ShallowRef, shallowRef, toValue, watch, watchEffect } from "vue";
import { type Connection, connectionOf } from "./stores/connection.ts";
import { type Conversations, conversationsOf } from "./stores/conversations.ts";
import { type Latest, latestOf, type Progress, type ProgressState } from "./stores/latest.ts";
import { type Members, membersOf } from "./stores/members.ts";
import { type HistoryPages, type Pages, type PagesOptions, pagesOf } from "./stores/pages.ts";
import { ProviderSite } from "./stores/provider.ts";
import type { SiteOptions } from "./stores/site.ts";
import { type Timeline, type TimelineOptions, TimelineStore } from "./stores/timeline.ts";
import type { Metadata } from "./status.ts";
import { key, useSite, useStore } from "./vue/site.ts";

export type { Connection, Conversations, HistoryPages, Latest, Members, Pages, PagesOptions, Progress, ProgressState, SiteOptions, Timeline, TimelineOptions };

/**
 * Gives an application a client: the one in `client`, or one of its own that is made of
 * these options, when a composable needs it, and closed with the application. The options
 * may be reactive: with another `client`, `connection` or `servers`, or when `token` gives another user,
 * the composables start over.
 */
export const createStatuswire = (options: MaybeRefOrGetter<SiteOptions>): Plugin => ({
  install(app: App) {
    const site = shallowRef(new ProviderSite(toValue(options)));
    const mayChange = isRef(options) || isReactive(options) || typeof options === "function";
    // A second reading shows whether the options keep their token function.
    site.value.update(mayChange ? { ...toValue(options) } : toValue(options));
    const startOver = (): void => void (site.value = site.value.next());
    app.provide(key, site);
    if (mayChange) app.onUnmount(watch(() => ({ ...toValue(options) }), (now) => (site.value = site.value.next(now))));
    app.onUnmount(watch(site, (now, _, onCleanup) => onCleanup(now.provide(startOver)), { immediate: true }));
  },
});

/** The newest statuses of a conversation: live, with older ones on request. */
export function useStatuses<M = Metadata>(conversation: MaybeRefOrGetter<string | undefined>, options: MaybeRefOrGetter<TimelineOptions> = {}): Readonly<ShallowRef<Timeline<M>>> {
  const site = useSite();
  const timeline = computed(() => new TimelineStore<M>(site.value, toValue(conversation)));
  watchEffect(() => {
    const { categories, ...others } = toValue(options);
    timeline.value.set({ ...others, categories: categories && [...categories] });
  });
  return useStore(() => timeline.value);
}

/** The last status of each category, of those named or of all. */
export function useLatest<M = Metadata>(conversation: MaybeRefOrGetter<string | undefined>, categories?: MaybeRefOrGetter<readonly string[] | undefined>): Readonly<ShallowRef<Latest<M>>> {
  const site = useSite();
  return useStore(() => latestOf<M>(site.value, toValue(conversation), toValue(categories)));
}

/** How far the job in a conversation has come; undefined while nothing says it. */
export function useProgress<M = Metadata>(conversation: MaybeRefOrGetter<string | undefined>, categories?: MaybeRefOrGetter<readonly string[] | undefined>): Readonly<{ value: Progress<M> | undefined }> {
  const latest = useLatest<M>(conversation, categories);
  return computed(() => latest.value.progress);
}

/** As `useProgress`, with `state`, `reason` and `retry`: it shows when access was lost. */
export const useProgressState: <M = Metadata>(conversation: MaybeRefOrGetter<string | undefined>, categories?: MaybeRefOrGetter<readonly string[] | undefined>) => Readonly<ShallowRef<ProgressState<M>>> = useLatest;

/** The user's conversations, each with its latest status in these categories or in any. */
export function useConversations<M = Metadata>(categories?: MaybeRefOrGetter<readonly string[] | undefined>): Readonly<ShallowRef<Conversations<M>>> {
  const site = useSite();
  return useStore(() => conversationsOf<M>(site.value, toValue(categories)?.slice()));
}

/** Who is present in a conversation. */
export function usePresence(conversation: MaybeRefOrGetter<string | undefined>): Readonly<ShallowRef<Members>> {
  const site = useSite();
  return useStore(() => membersOf(site.value, toValue(conversation)));
}

/** Whether there is a connection, and why not. */
export function useConnection(): Readonly<ShallowRef<Connection>> {
  const site = useSite();
  return useStore(() => connectionOf(site.value));
}

/** A snapshot of what was published, page by page. For a list that stays live, use `useStatuses`. */
export function useHistory<M = Metadata>(conversation: MaybeRefOrGetter<string | undefined>, options?: MaybeRefOrGetter<PagesOptions>): Readonly<ShallowRef<HistoryPages<M>>> {
  const site = useSite();
  return useStore(() => pagesOf<M>(site.value, toValue(conversation), toValue(options)));
}
