// The priority filter and conflation of one subscription. They run in the client, after
// recovery, because subscriptions with different options share one SUB.

import { check, checkPriority } from "./checks.ts";
import type { Handover } from "./handover.ts";
import { priorities, type Priority, type Status } from "./status.ts";

export interface ThrottleOptions {
  /** Skip statuses below this priority, except the deltas and events of runs. Default `low`: none. */
  readonly minPriority?: Priority | undefined;
  /**
   * Deliver only the newest status of each category per interval, 0 to 60000. The first and the last
   * always arrive; category `error`, priority `urgent`, and the deltas and events of runs are never held back.
   * Default 0: off.
   */
  readonly conflateMillis?: number | undefined;
}

export class Throttle {
  readonly #handover: Handover;
  readonly #flushed: () => void;
  readonly #minimum: number;
  readonly #millis: number | undefined;
  readonly #held = new Map<string, Status>(); // by category, oldest first
  #timer: ReturnType<typeof setTimeout> | undefined; // set during an interval

  /** Calls `flushed` after it has delivered at the end of an interval. */
  constructor({ minPriority, conflateMillis }: ThrottleOptions, handover: Handover, flushed: () => void) {
    checkPriority(minPriority ?? undefined);
    const isRight = typeof conflateMillis === "number" && conflateMillis >= 0 && conflateMillis <= 60_000;
    check("conflateMillis", conflateMillis ?? undefined, isRight, "a number of milliseconds from 0 to 60000");
    this.#handover = handover;
    this.#flushed = flushed;
    this.#minimum = priorities.indexOf(minPriority ?? "");
    this.#millis = conflateMillis;
  }

  /** Delivers, holds or skips a status. Returns whether one was skipped: this one, or the one that it replaces. */
  take(status: Status): boolean {
    const { category, priority } = status;
    // A delta or an event: a run is wrong without it.
    const isOfRun = status.run && (status.append || status.metadata.run_event);
    if (!isOfRun && priorities.indexOf(priority) < this.#minimum) {
      if (!this.#held.has(category)) this.#handover.skipped(status);
      return true;
    }
    const held = this.#held.get(category);
    this.#held.delete(category);
    if (held && isOfRun) this.#handover.status(held); // a delta does not supersede it
    if (!isOfRun && this.#timer && category !== "error" && priority !== "urgent") this.#held.set(category, status);
    else {
      this.#startInterval();
      this.#handover.status(status);
    }
    return !!held && !isOfRun;
  }

  /** Delivers what is held. */
  flush(): void {
    for (const [category, status] of this.#held) {
      this.#held.delete(category);
      this.#handover.status(status);
    }
  }

  /** Drops what is held, and ends the interval. */
  clear(): void {
    clearTimeout(this.#timer);
    this.#held.clear();
  }

  #startInterval(): void {
    if (!this.#millis) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      if (this.#held.size === 0) return;
      this.#startInterval();
      this.flush();
      this.#flushed();
    }, this.#millis);
  }
}
