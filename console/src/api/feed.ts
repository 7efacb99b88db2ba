// A list of stream messages, newest first, whose first page grows as messages arrive.

import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import type { Params } from "../router.ts";
import { useSession } from "../session.ts";
import { type ApiError, type Client, toApiError, withQuery } from "./client.ts";
import { isTemporary, type Paged, pageSize, usePaged } from "./hooks.ts";
import type { Feed } from "./types.ts";

const pollMillis = 1000;
/** With more new messages than this, the first page is loaded again, which bounds its size. */
const maxArrivals = 150;
/** The server examines a limited number of messages per request, so filling a page may take several. */
const maxRequestsPerPage = 20;

type FeedPage<Item> = Feed & { readonly items: readonly Item[] };

async function fillPage<Reply extends Feed, Item>(api: Client, url: string, itemsOf: (reply: Reply) => readonly Item[], signal: AbortSignal): Promise<FeedPage<Item>> {
  const first = await api.get<Reply>(url, signal);
  const items = [...itemsOf(first)];
  const [path, search] = url.split("?");
  const query = new URLSearchParams(search);
  let cursor = first.next_cursor;
  for (let requests = 1; cursor && items.length < pageSize && requests < maxRequestsPerPage; requests++) {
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

/** itemsOf must not change between renders. */
export function useFeed<Reply extends Feed, Item>(url: string, params: Params, itemsOf: (reply: Reply) => readonly Item[], live: boolean): Paged<readonly Item[]> {
  const { api } = useSession();
  const get = useCallback((pageUrl: string, signal: AbortSignal) => fillPage(api, pageUrl, itemsOf, signal), [api, itemsOf]);
  const paged = usePaged(url, { ...params, order: "newest" }, undefined, { get });
  const { data: page, reload } = paged;
  const [tail, setTail] = useState<Tail<Item>>();
  // Kept across a pause, so that following continues where it stopped.
  const positionRef = useRef(tail);
  const following = live && paged.page === 1;
  const pollUrl = withQuery(url, { ...params, limit: maxArrivals, epoch: page?.epoch });

  useEffect(() => {
    if (!following || !page) return;
    const request = new AbortController();
    const poll = async (): Promise<void> => {
      const from = positionRef.current?.page === page ? positionRef.current : { page, after: page.up_to_seq ?? 0, arrivals: [] };
      let stale = false;
      let next: Tail<Item>;
      try {
        const reply = await api.get<Reply>(`${pollUrl}&after=${from.after}`, request.signal);
        const arrivals = [...itemsOf(reply).toReversed(), ...from.arrivals];
        stale = arrivals.length >= maxArrivals;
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
  }, [api, following, page, pollUrl, itemsOf, reload]);

  const current = tail?.page === page ? tail : undefined;
  return { ...paged, data: page && [...(current?.arrivals ?? []), ...page.items], error: paged.error ?? (following ? current?.error : undefined) };
}
