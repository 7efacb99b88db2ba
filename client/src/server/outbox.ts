// A run's outgoing statuses. One request is in flight at a time, so retries keep the
// order; text that is written meanwhile is coalesced.

import { bad, shown } from "../checks.ts";
import { deferred } from "../deferred.ts";
import type { Acknowledgement, OutgoingStatus } from "./api.ts";

export interface PartWriter {
  /** Queues text of any length. Throws if the run has ended or an earlier write has failed. */
  write(text: string): void;
  /** Resolves when everything written to the run so far is stored. */
  flush(): Promise<void>;
}

type Send = (status: OutgoingStatus & { readonly append?: string }) => Promise<Acknowledgement>;

/** UTF-16 units in a delta. As JSON each takes at most 6 of a status's 65,536 bytes. */
const maxDelta = 10_000;

const loneSurrogates = /\p{Surrogate}/gu;
const endsInHalfAPair = (text: string): boolean => /[\ud800-\udbff]/.test(text.slice(-1));

export class Outbox {
  readonly #send: Send;
  readonly #onFailure: (error: unknown) => void;
  readonly #parts = new Map<string, { readonly writer: PartWriter; finish(): void }>();
  /** By part, the queued text that has not begun to be sent. */
  readonly #unsent = new Map<string, { text: string }>();
  #last: Promise<unknown> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;
  #closed: Error | undefined;

  /** `onFailure` reports a lost delta. Nothing is sent after it, so a part never has a gap. */
  constructor(send: Send, onFailure: (error: unknown) => void) {
    this.#send = send;
    this.#onFailure = onFailure;
  }

  /** A part keeps the category of its first writer: order is guaranteed only within one. */
  part(name: string, category: string): PartWriter {
    const known = this.#parts.get(name);
    if (known !== undefined) return known.writer;
    let half = ""; // of a surrogate pair, waiting for the next write
    const write = (text: string): void => {
      if (typeof text !== "string") bad(`a part takes strings, not ${shown(text)}`);
      this.#throwIfClosed();
      const all = half + text;
      half = endsInHalfAPair(all) ? all.slice(-1) : "";
      this.#append(name, category, all.slice(0, all.length - half.length));
    };
    const writer = { write, flush: () => this.flush() };
    this.#parts.set(name, { writer, finish: () => this.#append(name, category, half) });
    return writer;
  }

  /** Sends a status after the text written so far. Its rejection does not affect the parts. */
  async publish(status: OutgoingStatus): Promise<Acknowledgement> {
    this.#throwIfClosed();
    this.#unsent.clear();
    const { promise, resolve, reject } = deferred<Acknowledgement>();
    this.#last = this.#last.then(() => (this.#failure ? reject(this.#failure.error) : this.#send(status).then(resolve, reject)));
    return promise;
  }

  async flush(): Promise<void> {
    await this.#last;
    if (this.#failure) throw this.#failure.error;
  }

  /** Later writes throw `reason`. What is queued is still sent. */
  close(reason: Error): void {
    if (this.#closed) return;
    this.#closed = reason;
    for (const { finish } of this.#parts.values()) finish();
  }

  #throwIfClosed(): void {
    if (this.#failure) throw this.#failure.error;
    if (this.#closed) throw this.#closed;
  }

  #append(part: string, category: string, text: string): void {
    if (text === "") return;
    const valid = text.replace(loneSurrogates, "\ufffd");
    const queued = this.#unsent.get(part);
    if (queued !== undefined) {
      queued.text += valid;
      return;
    }
    const entry = { text: valid };
    this.#unsent.set(part, entry);
    this.#last = this.#last.then(() => {
      if (this.#unsent.get(part) === entry) this.#unsent.delete(part);
      return this.#sendText(part, category, entry.text);
    });
  }

  async #sendText(append: string, category: string, text: string): Promise<void> {
    try {
      for (let from = 0; from < text.length && !this.#failure; ) {
        const piece = text.slice(from, from + maxDelta);
        const whole = endsInHalfAPair(piece) ? piece.slice(0, -1) : piece;
        await this.#send({ category, append, text: whole });
        from += whole.length;
      }
    } catch (error) {
      this.#failure = { error };
      this.#onFailure(error);
    }
  }
}
