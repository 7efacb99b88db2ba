// Statuses that were stored before a subscription began.

import { retryMillis } from "../context.ts";
import { pause } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import type { Truncation } from "../events.ts";
import type { HistoryOptions } from "../history.ts";
import type { Status } from "../status.ts";
import { type Categories, filterOf, type Floors, isDelta, whole } from "./coverage.ts";
import type { StatusList } from "./list.ts";
import type { Site } from "./site.ts";

type Range = Pick<HistoryOptions, "before" | "onOlder" | "onTruncated">;

/**
 * Reads the newest `last` statuses, oldest first. Temporary errors are retried until the signal
 * aborts; `onWait` is called with each. Rejects with a permanent error, or the signal's reason.
 */
export async function readNewest<M>(
  site: Site,
  conversation: string,
  {
    categories,
    last,
    deltas = true,
    ...range
  }: Range & { readonly categories: Categories; readonly last: number; readonly deltas?: boolean },
  signal: AbortSignal,
  onWait?: (error: StatuswireError) => void,
): Promise<Status<M>[]> {
  const options = {
    ...range,
    signal,
    ...(categories === undefined ? {} : { categories }),
    ...(last === Infinity ? {} : { last }),
    ...(deltas ? {} : { deltas }),
  };
  for (let attempt = 0; ; attempt++) {
    try {
      const statuses: Status<M>[] = [];
      for await (const status of site.client.conversation<M>(conversation).history(options)) statuses.push(status);
      return statuses;
    } catch (caught) {
      const error = caught as StatuswireError;
      if (signal.aborted || !error.retryable) throw error;
      onWait?.(error);
      await pause(retryMillis(attempt, error.retryAfterMillis), signal);
      if (signal.aborted) throw error;
    }
  }
}

/** Stored statuses, with nothing missing between `floors` and their end, unless `truncated` says so. */
export interface Stretch<M> {
  /** Oldest first. */
  readonly statuses: readonly Status<M>[];
  readonly floors: Floors;
  readonly truncated: Truncation | undefined;
}

export interface StretchQuery {
  readonly categories: Categories;
  readonly limit: number;
  /** The option of a timeline. */
  readonly deltas?: boolean | undefined;
  /** Where it ends. Default: with the newest status. */
  readonly before?: Floors;
  readonly epoch?: string | undefined;
}

/** Reads one page of a timeline. Errors are treated as in `readNewest`. */
export async function readStretch<M>(
  site: Site,
  conversation: string,
  { categories, limit, deltas, before = { all: Infinity, plain: Infinity }, epoch }: StretchQuery,
  signal: AbortSignal,
  onWait: (error: StatuswireError) => void,
): Promise<Stretch<M>> {
  let truncated: Truncation | undefined;
  const read = async (sequence: number, withDeltas: boolean): Promise<{ statuses: Status<M>[]; floor: number }> => {
    let floor = 0;
    const range: Range = {
      ...(sequence === Infinity ? {} : { before: { epoch, sequence } }),
      onOlder: (cursor) => (floor = cursor.sequence),
      onTruncated: (truncation) => (truncated = later(truncated, truncation)),
    };
    const query = { ...range, categories, last: Math.ceil(limit), deltas: withDeltas };
    const statuses = await readNewest<M>(site, conversation, query, signal, onWait);
    return { statuses, floor };
  };

  const mixed = deltas === false ? { statuses: [], floor: before.all } : await read(before.all, true);
  const plainEnd = Math.min(before.plain, mixed.floor);
  // Deltas must not displace all other statuses.
  const needsPlain = deltas === false || (deltas === undefined && mixed.statuses.some(isDelta));
  const plain = needsPlain && plainEnd > 0 ? await read(plainEnd, false) : { statuses: [], floor: plainEnd };
  return {
    statuses: [...plain.statuses, ...mixed.statuses],
    floors: { all: mixed.floor, plain: plain.floor },
    truncated,
  };
}

/** The gap after which nothing is missing. */
export const later = (known: Truncation | undefined, other: Truncation | undefined): Truncation | undefined =>
  (other?.firstSequence ?? 0) > (known?.firstSequence ?? 0) ? other : known;

/** Fills a timeline with the newest stored statuses of each filter that it shows. */
export class Backfill<M> {
  readonly #site: Site;
  readonly #conversation: string;
  readonly #list: StatusList<M>;
  readonly #take: (stretch: Stretch<M>) => void;
  readonly #changed: () => void;
  /** Filters that were read with `#limit`. The subscription keeps them complete from then on. */
  readonly #loaded = new Set<string>();
  #limit = 0;
  #loading: { readonly filter: string; readonly abort: AbortController } | undefined;
  /** Why stored statuses are late or missing. */
  reason: StatuswireError | undefined;

  constructor(
    site: Site,
    conversation: string,
    list: StatusList<M>,
    take: (stretch: Stretch<M>) => void,
    changed: () => void,
  ) {
    this.#site = site;
    this.#conversation = conversation;
    this.#list = list;
    this.#take = take;
    this.#changed = changed;
  }

  get isLoading(): boolean {
    return this.#loading !== undefined;
  }

  /** Call it when the subscription has these categories, so that nothing falls between the two. */
  load(categories: Categories, limit: number): void {
    const filter = filterOf(categories);
    if (limit === this.#limit && filter === this.#loading?.filter) return;
    if (limit !== this.#limit) this.#loaded.clear();
    this.#limit = limit;
    this.stop();
    if (!this.#loaded.has(filter)) this.#fill(filter, categories);
    this.#changed();
  }

  /** Reads while there is no subscription yet. A later `load` reads again. */
  preview(categories: Categories, limit: number): void {
    this.stop();
    this.#limit = limit;
    this.#loaded.clear();
    void this.#read(unsubscribed, categories);
  }

  /** The timeline has dropped all that was read. */
  forget(): void {
    this.stop();
    this.#loaded.clear();
  }

  stop(): void {
    this.#loading?.abort.abort();
    this.#loading = this.reason = undefined;
  }

  #fill(filter: string, categories: Categories): void {
    const hasEverything = this.#loaded.has(filterOf(undefined)) && this.#list.isWhole;
    this.#list.expect(categories);
    if (hasEverything) this.#cover(categories, whole);
    else void this.#read(filter, categories);
  }

  #cover(categories: Categories, floors: Floors): void {
    this.#loaded.add(filterOf(categories));
    this.#list.cover(categories, floors);
  }

  async #read(filter: string, categories: Categories): Promise<void> {
    const abort = new AbortController();
    this.#loading = { filter, abort };
    const report = (error: StatuswireError | undefined): void => {
      this.reason = error;
      this.#changed();
    };
    let failure: StatuswireError | undefined;
    try {
      const query = { categories, limit: this.#limit };
      const stretch = await readStretch<M>(this.#site, this.#conversation, query, abort.signal, report);
      if (abort.signal.aborted) return;
      if (filter !== unsubscribed) this.#cover(categories, stretch.floors);
      // Statuses that expired before the first one leave no hole.
      const hasHole = (stretch.truncated?.firstSequence ?? 0) > (stretch.statuses[0]?.sequence ?? Infinity);
      this.#take({ ...stretch, truncated: hasHole ? stretch.truncated : undefined });
    } catch (error) {
      if (abort.signal.aborted) return;
      failure = error as StatuswireError;
    }
    this.#loading = undefined;
    report(failure);
  }
}

/** In place of the filter of a read that no subscription keeps complete. */
const unsubscribed = "?";
