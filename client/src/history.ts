// The history of a conversation, page by page, as it is taken.

import { againOf, connection, type Context, retryMillis } from "./context.ts";
import { check, checkCallbacks, checkCategories, checkPlace, checkPriority, checkSignal, isSequence } from "./checks.ts";
import { pause, throwIfAborted, unlessAborted } from "./deferred.ts";
import { StatuswireError } from "./errors.ts";
import { callSafely, type Deletion, type Truncation } from "./events.ts";
import { leavable } from "./iterator.ts";
import type { Page } from "./page.ts";
import type { Place } from "./recovery.ts";
import type { PageQuery } from "./request.ts";
import type { Priority, Status } from "./status.ts";

/** Where older statuses end. It can be kept as JSON. */
export interface HistoryCursor {
  readonly epoch: string | undefined;
  readonly sequence: number;
}

export interface HistoryOptions {
  /** Of these categories; all if it is left out or empty. */
  readonly categories?: readonly string[];
  /**
   * What is newer than this sequence, or than the `place` of a subscription, which is an error of kind
   * `ahead_of_stream` when the server's data was reset since. Default: everything that is kept.
   */
  readonly after?: number | Place;
  /**
   * Only statuses below this sequence, or below a cursor from `onOlder`. A cursor from before a reset of the
   * server's data is an error of kind `ahead_of_stream`.
   */
  readonly before?: number | HistoryCursor;
  /** What was stored at this time or later. */
  readonly since?: Date;
  /** What was stored within so many milliseconds, by the server's clock: that of the device may be wrong. */
  readonly maxAgeMillis?: number;
  /** Only the newest so many of what the other options select, still oldest first. */
  readonly last?: number;
  /** What has at least this priority; a status without one has `normal`. */
  readonly minPriority?: Priority;
  /** False leaves out the deltas of runs, which have `append`. They then do not count for `last` and `limit`. Default true. */
  readonly deltas?: boolean;
  /** At most so many. Default: all. */
  readonly limit?: number;
  /** Called once if `last` has left out older statuses, which may have expired. Pass the cursor as `before` to read them. */
  readonly onOlder?: (before: HistoryCursor) => void;
  /** Called before the first status after a gap that retention has left. */
  readonly onTruncated?: (truncation: Truncation) => void;
  /** Called if the conversation was deleted with the status at `after` or `before`, or with some that were read. */
  readonly onDeleted?: (deletion: Deletion) => void;
  /** Ends it, with the signal's reason. */
  readonly signal?: AbortSignal;
}

const pageSize = 1_000;
/** How often in a row a page is asked for before the error is the application's. */
const attempts = 6;

/** Statuses in the order of the stream, until the consumer leaves. A lost connection is waited for. */
export function readHistory(context: Context, conversation: string, options: HistoryOptions): AsyncIterableIterator<Status> {
  const leaving = new AbortController();
  return leavable(readPages(context, conversation, options, leaving.signal), () => leaving.abort());
}

