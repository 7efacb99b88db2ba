// Subscriptions that have missed the same statuses download them once.

import type { Wire } from "./nats/wire.ts";
import type { Page } from "./page.ts";
import { highestOf, type Place } from "./recovery.ts";
import type { PageQuery, Requests } from "./request.ts";

interface Group {
  place: Place;
  /** Undefined once there are several readers: one of them must not abort the others' request. */
  signal: AbortSignal | undefined;
  readonly page: Promise<Page>;
}

/** The requests that have not been made yet. */
const gathering = new WeakMap<Wire, Map<string, Group>>();

/**
 * Like `requests.page`, but calls in the same tick share a request if they have the same place, or
 * were all live until the connection ended. The page may then begin before the query's place.
 */
export function readMissed(
  requests: Requests,
  wire: Wire,
  query: PageQuery,
  wasLive: boolean,
  signal: AbortSignal | undefined,
): Promise<Page> {
  const groups = gathering.get(wire) ?? new Map<string, Group>();
  gathering.set(wire, groups);
  const key = JSON.stringify(wasLive ? { ...query, place: query.place.epoch } : query);
  const existing = groups.get(key);
  if (existing) {
    existing.place = lowerOf(existing.place, query.place);
    existing.signal = undefined;
  }
  const group: Group = existing ?? {
    place: query.place,
    signal,
    page: Promise.resolve().then(() => {
      groups.delete(key);
      return requests.page(wire, { ...query, place: group.place }, group.signal);
    }),
  };
  groups.set(key, group);
  return group.page.then((page) => {
    // The server has judged only the group's place. A higher one may not be valid in a new epoch.
    const isJudged =
      page.epoch === (query.place.epoch ?? page.epoch) || highestOf(query.place) <= highestOf(group.place);
    return isJudged ? page : requests.page(wire, query, signal);
  });
}

function lowerOf(a: Place, b: Place): Place {
  const at = (place: Place, category: string): number =>
    new Map(Object.entries(place.seen)).get(category) ?? place.after;
  const seen = Object.keys({ ...a.seen, ...b.seen }).map((name) => [name, Math.min(at(a, name), at(b, name))] as const);
  return { epoch: a.epoch, after: Math.min(a.after, b.after), seen: Object.fromEntries(seen) };
}
