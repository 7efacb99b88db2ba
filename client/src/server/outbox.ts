// A run's outgoing statuses. One request is in flight at a time, so retries keep the
// order; text that is written meanwhile, or within the same window, is coalesced.

import { bad, check, shown } from "../checks.ts";
import { type Deferred, deferred } from "../deferred.ts";
import { RequestError } from "../errors.ts";
import { randomId } from "../id.ts";
import { type Acknowledgement, acknowledgementOf, type OutgoingStatus, type Reply, type RunFields } from "./api.ts";
import { deltaIdPrefix } from "./sent-bytes.ts";
import { prefixWithin, wellFormed } from "./text.ts";
import { MergeWindow } from "./window.ts";

export interface BufferOptions {
  /**
   * The first text is sent at once, and later text is merged for so long: at most a minute. With 0, text waits only for
   * the request in flight. Default 40, and up to about 120 while the server is busy.
   */
  readonly flushMillis?: number | undefined;
  /**
   * The most text, as string length over all parts, that may wait to be stored. A write beyond it throws with
   * the kind `buffer_full` and fails the run. Default 64 Mi, which is the most that a server can store for a run.
   */
  readonly bufferLength?: number | undefined;
}

export function checkBufferOptions({ flushMillis, bufferLength }: BufferOptions): void {
  check(
    "flushMillis",
    flushMillis,
    typeof flushMillis === "number" && flushMillis >= 0 && flushMillis <= 60_000,
    "a number from 0 to 60000",
  );
  check("bufferLength", bufferLength, typeof bufferLength === "number" && bufferLength >= 1, "a number from 1");
}

export interface PartWriter {
  /**
   * Queues text; empty or missing text is skipped.
   * Throws if the run has ended, an earlier write has failed or `bufferLength` is exceeded.
   */
  write(text: string | null | undefined): void;
  /** Resolves when everything written to the run so far is stored. */
  flush(): Promise<void>;
}

type Send = (status: OutgoingStatus & RunFields, batchMillis?: number) => Promise<Reply>;

interface Part {
  readonly writer: PartWriter;
  replace(text: string): void;
  finish(): void;
}

interface Delta {
  readonly part: string;
  text: string;
  replace: boolean;
}

/** The rest of a status's 65,536 bytes is left for its other fields. */
const maxDeltaBytes = 60_000;
/** The upper limit of the setting `runs.text`. A string's length never exceeds its bytes in UTF-8. */
const defaultBufferLength = 64 * 2 ** 20;
const maxHighWaterMark = 2 ** 20;

const endsInHalfAPair = (text: string): boolean => /[\ud800-\udbff]/.test(text.slice(-1));

export class Outbox {
  readonly #send: Send;
  readonly #onFailure: (error: unknown) => void;
  readonly #parts = new Map<string, Part>();
  /** By part, the queued text that has not begun to be sent. */
  readonly #unsent = new Map<string, Delta>();
  /** The deltas that are not completely stored, oldest first. */
  readonly #buffered = new Set<Delta>();
  readonly #window: MergeWindow;
  /** With ids of this form, which are used in order, the server has to remember only the last one. */
  readonly #idPrefix = `${deltaIdPrefix}${randomId().slice(0, 12)}~`;
  readonly #maxLength: number;
  readonly #highWaterMark: number;
  /** Of all text in `#buffered`. */
  #length = 0;
  #deltasSent = 0;
  #waitingForSpace: Deferred<void> | undefined;
  /** Unlike a failure, it lets the text that was accepted before be sent. */
  #overflow: Error | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;
  #closed: Error | undefined;

