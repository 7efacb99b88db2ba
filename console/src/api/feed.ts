// A list of stream messages, newest first, whose first page grows as messages arrive.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Params } from "../router.ts";
import { useSession } from "../session.ts";
import { type ApiError, toApiError, withQuery } from "./client.ts";
import { isTemporary, type Paged, usePaged } from "./hooks.ts";
import type { Feed } from "./types.ts";

const pollMillis = 1000;
/** With more new messages than this, the first page is loaded again, which bounds its size. */
const maxArrivals = 150;

interface Tail<Reply, Item> {
  /** The page that this continues. */
  readonly page: Reply | undefined;
  readonly after: number;
  readonly arrivals: readonly Item[];
  readonly error?: ApiError;
}

/** itemsOf must not change between renders. */
export function useFeed<Reply extends Feed, Item>(url: string, params: Params, itemsOf: (reply: Reply) => readonly Item[], live: boolean): Paged<readonly Item[]> {
  const { api } = useSession();
  const paged = usePaged<Reply>(url, { ...params, order: "newest" });
  const { data: page, reload } = paged;
  const [tail, setTail] = useState<Tail<Reply, Item>>();
  // Kept across a pause, so that following continues where it stopped.
  const positionRef = useRef(tail);
  const following = live && paged.page === 1;
  const pollUrl = withQuery(url, { ...params, limit: maxArrivals, epoch: page?.epoch });

  useEffect(() => {
    if (!following || !page) return;
    const request = new AbortController();
    const poll = async (): Promise<void> => {
      const from = positionRef.current?.page === page ? positionRef.current : { page, after: page.up_to_seq, arrivals: [] };
      let stale = false;
      let next: Tail<Reply, Item>;
      try {
        const reply = await api.get<Reply>(`${pollUrl}&after=${from.after}`, request.signal);
        const arrivals = [...itemsOf(reply).toReversed(), ...from.arrivals];
        stale = arrivals.length >= maxArrivals;
        next = stale ? from : { page, after: reply.up_to_seq, arrivals };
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
  return { ...paged, data: page && [...(current?.arrivals ?? []), ...itemsOf(page)], error: paged.error ?? (following ? current?.error : undefined) };
}
