// The time after sending text during which further text is merged.

import { type Deferred, deferred } from "../deferred.ts";

const quietMillis = 40;
/** The most that any server can ask for. */
const maxPacedMillis = 1_000;
const maxBatchMillis = 10;
/** At a busy server's pace, the runs take the slots of an interval in turn. The deltas of one slot form a batch. */
const slotMillis = 20;

let windows = 0;

export class MergeWindow {
  readonly #millis: number;
  readonly #isFixed: boolean;
  readonly #offset = windows++ * slotMillis;
  #pacedMillis: number | undefined;
  #current: Deferred<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Without `millis`, the server sets the pace. */
  constructor(millis: number | undefined) {
    this.#millis = millis ?? quietMillis;
    this.#isFixed = millis !== undefined;
  }

  /** Takes the field `flush_ms` of an acknowledgement. */
  follow(wanted: unknown): void {
    const applies = !this.#isFixed && typeof wanted === "number" && wanted > quietMillis;
    this.#pacedMillis = applies ? Math.min(wanted, maxPacedMillis) : undefined;
  }

  /** How long a delta may wait for those of other runs. */
  get batchMillis(): number {
    return this.#pacedMillis === undefined ? Math.min(this.#millis, maxBatchMillis) : slotMillis / 10;
  }

  /**
   * Resolves when new text is due; undefined if merging is off. Between windows that is in the next turn of the
   * event loop, so that a burst stays together, such as a chat's opening chunks and its first token.
   */
  due(): Promise<void> | undefined {
    this.begin(0);
    return this.#current?.promise;
  }

  /** Does nothing during a window. */
  begin(millis?: number): void {
    if (this.#current || this.#millis === 0) return;
    this.#current = deferred();
    this.#timer = setTimeout(() => this.end(), millis ?? this.#length());
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#current?.resolve();
    this.#current = undefined;
  }

  #length(): number {
    const interval = this.#pacedMillis;
    if (interval === undefined) return this.#millis;
    const untilSlot = interval - ((Date.now() + this.#offset) % interval);
    return untilSlot < slotMillis / 4 ? untilSlot + interval : untilSlot; // a timer can fire a little early
  }
}