  /** `onFailure` reports a lost delta. Nothing is sent after it, so a part never has a gap. */
  constructor(
    send: Send,
    onFailure: (error: unknown) => void,
    { flushMillis, bufferLength = defaultBufferLength }: BufferOptions,
  ) {
    this.#send = send;
    this.#onFailure = onFailure;
    this.#window = new MergeWindow(flushMillis);
    this.#maxLength = bufferLength;
    this.#highWaterMark = Math.min(bufferLength / 2, maxHighWaterMark);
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
      this.#ensureSpace(all.length, replace ? name : undefined);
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
    this.#window.end();
    const { promise, resolve, reject } = deferred<Acknowledgement>();
    this.#last = this.#last.then(() =>
      this.#failure ? reject(this.#failure.error) : this.#send(status).then(acknowledgementOf).then(resolve, reject),
    );
    return promise;
  }

  /** Later text is not merged with what it waits for. */
  async flush(): Promise<void> {
    this.#unsent.clear();
    this.#window.end();
    await this.#last;
    if (this.#failure) throw this.#failure.error;
    if (this.#overflow) throw this.#overflow;
  }

  /** Later writes throw `reason`. What is queued is still sent. */
  close(reason: Error): void {
    if (this.#closed) return;
    this.#closed = reason;
    if (!this.#overflow) for (const { finish } of this.#parts.values()) finish();
    this.#window.end();
    this.#wake();
  }

  async ready(): Promise<void> {
    for (;;) {
      this.#throwIfClosed();
      if (this.#length < this.#highWaterMark) return;
      await (this.#waitingForSpace ??= deferred()).promise;
    }
  }

  #wake(): void {
    this.#waitingForSpace?.resolve();
    this.#waitingForSpace = undefined;
  }

  /** The length of the text that waits to be stored. */
  get length(): number {
    return this.#length;
  }

  /**
   * Returns the buffer's length with `length` more text, which replaces the part `replacing`, if any. Replaced text
   * is dropped if that keeps the buffer within `limit`.
   */
  makeSpace(length: number, replacing: string | undefined, limit: number): number {
    if (this.#length + length <= limit) return this.#length + length;
    // The server does not count replaced text towards its limit either.
    const obsolete = this.#obsolete(replacing);
    const needed = obsolete.reduce((sum, { text }) => sum - text.length, this.#length + length);
    if (needed <= limit) for (const delta of obsolete) this.#setText(delta, "");
    return needed;
  }

  /** Fails the run and throws unless text of this length fits. */
  #ensureSpace(length: number, replacing: string | undefined): void {
    const needed = this.makeSpace(length, replacing, this.#maxLength);
    if (needed <= this.#maxLength) return;
    this.#overflow = new RequestError(
      "buffer_full",
      `the run's buffer would hold ${needed} characters, but bufferLength is ${this.#maxLength}: ` +
        `await run.ready() between writes, or raise it`,
    );
    this.close(this.#overflow);
    this.#onFailure(this.#overflow);
    throw this.#overflow;
  }

  /** The buffered deltas that a later replacement overwrites. */
  #obsolete(replacing: string | undefined): Delta[] {
    const newest = new Map<string, number>();
    const deltas = [...this.#buffered];
    for (const [index, { part, replace }] of deltas.entries()) if (replace) newest.set(part, index);
    return deltas.filter(({ part }, index) => part === replacing || index < (newest.get(part) ?? 0));
  }

  #setText(delta: Delta, text: string): void {
    this.#length += text.length - delta.text.length;
    delta.text = text;
    if (this.#length < this.#highWaterMark) this.#wake();
    else this.#window.end();
  }

  #throwIfClosed(): void {
    if (this.#failure) throw this.#failure.error;
    if (this.#closed) throw this.#closed;
  }

  #queue(part: string, category: string, text: string, replace: boolean): void {
    if (text === "" && !replace) return;
    const delta = this.#unsent.get(part) ?? this.#newDelta(part, category, replace);
    delta.replace ||= replace;
    this.#setText(delta, (replace ? "" : delta.text) + wellFormed(text));
  }

  #newDelta(part: string, category: string, replace: boolean): Delta {
    // Later text must not overtake a replacement by joining text that was queued before it.
    if (replace) for (const [other, unsent] of this.#unsent) if (!unsent.replace) this.#unsent.delete(other);
    const delta = { part, text: "", replace };
    this.#unsent.set(part, delta);
    this.#buffered.add(delta);
    const due = this.#window.due();
    this.#last = this.#last.then(async () => {
      if (due) await due;
      if (!this.#closed) this.#window.begin();
      if (this.#unsent.get(part) === delta) this.#unsent.delete(part);
      return this.#sendText(category, delta);
    });
    return delta;
  }

  /** A long replacement is sent as one replacing delta and then appending ones. */
  async #sendText(category: string, delta: Delta): Promise<void> {
    try {
      for (let { replace } = delta; (delta.text !== "" || replace) && !this.#failure; replace = false) {
        const piece = prefixWithin(delta.text, maxDeltaBytes);
        const batchMillis = this.#deltasSent === 0 ? 0 : this.#window.batchMillis;
        this.#deltasSent++;
        const id = `${this.#idPrefix}${this.#deltasSent}`;
        const reply = await this.#send(
          { category, append: delta.part, text: piece, ...(replace && { replace }), id },
          batchMillis,
        );
        this.#window.follow(reply.flush_ms);
        if (reply.joined === false) {
          throw new RequestError("refused", "the run no longer exists", { code: "run_not_found", errCode: 20301 });
        }
        this.#setText(delta, delta.text.slice(piece.length));
      }
      this.#buffered.delete(delta);
    } catch (error) {
      this.#failure = { error };
      this.#wake();
      this.#onFailure(error);
    }
  }
}
