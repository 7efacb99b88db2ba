// What a subscription hands over to the application, each in its turn, and how far
// that has come.

import { RequestError } from "./errors.ts";
import { callSafely, type Deletion, type Truncation } from "./events.ts";
import { leavable } from "./iterator.ts";
import { Queue } from "./queue.ts";
import type { Place } from "./recovery.ts";
import type { Status } from "./status.ts";

export interface Takers {
  /** Without it the statuses wait for an iteration. */
  readonly onStatus?: ((status: Status) => void) | undefined;
  readonly onTruncated: (truncation: Truncation) => void;
  readonly onDeleted?: ((deletion: Deletion) => void) | undefined;
}

type Entry = { readonly status: Status } | { readonly truncation: Truncation } | { readonly deletion: Deletion } | { readonly known: Place };

const nowhere: Place = { epoch: undefined, after: 0, seen: {} };

export class Handover {
  readonly #takers: Takers;
  readonly #queue = new Queue<Entry>();
  #known: Place; // everything up to here,
  readonly #since = new Map<string, number>(); // and of single categories since
  #iterated = false;

  constructor(takers: Takers, from: Place = nowhere) {
    this.#takers = takers;
    this.#known = from;
  }

  /** Everything up to here has been handed over. */
  get place(): Place {
    return { ...this.#known, seen: { ...this.#known.seen, ...Object.fromEntries(this.#since) } };
  }

  status(status: Status): void {
    const { onStatus } = this.#takers;
    if (!onStatus) {
      this.#queue.push({ status });
      return;
    }
    this.#note({ status });
    callSafely(() => onStatus(status));
  }

  /** Moves the place past a status that is filtered out, unless earlier ones wait to be taken. */
  skipped(status: Status): void {
    if (this.#queue.isEmpty) this.#note({ status });
  }

  truncated(truncation: Truncation): void {
    this.#inTurn({ truncation });
  }

  deleted(deletion: Deletion): void {
    this.#inTurn({ deletion });
  }

  known(known: Place): void {
    this.#inTurn({ known });
  }

  /** What waits can still be taken, and then the error is thrown. */
  end(error: Error | undefined): void {
    this.#queue.end(error);
  }

  clear(): void {
    this.#queue.clear();
  }

  /** The statuses, once; tells of each that it is taken, and when the consumer leaves. */
  iterate(taken: () => void, left: () => void): AsyncIterableIterator<Status> {
    if (this.#takers.onStatus) throw new RequestError("bad_request", "a subscription with onStatus cannot be iterated");
    if (this.#iterated) throw new RequestError("bad_request", "a subscription can be iterated only once: subscribe again");
    this.#iterated = true;
    return leavable(this.#values(taken), left);
  }

  async *#values(taken: () => void): AsyncGenerator<Status, void, void> {
    for (;;) {
      const entry = await this.#queue.take();
      if (!entry) return;
      this.#note(entry);
      if (!("status" in entry)) continue;
      taken();
      yield entry.status;
    }
  }

  /** Has it noted when the consumer has taken what is before it. */
  #inTurn(entry: Entry): void {
    if (this.#queue.isEmpty) this.#note(entry);
    else this.#queue.push(entry);
  }

  #note(entry: Entry): void {
    if ("status" in entry) {
      this.#since.set(entry.status.category, entry.status.sequence);
      return;
    }
    if ("known" in entry) this.#move(entry.known);
    else if ("deletion" in entry) callSafely(() => this.#takers.onDeleted?.(entry.deletion));
    else {
      if (entry.truncation.reason === "reset") this.#move(nowhere);
      this.#takers.onTruncated(entry.truncation);
    }
  }

  #move(known: Place): void {
    this.#known = known;
    this.#since.clear();
  }
}
