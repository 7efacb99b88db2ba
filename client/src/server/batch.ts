// Sends the deltas of concurrent runs in one request. A batch has no order, so a run must wait
// for each of its deltas.

import { deferred } from "../deferred.ts";
import { StatuswireError, UnavailableError } from "../errors.ts";

export type Result = Record<string, unknown> | StatuswireError;

/** For each status of a batch; undefined if it needs a request of its own. */
export type Results = readonly (Result | undefined)[];

export interface Delta {
  readonly conversation: string;
  readonly json: string;
  /** See `Api.since`. */
  readonly began: number;
  /** Tries once to store it with a request of its own. */
  sendAlone(): Promise<Result>;
}

interface Waiting extends Delta {
  resolve(result: Result): void;
}

/** Tries once to store a batch. Returns a result for each status, or the error of the request. */
type SendBatch = (json: string, began: number) => Promise<Results | StatuswireError>;

const maxStatuses = 256;
/** Of the statuses' JSON: at most 512 KiB in UTF-8. Proxies commonly accept a megabyte. */
const maxLength = 170_000;
const unsupportedMillis = 60_000;

export class Batcher {
  readonly #sendBatch: SendBatch;
  readonly #timeoutMillis: number;
  #batch: Waiting[] = [];
  #length = 0;
  #pending = 0; // deltas that wait or are in flight
  #unsupportedUntil = 0;

  constructor(sendBatch: SendBatch, timeoutMillis: number) {
    this.#sendBatch = sendBatch;
    this.#timeoutMillis = timeoutMillis;
  }

  /** Tries once to store a delta. While others are pending, it waits up to `waitMillis` for more. */
  async send(delta: Delta, waitMillis: number): Promise<Result> {
    const isAlone = this.#pending++ === 0 || Date.now() < this.#unsupportedUntil;
    try {
      return await (isAlone ? delta.sendAlone() : this.#enqueue(delta, waitMillis));
    } finally {
      this.#pending--;
    }
  }

  #enqueue(delta: Delta, waitMillis: number): Promise<Result> {
    if (this.#batch.length === maxStatuses || this.#length + delta.json.length > maxLength) {
      void this.#flush(this.#batch);
    }
    const { promise, resolve } = deferred<Result>();
    const batch = this.#batch;
    batch.push({ ...delta, resolve });
    this.#length += delta.json.length;
    // Each delta has its own timers: an edge runtime cancels the timers and fetches of a request that has ended.
    const due = setTimeout(() => void this.#flush(batch), waitMillis);
    const late = setTimeout(
      () => resolve(new UnavailableError("timeout", `no reply within ${this.#timeoutMillis} ms`)),
      this.#timeoutMillis,
    );
    return promise.finally(() => {
      clearTimeout(due);
      clearTimeout(late);
    });
  }

  async #flush(batch: readonly Waiting[]): Promise<void> {
    if (batch !== this.#batch) return;
    this.#batch = [];
    this.#length = 0;
    const results = batch.length > 1 ? await this.#sendTogether(batch) : undefined;
    await Promise.all(batch.map(async (delta, index) => delta.resolve(results?.[index] ?? (await delta.sendAlone()))));
  }

  /** Returns undefined if the route is rejected, as by a proxy that does not know it. */
  async #sendTogether(batch: readonly Delta[]): Promise<Results | undefined> {
    const items = batch.map(
      ({ conversation, json }) => `{"conversation":${JSON.stringify(conversation)},"status":${json}}`,
    );
    // The server hands back a status that it would reject for the age of the oldest.
    const reply = await this.#sendBatch(`[${items.join(",")}]`, Math.min(...batch.map(({ began }) => began)));
    if (!(reply instanceof StatuswireError) && reply.length === batch.length) return reply;
    if (reply instanceof StatuswireError && reply.retryable) return batch.map(() => reply);
    this.#unsupportedUntil = Date.now() + unsupportedMillis;
    return undefined;
  }
}
