// The requests of one job and its steps. They are repeated until the server replies, and each
// caller chooses how long it waits for that.

import { deferred } from "../../deferred.ts";
import { UnavailableError } from "../../errors.ts";
import { type Calls, isTemporary, retryDelayOf } from "../api.ts";
import { idle, type Link } from "./link.ts";

/** How long work waits for a server that is down. */
export const graceMillis = 2_000;
/** A slow server counts as down only after this long, or load would let work run that the start skips. */
const silenceMillis = 10_000;
const checkMillis = 20;

interface Pending {
  readonly sentAt: number;
  /** The time of the first error, and the last error. */
  failedAt?: number;
  error?: Error;
}

export class Requests {
  readonly link: Link;
  /** Tries each request once. */
  readonly api: Calls;
  /** Set once the job call has returned. */
  inBackground = false;
  readonly #pending = new Set<Pending>();

  /** `enqueuedAt` is a time of `Date.now`. */
  constructor(link: Link, enqueuedAt: number | undefined) {
    const queuedMillis = enqueuedAt === undefined ? 0 : Math.max(Date.now() - enqueuedAt, 0);
    this.link = link;
    this.api = link.api.since(performance.now() - queuedMillis);
  }

  /** Calls `request` until it succeeds or throws a permanent error. */
  async persist<T>(request: () => Promise<T>): Promise<T> {
    const pending: Pending = { sentAt: Date.now() };
    this.#pending.add(pending);
    try {
      for (let count = 0; ; count++) {
        try {
          return await (this.inBackground ? this.link.sendInBackground(request) : this.link.send(request));
        } catch (error) {
          if (!isTemporary(error)) throw error;
          pending.failedAt ??= Date.now();
          pending.error = error;
          await idle(retryDelayOf(error, count));
        }
      }
    } finally {
      this.#pending.delete(pending);
    }
  }

  /**
   * The promise's outcome, or a temporary error once the server has been down for `millis`.
   * Time before `from` does not count.
   */
  async unlessDown<T>(promise: Promise<T>, millis: number, from = 0): Promise<T> {
    const down = deferred<never>();
    const timer = setInterval(() => {
      // Only a request of this job shows that an earlier outage still lasts.
      const stuck = [...this.#pending].find(
        ({ sentAt, error }) => error !== undefined || Date.now() - sentAt >= silenceMillis,
      );
      if (!stuck) return;
      if (!stuck.error) this.link.downSince ??= stuck.sentAt;
      const since = Math.max(from, Math.min(stuck.failedAt ?? stuck.sentAt, this.link.downSince ?? Infinity));
      if (Date.now() - since >= millis) {
        down.reject(stuck.error ?? new UnavailableError("timeout", "no reply from the server"));
      }
    }, checkMillis);
    try {
      return await Promise.race([promise, down.promise]);
    } finally {
      clearInterval(timer);
    }
  }
}
