// A run's outgoing statuses. One request is in flight at a time, so retries keep the
// order; text that is written meanwhile is coalesced.

import { bad, shown } from "../checks.ts";
import { deferred } from "../deferred.ts";
import { RequestError } from "../errors.ts";
import type { Acknowledgement, OutgoingStatus, RunFields } from "./api.ts";
import { prefixWithin, wellFormed } from "./text.ts";

export interface PartWriter {
  /** Queues text of any length; empty or missing text is skipped. Throws if the run has ended or an earlier write has failed. */
  write(text: string | null | undefined): void;
  /** Resolves when everything written to the run so far is stored. */
  flush(): Promise<void>;
}

type Send = (status: OutgoingStatus & RunFields) => Promise<Acknowledgement>;

interface Part {
  readonly writer: PartWriter;
  replace(text: string): void;
  finish(): void;
}

interface Delta {
  text: string;
  replace: boolean;
}

/** The rest of a status's 65,536 bytes is left for its other fields. */
const maxDeltaBytes = 60_000;

const endsInHalfAPair = (text: string): boolean => /[\ud800-\udbff]/.test(text.slice(-1));

export class Outbox {
  readonly #send: Send;
  readonly #onFailure: (error: unknown) => void;
  readonly #parts = new Map<string, Part>();
  /** By part, the queued text that has not begun to be sent. */
  readonly #unsent = new Map<string, Delta>();
  #last: Promise<unknown> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;
  #closed: Error | undefined;

  /** `onFailure` reports a lost delta. Nothing is sent after it, so a part never has a gap. */
  constructor(send: Send, onFailure: (error: unknown) => void) {
    this.#send = send;
    this.#onFailure = onFailure;
  }

  /** A part keeps the category of its first writer: order is guaranteed only within one. */
  part(name: string, category: string): Part {
    const known = this.#parts.get(name);
    if (known !== undefined) return known;
    let half = ""; // of a surrogate pair, waiting for the next write
    const take = (text: string, replace: boolean): void => {
      if (typeof text !== "string") bad(`a part takes strings, not ${shown(text)}`);
      this.#throwIfClosed();
      const all = replace ? text : half + text;
      half = endsInHalfAPair(all) ? all.slice(-1) : "";
      this.#queue(name, category, all.slice(0, all.length - half.length), replace);
    };
    const part: Part = {
      writer: { write: (text) => take(text ?? "", false), flush: () => this.flush() },
      replace: (text) => take(text, true),
      finish: () => this.#queue(name, category, half, false),
    };
    this.#parts.set(name, part);
    return part;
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

  #queue(part: string, category: string, text: string, replace: boolean): void {
    if (text === "" && !replace) return;
    const queued = this.#unsent.get(part);
    if (queued !== undefined) {
      queued.text = (replace ? "" : queued.text) + wellFormed(text);
      queued.replace ||= replace;
      return;
    }
    // Later text must not overtake a replacement by joining text that was queued before it.
    if (replace) for (const [other, unsent] of this.#unsent) if (!unsent.replace) this.#unsent.delete(other);
    const delta = { text: wellFormed(text), replace };
    this.#unsent.set(part, delta);
    this.#last = this.#last.then(() => {
      if (this.#unsent.get(part) === delta) this.#unsent.delete(part);
      return this.#sendText(part, category, delta);
    });
  }

  /** A long replacement is sent as one replacing delta and then appending ones. */
  async #sendText(append: string, category: string, { text, replace }: Delta): Promise<void> {
    try {
      for (; (text !== "" || replace) && !this.#failure; replace = false) {
        const piece = prefixWithin(text, maxDeltaBytes);
        const { joined } = await this.#send({ category, append, text: piece, ...(replace && { replace }) });
        if (joined === false) throw new RequestError("refused", "the run no longer exists", { code: "run_not_found", errCode: 20301 });
        text = text.slice(piece.length);
      }
    } catch (error) {
      this.#failure = { error };
      this.#onFailure(error);
    }
  }
}
