// What was published, a page at a time.

import type { StatuswireError } from "../errors.ts";
import type { Truncation } from "../events.ts";
import type { HistoryOptions } from "../history.ts";
import type { Status } from "../status.ts";
import { isNotTheirs } from "./access.ts";
import { Deletions, isLoss, watchLosses } from "./loss.ts";
import { MissingConversation } from "./missing.ts";
import { Older } from "./older.ts";
import type { Site } from "./site.ts";
import { idle, live, type Store } from "./store.ts";

export interface PagesOptions extends Pick<HistoryOptions, "categories" | "after" | "before" | "since" | "maxAgeMillis" | "last" | "minPriority" | "deltas"> {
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

/** Pages that can also go back from where `last` made them begin. */
export interface HistoryPages<M> extends Pages<M> {
  /** Statuses before the first one are stored, or may have expired. */
  readonly hasOlder: boolean;
  readonly isLoadingOlder: boolean;
  /** Set if retention may have removed statuses before or between these. */
  readonly truncated: Truncation | undefined;
  /** Adds a page at the start. Does nothing while it reads one, or if there is none. After a failure, it tries again. */
  loadOlder(): void;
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

/** The server's limit for `last`. */
const maxOlderPage = 10_000;

const nothing: HistoryPages<never> = {
  statuses: [],
  isLoading: true,
  hasMore: false,
  reason: undefined,
  more: () => {},
  hasOlder: false,
  isLoadingOlder: false,
  truncated: undefined,
  loadOlder: () => {},
};

/** Reads the first page when somebody listens. */
export const pagesOf = <M>(site: Site, conversation: string | undefined, options: PagesOptions = {}): Store<HistoryPages<M>> =>
  conversation === undefined ? idle<HistoryPages<M>>(nothing) : site.shared(["history", conversation, options], () =>
    live<HistoryPages<M>>(nothing, (changed) => {
      let reader: Reader<M>;
      const start = (loss?: StatuswireError): void => {
        reader = new Reader<M>(site, conversation, options, changed, start);
        reader.more();
        if (loss) reader.report(loss);
      };
      start();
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
  readonly #older: Older<M>;
  readonly #replace: (loss?: StatuswireError) => void;
  readonly #deletions = new Deletions();
  #unwatch: (() => void) | undefined;
  #statuses: readonly Status<M>[] = [];
  #olderCount = 0; // of #statuses; they do not count towards `last`
  #truncated: Truncation | undefined;
  #rest: AsyncIterator<Status<M>> | undefined;
  #ahead: Status<M>[] = []; // the first one of the next page: it tells that there is one
  #isLoading = false;
  #hasMore = true;
  #reason: StatuswireError | undefined;

  /** `replace` starts another reader in place of this one. */
  constructor(site: Site, conversation: string, options: PagesOptions, changed: () => void, replace: (loss?: StatuswireError) => void) {
    this.#site = site;
    this.#missing = new MissingConversation(site, conversation, changed);
    this.#conversation = conversation;
    this.#options = options;
    this.#changed = changed;
    this.#replace = replace;
    this.#older = new Older({
      read: (page) => this.#history({ ...page, last: Math.min(Math.ceil(this.#pageSize), maxOlderPage) }),
      prepend: (statuses) => {
        this.#statuses = [...statuses, ...this.#statuses];
        this.#olderCount += statuses.length;
      },
      restart: this.#restart,
      changed: () => (isLoss(site.client, this.#older.reason) ? this.#restart(this.#older.reason) : changed()),
    });
  }

  get value(): HistoryPages<M> {
    return {
      statuses: this.#shown,
      isLoading: this.#isLoading && !this.#missing.isOverdue,
      hasMore: this.#hasMore,
      reason: this.#reason ?? this.#older.reason,
      more: this.more,
      hasOlder: this.#older.cursor !== undefined,
      isLoadingOlder: this.#older.isLoading,
      truncated: this.#truncated,
      loadOlder: this.#older.load,
    };
  }

  /** The same array, unless a run was deleted. */
  get #shown(): readonly Status<M>[] {
    const kept = this.#statuses.filter((status) => !this.#deletions.covers(status));
    return kept.length < this.#statuses.length ? kept : this.#statuses;
  }

  get #pageSize(): number {
    return this.#options.pageSize ?? 50;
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
    this.#unwatch?.();
  }

  /** Shows why the last reader was dropped, and not that this one loads. */
  report(loss: StatuswireError): void {
    this.#reason = loss;
    this.#missing.loss = loss;
    this.#missing.isOverdue = true;
  }

  /** Drops everything. The next reader shows what is there now, or why nothing is. */
  readonly #restart = (loss?: StatuswireError): void => {
    if (this.#leaving.signal.aborted) return;
    this.stop();
    this.#replace(loss);
  };

  #watch(): void {
    const after = this.#statuses.at(-1)?.sequence;
    if (after === undefined) return;
    this.#unwatch ??= watchLosses(this.#site.client, this.#conversation, after, {
      onLost: this.#restart,
      onDeleted: () => this.#restart(),
      held: () => [...this.#shown, ...this.#ahead],
      onRunDeleted: (deletion) => {
        if (this.#deletions.add(deletion)) this.#changed();
      },
    });
  }

  /** Reads the part of the history that the filters and `range` select. */
  #history(range: HistoryOptions): AsyncIterableIterator<Status<M>> {
    const { pageSize: _pageSize, last: _last, ...filters } = this.#options;
    return this.#site.client.conversation<M>(this.#conversation).history({
      ...filters,
      ...range,
      onTruncated: (truncation) => (this.#truncated = truncation),
      signal: this.#leaving.signal,
    });
  }

  async #read(): Promise<void> {
    const { last } = this.#options;
    const pageSize = this.#pageSize;
    const page = this.#ahead.splice(0);
    if (!this.#missing.isOverdue) this.#reason = undefined;
    try {
      // After an error it goes on behind what has come.
      const after = (page[0] ?? this.#statuses.at(-1))?.sequence;
      const count = this.#statuses.length - this.#olderCount + page.length;
      const end = last === undefined ? {} : count === 0 ? { last } : { limit: last - count };
      this.#rest ??= this.#history({ ...end, ...(after === undefined ? {} : { after }), onOlder: (cursor) => (this.#older.cursor = cursor) });
      while (page.length <= pageSize && this.#hasMore) {
        const { done, value } = await this.#rest.next();
        if (done === true) this.#hasMore = false;
        else page.push(value);
      }
      this.#ahead = page.splice(pageSize);
      this.#reason = undefined;
    } catch (error) {
      if (this.#statuses.length + page.length > 0 && isLoss(this.#site.client, error)) return this.#restart(error as StatuswireError);
      this.#rest = undefined;
      this.#reason = error as StatuswireError;
      const isMissing = isNotTheirs(error) || isNotTheirs(this.#reason.cause); // a new token is still unchecked
      if (this.#statuses.length + page.length === 0 && isMissing) {
        this.#changed();
        await this.#missing.wait(this.#leaving.signal);
        return this.#leaving.signal.aborted ? undefined : this.#read();
      }
    }
    if (this.#leaving.signal.aborted) return;
    this.#statuses = [...this.#statuses, ...page];
    this.#watch();
    this.#isLoading = false;
    this.#missing.reset();
    this.#changed();
  }
}
