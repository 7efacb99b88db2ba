// Adds older statuses to a timeline, a page at a time.

import type { StatuswireError } from "../errors.ts";
import type { Floors } from "./coverage.ts";
import type { Stretch } from "./backfill.ts";

/** The timeline that older statuses are read for. */
export interface ScrollbackHost<M> {
  /** Keeps what is shown from now on, and returns where it begins. Undefined if there is nothing older. */
  pin(): Floors | undefined;
  read(before: Floors, signal: AbortSignal, onWait: (error: StatuswireError) => void): Promise<Stretch<M>>;
  take(before: Floors, page: Stretch<M>): void;
  failed(error: StatuswireError): void;
  changed(): void;
}

export class Scrollback<M> {
  readonly #host: ScrollbackHost<M>;
  #loading: AbortController | undefined;
  /** Why the last page is late or missing. */
  reason: StatuswireError | undefined;

  constructor(host: ScrollbackHost<M>) {
    this.#host = host;
  }

  get isLoading(): boolean {
    return this.#loading !== undefined;
  }

  load(): void {
    const before = this.isLoading ? undefined : this.#host.pin();
    if (before === undefined) return;
    this.#loading = new AbortController();
    this.#report(undefined);
    void this.#read(before, this.#loading.signal);
  }

  stop(): void {
    this.#loading?.abort();
    this.#loading = undefined;
    this.reason = undefined;
  }

  async #read(before: Floors, signal: AbortSignal): Promise<void> {
    try {
      const page = await this.#host.read(before, signal, (error) => this.#report(error));
      if (signal.aborted) return;
      this.#loading = undefined;
      this.#host.take(before, page);
      this.#report(undefined);
    } catch (error) {
      if (signal.aborted) return;
      this.#loading = undefined;
      this.#report(error as StatuswireError);
      this.#host.failed(error as StatuswireError);
    }
  }

  #report(reason: StatuswireError | undefined): void {
    this.reason = reason;
    this.#host.changed();
  }
}
