// Hooks that load, refresh and page what the admin API returns.

import { useCallback, useEffect, useState } from "preact/hooks";
import { type Params, useEntryState } from "../router.ts";
import { useSession } from "../session.ts";
import { type ApiError, toApiError, withQuery } from "./client.ts";

export const pageSize = 50;
export const refreshMillis = 3000;
const retryMillis = 5000;
const finalMillis = 30_000;

export interface Resource<T> {
  /** The last reply. It stays when a refresh fails temporarily. */
  readonly data: T | undefined;
  readonly error: ApiError | undefined;
  readonly reload: () => void;
}

export function isTemporary({ code }: ApiError): boolean {
  return code === 0 || code === 408 || code === 429 || code >= 500;
}

/** The functions must not change between renders. */
interface Options<T> {
  /** Slows the refreshing down, because only a deletion can follow. */
  readonly isFinal?: (data: T) => boolean;
  /** Replaces the plain GET request. */
  readonly get?: (url: string, signal: AbortSignal) => Promise<T>;
}

/** Loads a URL, and again every so many milliseconds while the tab is visible. Temporary failures are retried, and with refreshing also a 404. */
export function useResource<T>(url: string, every?: number, { isFinal, get }: Options<T> = {}): Resource<T> {
  const { api } = useSession();
  const [state, setState] = useState<{ url: string; data?: T | undefined; error?: ApiError }>({ url });
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    const request = new AbortController();
    let timer: number | undefined;
    const schedule = (millis = every ?? retryMillis): void => {
      timer = setTimeout(() => (document.hidden ? schedule() : void load()), millis);
    };
    const load = async (): Promise<void> => {
      try {
        const data = await (get ? get(url, request.signal) : api.get<T>(url, request.signal));
        if (request.signal.aborted) return;
        setState({ url, data });
        if (!every) return;
        if (isFinal?.(data)) return schedule(finalMillis);
      } catch (thrown) {
        if (request.signal.aborted) return;
        const error = toApiError(thrown);
        setState((old) => ({ url, error, data: old.url === url && isTemporary(error) ? old.data : undefined }));
        if (!isTemporary(error) && !(every && error.code === 404)) return;
      }
      schedule();
    };
    void load();
    return () => {
      request.abort();
      clearTimeout(timer);
    };
  }, [api, url, every, isFinal, get, reloads]);
  const reload = useCallback(() => setReloads((count) => count + 1), []);
  const current = state.url === url ? state : undefined;
  return { data: current?.data, error: current?.error, reload };
}

export interface Paging {
  /** From 1. */
  readonly page: number;
  readonly next: (() => void) | undefined;
  readonly previous: (() => void) | undefined;
}

export type Paged<T> = Resource<T> & Paging;

/** Loads one page of a list. Other parameters start again at the first page. */
export function usePaged<T extends { readonly next_cursor?: string }>(url: string, params: Params, every?: number, options?: Options<T>): Paged<T> {
  const [cursors = [], setCursors] = useEntryState<readonly string[]>(withQuery(url, params));
  const resource = useResource<T>(withQuery(url, { limit: pageSize, ...params, cursor: cursors.at(-1) }), every, options);
  const next = resource.data?.next_cursor;
  return {
    ...resource,
    page: cursors.length + 1,
    next: next ? () => setCursors([...cursors, next]) : undefined,
    previous: cursors.length > 0 ? () => setCursors(cursors.slice(0, -1)) : undefined,
  };
}

/** Pages a list that has arrived whole. */
export function useSlice<T>(name: string, all: readonly T[]): Paging & { readonly items: readonly T[] } {
  const [wanted = 1, setPage] = useEntryState<number>(name);
  const pages = Math.max(1, Math.ceil(all.length / pageSize));
  const page = Math.min(wanted, pages);
  return {
    items: all.slice((page - 1) * pageSize, page * pageSize),
    page,
    next: page < pages ? () => setPage(page + 1) : undefined,
    previous: page > 1 ? () => setPage(page - 1) : undefined,
  };
}

export interface Action {
  readonly busy: boolean;
  readonly error: ApiError | undefined;
  /** Runs the work unless it is running already. */
  readonly run: (work: () => Promise<void>) => void;
}

/** Tracks a request that changes something. */
export function useAction(): Action {
  const [state, setState] = useState<{ busy: boolean; error?: ApiError }>({ busy: false });
  const run = async (work: () => Promise<void>): Promise<void> => {
    setState({ busy: true });
    try {
      await work();
      setState({ busy: false });
    } catch (error) {
      setState({ busy: false, error: toApiError(error) });
    }
  };
  return { busy: state.busy, error: state.error, run: (work) => void (state.busy || run(work)) };
}
