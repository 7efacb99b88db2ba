// Statuses that were stored before a subscription began.

import { retryMillis } from "../context.ts";
import { pause } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import type { Status } from "../status.ts";
import { isDelta } from "./list.ts";
import type { Site } from "./site.ts";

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
  }: { readonly categories: readonly string[] | undefined; readonly last: number; readonly deltas?: boolean },
  signal: AbortSignal,
  onWait?: (error: StatuswireError) => void,
): Promise<Status<M>[]> {
  const options = {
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

/** Fills a timeline with the newest stored statuses of each filter that it shows. */
export class Backfill<M> {
  readonly #site: Site;
  readonly #conversation: string;
  readonly #take: (statuses: readonly Status<M>[]) => void;
  readonly #changed: () => void;
  /** Filters that were read with `#limit`. The subscription keeps them complete from then on. */
  readonly #loaded = new Set<string>();
  #limit = 0;
  #loading: { readonly filter: string; readonly abort: AbortController } | undefined;
  /** Why stored statuses are late or missing. */
  reason: StatuswireError | undefined;

  constructor(site: Site, conversation: string, take: (statuses: readonly Status<M>[]) => void, changed: () => void) {
    this.#site = site;
    this.#conversation = conversation;
    this.#take = take;
    this.#changed = changed;
  }

  get isLoading(): boolean {
    return this.#loading !== undefined;
  }

  /** Call it when the subscription has these categories, so that nothing falls between the two. */
  load(categories: readonly string[] | undefined, limit: number): void {
    const filter = categories?.join() ?? all;
    if (limit === this.#limit && filter === this.#loading?.filter) return;
    if (limit !== this.#limit) this.#loaded.clear();
    this.#limit = limit;
    this.stop();
    if (!this.#loaded.has(filter) && !this.#loaded.has(everything)) void this.#read(filter, categories);
    this.#changed();
  }

  /** Reads while there is no subscription yet. A later `load` reads again. */
  preview(categories: readonly string[] | undefined, limit: number): void {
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

  async #read(filter: string, categories: readonly string[] | undefined): Promise<void> {
    const abort = new AbortController();
    this.#loading = { filter, abort };
    const last = Math.ceil(this.#limit);
    const report = (error: StatuswireError | undefined): void => {
      this.reason = error;
      this.#changed();
    };
    let failure: StatuswireError | undefined;
    try {
      const statuses = await readNewest<M>(this.#site, this.#conversation, { categories, last }, abort.signal, report);
      if (abort.signal.aborted) return;
      // Deltas must not displace all other statuses.
      const isShort = statuses.length === last && statuses.some(isDelta);
      const earlier = isShort
        ? await readNewest<M>(this.#site, this.#conversation, { categories, last, deltas: false }, abort.signal, report)
        : [];
      if (abort.signal.aborted) return;
      this.#loaded.add(filter === all && statuses.length < last ? everything : filter);
      this.#take([...earlier, ...statuses]);
    } catch (error) {
      if (abort.signal.aborted) return;
      failure = error as StatuswireError;
    }
    this.#loading = undefined;
    report(failure);
  }
}

/** The filter without categories, and the mark that the whole conversation was read. */
const all = "";
const everything = "*";
/** In place of the filter of a read that no subscription keeps complete. */
const unsubscribed = "?";
