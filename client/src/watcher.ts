// A list that one subject keeps up to date: its start, retries, iteration and end.
// Presence (watch.ts) and the latest feed (latest.ts) are built on it.

import { checkCallbacks, checkSignal } from "./checks.ts";
import { againOf, type Context, type Participant, retryMillis } from "./context.ts";
import { deferred, reasonOf, throwIfAborted } from "./deferred.ts";
import { ClosedError, type StatuswireError } from "./errors.ts";
import { callSafely } from "./events.ts";
import type { Listener } from "./feeds.ts";
import { leavable } from "./iterator.ts";
import type { Message } from "./nats/message.ts";

export interface WatchOptions<Change> {
  /** Called with each change. */
  readonly onChange?: (change: Change) => void;
  /** Called at the end, with an error unless the application ended it. */
  readonly onEnd?: (error: StatuswireError | undefined) => void;
  /** Unsubscribes. */
  readonly signal?: AbortSignal;
}

export interface Watched<Change> extends AsyncIterable<Change>, AsyncDisposable {
  /** Resolves at the end, with an error unless the application ended it. */
  readonly closed: Promise<StatuswireError | undefined>;
  unsubscribe(): void;
}

export abstract class Watcher<Change, View extends object> implements Participant, Listener {
  protected readonly context: Context;
  protected subject = "";
  /** The last change that was reported; undefined until the first list has arrived. */
  protected told: Change | undefined;
  /** Failures in a row. */
  protected attempt = 0;
  protected ended: { readonly error: StatuswireError | undefined } | undefined;
  protected readonly options: WatchOptions<Change>;
  readonly #started = deferred<void>();
  readonly #closed = deferred<StatuswireError | undefined>();
  #changed = deferred<void>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(context: Context, options: WatchOptions<Change>) {
    const { onChange, onEnd, signal } = options;
    checkCallbacks({ onChange, onEnd });
    checkSignal(signal);
    this.context = context;
    this.options = options;
  }

  /** The application's getters for the list. */
  protected abstract view(): View;
  /** The current list, and how it differs from an earlier one. */
  protected abstract since(before: Change | undefined): Change;
  abstract connected(): void;
  abstract disconnected(): void;
  abstract ready(): void;
  abstract message(message: Message): void;

  /** Resolves when there is a list; rejects if it ends before. */
  async start(): Promise<View & Watched<Change>> {
    const { signal } = this.options;
    throwIfAborted(signal);
    signal?.addEventListener("abort", this.#abort, { once: true });
    this.context.participants.add(this);
    const { link } = this.context;
    if (link.isClosed) this.shut(link.reason);
    else this.connected();
    await this.#started.promise;
    return Object.assign(this.view(), {
      closed: this.#closed.promise,
      unsubscribe: this.#abort,
      [Symbol.asyncIterator]: () => leavable(this.#iterate(), this.#abort),
      [Symbol.asyncDispose]: async () => this.#abort(),
    });
  }

  async *#iterate(): AsyncGenerator<Change, void, void> {
    let before: Change | undefined;
    for (;;) {
      const changed = this.#changed.promise;
      if (this.ended?.error) throw this.ended.error;
      if (this.ended) return;
      yield (before = this.since(before));
      await changed;
    }
  }

  refused(_subject: string, error: StatuswireError): void {
    this.retry(error, () => this.connected());
  }

  protected retry(error: StatuswireError, again: () => void): void {
    if (this.ended) return;
    const how = againOf(error);
    if (how === "never" || (how === "restoring" && !this.told)) {
      this.shut(error);
      return;
    }
    clearTimeout(this.#timer);
    this.#timer = setTimeout(again, retryMillis(this.attempt++, error.retryAfterMillis));
  }

  /** Reports the current list to the application. */
  protected tell(): void {
    if (this.ended) return;
    const change = (this.told = this.since(this.told));
    this.#started.resolve();
    this.#changed.resolve();
    this.#changed = deferred();
    callSafely(() => this.options.onChange?.(change));
  }

  shut(error?: StatuswireError): void {
    if (this.ended) return;
    this.ended = { error };
    clearTimeout(this.#timer);
    const { signal, onEnd } = this.options;
    signal?.removeEventListener("abort", this.#abort);
    this.context.participants.delete(this);
    this.context.feeds.leave(this.subject, this);
    const reason: unknown = signal?.aborted ? reasonOf(signal) : error;
    this.#started.reject(reason ?? new ClosedError("the subscription was closed before it started"));
    this.#changed.resolve();
    this.#closed.resolve(error);
    callSafely(() => onEnd?.(error));
  }

  readonly #abort = (): void => this.shut();
}