async function* readPages(context: Context, conversation: string, options: HistoryOptions, gone: AbortSignal): AsyncGenerator<Status, void, void> {
  const categories = checkCategories(options.categories);
  const { after = 0, since, maxAgeMillis, minPriority, deltas, limit = Infinity, onTruncated, onDeleted, signal } = options;
  let { last, onOlder } = options;
  checkOptions(options);
  const { epoch, sequence: before } = cursorOf(options.before);
  let place: Place = typeof after === "number" ? { epoch, after, seen: {} } : { epoch, ...after };
  let oldest: number | undefined;
  let rest: Page["rest"];
  let lastSequence = 0; // of a deletion
  for (let left = Math.min(limit, last ?? limit); left > 0; last = undefined) {
    const query: PageQuery = { conversation, categories, place, before, since, maxAgeMillis, last, minPriority, deltas, limit: Math.min(pageSize, left) };
    const reading = unlessAborted(readPage(context, query, signal, gone, rest), signal);
    const page = await unlessAborted(reading, gone).catch((error: unknown) => {
      if (!gone.aborted) throw error;
    });
    if (!page) return;
    const report = (firstSequence: number | undefined): void => {
      if (firstSequence) callSafely(() => onTruncated?.({ conversation, firstSequence, reason: "retention" }));
    };
    if (page.deleted && page.deleted > lastSequence) {
      lastSequence = page.deleted;
      callSafely(() => onDeleted?.({ conversation, lastSequence }));
    }
    oldest ??= page.parts[0]?.status.sequence;
    if (page.older) {
      // A page is empty if the grant denies all of its statuses.
      callSafely(() => onOlder?.({ epoch: page.epoch, sequence: oldest ?? page.nextAfter + 1 }));
      onOlder = undefined;
    }
    report(page.truncated);
    for (const { status, truncated } of page.parts.slice(0, left)) {
      throwIfAborted(signal);
      report(truncated);
      yield status;
    }
    left -= page.parts.length;
    if (!page.more) return;
    rest = page.rest;
    place = { epoch: page.epoch, after: page.nextAfter, seen: place.seen };
  }
}

const cursorOf = (before: HistoryOptions["before"]): Partial<HistoryCursor> => (typeof before === "number" ? { sequence: before } : { ...before });

function checkOptions({ after, before, since, maxAgeMillis, last, minPriority, deltas, limit, onOlder, onTruncated, onDeleted, signal }: HistoryOptions): void {
  if (!isSequence(after)) checkPlace("after", after);
  const { sequence } = cursorOf(before);
  check("before", before, isSequence(sequence) && sequence > 0, "a positive integer or a cursor");
  check("since", since, !Number.isNaN(since?.getTime?.() ?? NaN), "a valid Date");
  checkPriority(minPriority);
  check("deltas", deltas, typeof deltas === "boolean", "a boolean");
  check("limit", limit, limit === Infinity || isSequence(limit), "a non-negative integer");
  check("last", last, isSequence(last), "a non-negative integer");
  check("maxAgeMillis", maxAgeMillis, isSequence(maxAgeMillis) && maxAgeMillis > 0, "a positive integer");
  checkCallbacks({ onOlder, onTruncated, onDeleted });
  checkSignal(signal);
}

/** `rest` is a reply to the same query that is under way. */
async function readPage(context: Context, query: PageQuery, signal: AbortSignal | undefined, gone: AbortSignal, rest?: Promise<Page>): Promise<Page> {
  for (let attempt = 0; ; attempt++) {
    try {
      if (rest && attempt === 0) return await rest;
      return await context.requests.page(await connection(context, signal), query, signal);
    } catch (error) {
      throwIfAborted(signal);
      throwIfAborted(gone);
      if ((error as StatuswireError).kind === "bad_request" && query.last !== undefined) return readToEnd(context, query, signal, gone);
      const again = error instanceof StatuswireError && againOf(error) !== "never";
      if (!again || attempt + 1 >= attempts) throw error;
      await pause(retryMillis(attempt, error.retryAfterMillis), context.link.ending);
    }
  }
}

/** Reads everything and keeps the end. The server refuses `last` above 10,000, and over HTTP together with `seen`. */
async function readToEnd(context: Context, { last = 0, ...query }: PageQuery, signal: AbortSignal | undefined, gone: AbortSignal): Promise<Page> {
  let parts: Page["parts"] = [];
  let older = false;
  for (let rest: Page["rest"]; ; ) {
    const page = await readPage(context, { ...query, limit: pageSize }, signal, gone, rest);
    rest = page.rest;
    parts = [...parts, ...page.parts];
    older ||= parts.length > last;
    parts = parts.slice(-last);
    if (!page.more) return { ...page, parts, older, truncated: parts.length === last ? undefined : page.truncated };
    query.place = { ...query.place, epoch: page.epoch, after: page.nextAfter };
  }
}
