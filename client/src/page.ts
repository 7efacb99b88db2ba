// Reads the reply to a history request.

import { deferred } from "./deferred.ts";
import { RequestError } from "./errors.ts";
import type { Message } from "./nats/message.ts";
import { answerError } from "./refusal.ts";
import {
  deletedHeader,
  ownHeaders,
  parseJson,
  readStatus,
  sequenceHeader,
  type Status,
  truncatedHeader,
} from "./status.ts";

/** How often the statuses of an unfinished page are handed over. */
const sliceMillis = 1_000;

/** One page of the history, in the order of the stream. */
export interface Page {
  readonly parts: readonly Part[];
  /** The stream that the sequences are of. */
  readonly epoch: string | undefined;
  /** Ask again from here. */
  readonly nextAfter: number;
  readonly more: boolean;
  /** First sequence that can be had, when some of what was asked for are gone and no part says so. */
  readonly truncated?: number | undefined;
  /** The conversation was deleted up to this sequence, and the request's place was not beyond it. */
  readonly deleted?: number;
  /** The request's `last` has left out older statuses. */
  readonly older?: boolean;
  /** Set if this is only what has arrived so far. It resolves with what follows. */
  readonly rest?: Promise<Page>;
}

/** One status of a page. */
export interface Part {
  readonly status: Status;
  /** First sequence that can be had, when statuses before this one are gone. */
  readonly truncated: number | undefined;
}

export class PageReader {
  #epoch: string | undefined;
  /** Not handed over yet. */
  readonly #parts: Part[] = [];
  #next = deferred<Page>();
  /** The last gap that a status has reported. The final message repeats it. */
  #reportedGap: number | undefined;
  readonly #notices: { deleted?: number; older?: boolean } = {};

  constructor(epoch: string | undefined) {
    this.#epoch = epoch;
  }

  /** Takes a message of the reply. Returns the last slice if it is the final message. */
  take(message: Message): Page | undefined {
    const { headers } = message;
    if (headers?.has("Nats-Service-Error"))
      throw (
        answerError(parseJson(message.string())) ??
        new RequestError(
          "refused",
          headers.get("Nats-Service-Error") || "the server rejected the request without a reason",
        )
      );
    this.#epoch = headers?.get("Status-Epoch") || this.#epoch;
    const deleted = deletedHeader(headers);
    if (deleted) this.#notices.deleted = deleted;
    if (headers?.has("Status-Older")) this.#notices.older = true;
    const truncated = truncatedHeader(headers);
    if (message.data.length > 0) {
      this.#parts.push({ status: statusOf(message), truncated });
      this.#reportedGap = truncated ?? this.#reportedGap;
      return undefined;
    }
    return {
      ...this.#notices,
      parts: this.#parts,
      epoch: this.#epoch,
      nextAfter: sequenceHeader(headers, "Status-Next-After"),
      more: headers?.get("Status-More") === "true",
      truncated: truncated === this.#reportedGap ? undefined : truncated,
    };
  }

  /** Returns the first slice of a reply that ends as `last` does. */
  start(last: Promise<Page>): Promise<Page> {
    const timer = setInterval(() => this.#slice(), sliceMillis);
    void last
      .catch(() => this.#slice())
      .finally(() => {
        clearInterval(timer);
        last.then(this.#next.resolve, this.#next.reject);
      });
    return this.#next.promise;
  }

  #slice(): void {
    const newest = this.#parts[this.#parts.length - 1];
    // A position without its epoch would hide a data reset.
    if (!newest || !this.#epoch) return;
    const { resolve } = this.#next;
    this.#next = deferred();
    resolve({
      ...this.#notices,
      parts: this.#parts.splice(0),
      epoch: this.#epoch,
      nextAfter: newest.status.sequence,
      more: true,
      rest: this.#next.promise,
    });
  }
}

function statusOf(message: Message): Status {
  const { headers } = message;
  const subject = headers?.get("Nats-Subject") ?? "";
  const sequence = sequenceHeader(headers, "Nats-Sequence");
  return readStatus(subject, sequence, parseJson(message.string()), ownHeaders(headers), { replayed: true });
}
