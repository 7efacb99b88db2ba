// A list of stream messages, newest first, whose first page grows as messages arrive.

import { useCallback, useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Params } from "../router.ts";
import { useSession } from "../session.ts";
import { type ApiError, type Client, toApiError, withQuery } from "./client.ts";
import { isTemporary, type Paged, pageSize, usePaged } from "./hooks.ts";
import type { Feed } from "./types.ts";

const pollMillis = 1000;
/** With more new rows or messages than this, the first page is loaded again, which bounds its size. */
const maxNewRows = 150;
const maxArrivals = 5000;
const pollLimit = 1000;
/** Where many messages share a row, a page is filled with two larger requests, and more while time is left. */
const joinedLimit = 250;
const joinedMillis = 300;
/** The server examines a limited number of messages per request, so filling a page may take several. */
const maxRequestsPerPage = 20;

type FeedPage<Item> = Feed & { readonly items: readonly Item[] };
type CountRows<Item> = (items: readonly Item[]) => number;

const countItems: CountRows<unknown> = (items) => items.length;

async function fillPage<Reply extends Feed, Item>(api: Client, url: string, itemsOf: (reply: Reply) => readonly Item[], countRows: CountRows<Item>, signal: AbortSignal): Promise<FeedPage<Item>> {
  const deadline = performance.now() + joinedMillis;
  const first = await api.get<Reply>(url, signal);
  const items = [...itemsOf(first)];
  const [path, search] = url.split("?");
  const query = new URLSearchParams(search);
  let cursor = first.next_cursor;
  for (let requests = 1; cursor && countRows(items) < pageSize && requests < maxRequestsPerPage; requests++) {
    if (requests > 2 && items.length >= pageSize && performance.now() > deadline) break;
    if (items.length > 2 * countRows(items)) query.set("limit", String(joinedLimit));
    query.set("cursor", cursor);
    const reply = await api.get<Reply>(`${path}?${query}`, signal);
    items.push(...itemsOf(reply));
    cursor = reply.next_cursor;
  }
  return { ...first, items, next_cursor: cursor ?? "" };
}

interface Tail<Item> {
  /** The page that this continues. */
  readonly page: FeedPage<Item>;
  readonly after: number;
  readonly arrivals: readonly Item[];
  readonly error?: ApiError;
}

/** itemsOf and countRows must not change between renders. */
export function useFeed<Reply extends Feed, Item>(url: string, params: Params, itemsOf: (reply: Reply) => readonly Item[], live: boolean, countRows: CountRows<Item> = countItems): Paged<readonly Item[]> {
  const { api } = useSession();
  const get = useCallback((pageUrl: string, signal: AbortSignal) => fillPage(api, pageUrl, itemsOf, countRows, signal), [api, itemsOf, countRows]);
  const paged = usePaged(url, { ...params, order: "newest" }, undefined, { get });
  const { data: page, reload } = paged;
  const [tail, setTail] = useState<Tail<Item>>();
  // Kept across a pause, so that following continues where it stopped.
  const positionRef = useRef(tail);
  const following = live && paged.page === 1;
  const pollUrl = withQuery(url, { ...params, limit: pollLimit, epoch: page?.epoch });

  useEffect(() => {
    if (!following || !page) return;
    const request = new AbortController();
    const poll = async (): Promise<void> => {
      const from = positionRef.current?.page === page ? positionRef.current : { page, after: page.up_to_seq ?? 0, arrivals: [] };
      let stale = false;
      let next: Tail<Item>;
      try {
        const reply = await api.get<Reply>(`${pollUrl}&after=${from.after}`, request.signal);
        const added = itemsOf(reply);
        const arrivals = added.length > 0 ? [...added.toReversed(), ...from.arrivals] : from.arrivals;
        stale = added.length >= pollLimit || arrivals.length >= maxArrivals || countRows(arrivals) >= maxNewRows;
        next = stale ? from : { page, after: reply.up_to_seq ?? from.after, arrivals };
      } catch (thrown) {
        const error = toApiError(thrown);
        stale = !isTemporary(error); // For example, a backup was restored.
        next = { ...from, error };
      }
      if (request.signal.aborted) return;
      positionRef.current = next;
      setTail(next);
      if (stale) reload();
      timer = setTimeout(() => void poll(), stale ? 10 * pollMillis : pollMillis);
    };
    let timer = setTimeout(() => void poll(), pollMillis);
    return () => {
      request.abort();
      clearTimeout(timer);
    };
  }, [api, following, page, pollUrl, itemsOf, countRows, reload]);

  const current = tail?.page === page ? tail : undefined;
  const newer = current?.arrivals;
  const data = useMemo(() => page && [...(newer ?? []), ...page.items], [page, newer]);
  return { ...paged, data, error: paged.error ?? (following ? current?.error : undefined) };
}
