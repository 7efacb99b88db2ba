// Reads what an agent produces, and keeps its errors from users.

import { pause, unlessAborted } from "../deferred.ts";
import { fieldsOf } from "../status.ts";
import { hiddenError, howToMark } from "./failure.ts";

export type Source<T> = ReadableStream<T> | AsyncIterable<T>;

/** After a Stop, how long a source that follows the signal has for its last item. */
const lastItemMillis = 200;
/** How long the end of a turn waits for its source, so that the answer is usually saved before the next message. */
const settleMillis = 1_000;
/** How long a source may stay open after its last item. */
const closeMillis = 10_000;

/** Undefined if the time is up first. */
function atMost<T>(millis: number, promise: Promise<T>): Promise<T | void> {
  const done = new AbortController();
  return Promise.race([promise, pause(millis, done.signal)]).finally(() => done.abort());
}

/** Applications save an answer in code that follows its last item, so a source is not dropped there. */
export class Reading<T> {
  readonly #opening: Promise<AsyncIterator<T, unknown>>;
  readonly #signal: AbortSignal;
  readonly #isLast: (item: T) => boolean;
  readonly #closing = new AbortController();
  #interrupted: Promise<IteratorResult<T, unknown>> | undefined; // the read that the signal has cut short
  #hasLast = false;
  #hasFailed = false;
  #dropped: Promise<unknown> | undefined;

  /** `open` gets a signal that is aborted when the source is closed. */
  constructor(open: (closing: AbortSignal) => Promise<Source<T>>, signal: AbortSignal, isLast: (item: T) => boolean) {
    this.#opening = open(this.#closing.signal).then(iteratorOf);
    this.#signal = signal;
    this.#isLast = isLast;
  }

  /** Stops at the signal even if the source ignores it. */
  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, void> {
    let reading: Promise<IteratorResult<T, unknown>> | undefined;
    try {
      const iterator = await unlessAborted(this.#opening, this.#signal);
      while (!this.#signal.aborted) {
        const next = await unlessAborted((reading = iterator.next()), this.#signal);
        if (next.done === true) return;
        this.#hasLast = this.#isLast(next.value);
        yield next.value;
      }
    } catch (error) {
      if (this.#signal.aborted) this.#interrupted = reading;
      else this.#hasFailed = true;
      throw error;
    }
  }

  /**
   * Closes the source, and calls `endTurn` once that is done or takes long.
   * `onError` gets what the source throws meanwhile.
   */
  async close(endTurn: () => Promise<void>, onError: (error: unknown) => void): Promise<void> {
    const closed = atMost(closeMillis, this.#finish())
      .catch(
        (error: unknown) => error === this.#signal.reason || fieldsOf(error).name === "AbortError" || onError(error),
      )
      .finally(() => void this.#drop().catch(() => {}));
    await atMost(settleMillis, closed);
    await endTurn();
    await closed;
  }

  async #finish(): Promise<void> {
    if (this.#hasFailed) return;
    const iterator = await this.#opening;
    const next = this.#interrupted && (await atMost(lastItemMillis, this.#interrupted));
    const hasLast = this.#hasLast || (next && next.done !== true && this.#isLast(next.value));
    // Any other source would go on with its work if it were read further.
    if (hasLast) {
      // A source that never waits would keep a timer from firing.
      for (const deadline = Date.now() + closeMillis; Date.now() < deadline;) {
        if ((await iterator.next()).done === true) break;
      }
    }
    await Promise.all([this.#drop(), this.#interrupted]);
  }

  #drop(): Promise<unknown> {
    this.#closing.abort();
    return (this.#dropped ??= this.#opening.then((iterator) => iterator.return?.()));
  }
}

function iteratorOf<T>(source: Source<T>): AsyncIterator<T, unknown> {
  if (!("getReader" in source)) return source[Symbol.asyncIterator]();
  const reader = source.getReader();
  return {
    next: () => reader.read() as Promise<IteratorResult<T, unknown>>,
    return: async () => ({ done: true, value: await reader.cancel() }),
  };
}

export function logError(error: unknown): string {
  console.error(error, `\nstatuswire: ${howToMark}`);
  return hiddenError;
}

/** Gives the error to the application, and returns the text for users. */
export function report(onError: (error: unknown) => string, error: unknown): string {
  try {
    return onError(error) || hiddenError;
  } catch (thrown) {
    return logError(thrown);
  }
}
