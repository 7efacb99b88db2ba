// A worker tells the server how much text it has stored, so that a run cannot complete after losing some.

import type { OutgoingStatus, Reply, RunFields } from "./api.ts";

/** Begins the ids of the outbox, which uses each for one delta. */
export const deltaIdPrefix = "~sw~";

const encoder = new TextEncoder();

export class SentBytes {
  #attempt: number | undefined;
  #bytes = 0;

  /** Counts a status that the server has acknowledged, if it is a delta. */
  add(status: OutgoingStatus & RunFields, reply: Reply): void {
    const mayBeCounted = reply.duplicate === true && !String(status.id).startsWith(deltaIdPrefix);
    if (status.append === undefined || reply.joined === false || mayBeCounted) return;
    if (status.attempt !== this.#attempt) this.#bytes = 0;
    this.#attempt = status.attempt;
    this.#bytes += encoder.encode(status.text ?? "").length;
  }

  /** Adds the count to an `end` or a `release`. Another writer's deltas may make even 0 necessary to complete. */
  in(body: object, attempt: number | undefined): object {
    const bytes = attempt === this.#attempt ? this.#bytes : 0;
    const completes = "state" in body && body.state === "completed";
    return bytes > 0 || completes ? { ...body, sent_bytes: bytes } : body;
  }
}
