// What was published, a page at a time.

import type { StatuswireError } from "../errors.ts";
import type { HistoryOptions } from "../history.ts";
import type { Status } from "../status.ts";
import { isNotTheirs } from "./access.ts";
import { MissingConversation } from "./missing.ts";
import type { Site } from "./site.ts";
import { idle, live, type Store } from "./store.ts";

export interface PagesOptions extends Pick<HistoryOptions, "categories" | "after" | "since" | "maxAgeMillis" | "last" | "minPriority" | "deltas"> {
  /** How many statuses are one page. Default 50. */
  readonly pageSize?: number;
}

export interface Pages<M> {
  /** Of all pages that were read, in the order of the stream. */
  readonly statuses: readonly Status<M>[];
  readonly isLoading: boolean;
  /** There may be another page. */
  readonly hasMore: boolean;
  /** Why the last page did not come: `more` tries again. */
  readonly reason: StatuswireError | undefined;
  /** Reads the next page; does nothing while one is read, or when there is none. */
  more(): void;
}

/**
 * For who asks again with each drawing: a `since` that is as long ago as before, as
 * `new Date(Date.now() - …)` is each time, is the one of before, and no other question.
 */
export function keepSince(): (options: PagesOptions | undefined) => PagesOptions | undefined {
  let kept: Date | undefined;
  let keptAgo = NaN;
  return (options) => {
    const ago = Date.now() - Number(options?.since);
    if (!(Math.abs(ago - keptAgo) < 1_000)) [kept, keptAgo] = [options?.since, ago];
    return options && kept && options.since ? { ...options, since: kept } : options;
  };
}

const nothing: Pages<never> = { statuses: [], isLoading: true, hasMore: false, reason: undefined, more: () => {} };

/** Reads the first page when somebody listens. */
export const pagesOf = <M>(site: Site, conversation: string | undefined, options: PagesOptions = {}): Store<Pages<M>> =>
  conversation === undefined ? idle<Pages<M>>(nothing) : site.shared(["history", conversation, options], () =>
    live<Pages<M>>(nothing, (changed) => {
      const reader = new Reader<M>(site, conversation, options, changed);
      reader.more();
      return { value: () => reader.value, stop: () => reader.stop() };
    }),
  );

class Reader<M> {
  readonly #site: Site;
  readonly #missing: MissingConversation;
  readonly #conversation: string;
  readonly #options: PagesOptions;
  readonly #changed: () => void;
  readonly #leaving = new AbortController();
  #statuses: readonly Status<M>[] = [];
  #rest: AsyncIterator<Status<M>> | undefined;
  #ahead: Status<M>[] = []; // the first one of the next page: it tells that there is one
  #isLoading = false;
  #hasMore = true;
  #reason: StatuswireError | undefined;

  constructor(site: Site, conversation: string, options: PagesOptions, changed: () => void) {
    this.#site = site;
    this.#missing = new MissingConversation(site, conversation, changed);
    this.#conversation = conversation;
    this.#options = options;
    this.#changed = changed;
  }

  get value(): Pages<M> {
    return { statuses: this.#statuses, isLoading: this.#isLoading && !this.#missing.isOverdue, hasMore: this.#hasMore, reason: this.#reason, more: this.more };
  }

  readonly more = (): void => {
    this.#missing.retry();
    if (this.#isLoading || !this.#hasMore) return;
    this.#isLoading = true;
    this.#changed();
    void this.#read();
  };

  stop(): void {
    this.#leaving.abort();
  }

  async #read(): Promise<void> {
    const { pageSize = 50, last, ...options } = this.#options;
    const page = this.#ahead.splice(0);
    if (!this.#missing.isOverdue) this.#reason = undefined;
    try {
      // After an error it goes on behind what has come.
      const after = (page[0] ?? this.#statuses.at(-1))?.sequence ?? options.after;
      const count = this.#statuses.length + page.length;
      const end = last === undefined ? {} : count === 0 ? { last } : { limit: last - count };
      this.#rest ??= this.#site.client
        .conversation<M>(this.#conversation)
        .history({ ...options, ...end, ...(after === undefined ? {} : { after }), signal: this.#leaving.signal });
      while (page.length <= pageSize && this.#hasMore) {
        const { done, value } = await this.#rest.next();
        if (done === true) this.#hasMore = false;
        else page.push(value);
      }
      this.#ahead = page.splice(pageSize);
      this.#reason = undefined;
    } catch (error) {
      this.#rest = undefined;
      this.#reason = error as StatuswireError;
      if (this.#statuses.length + page.length === 0 && isNotTheirs(error)) {
        this.#changed();
        await this.#missing.wait(this.#leaving.signal);
        return this.#leaving.signal.aborted ? undefined : this.#read();
      }
    }
    if (this.#leaving.signal.aborted) return;
    this.#statuses = [...this.#statuses, ...page];
    this.#isLoading = false;
    this.#missing.reset();
    this.#changed();
  }
}
