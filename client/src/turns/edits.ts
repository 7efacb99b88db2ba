// Stores only what differs from the previous data of the same type: docs/reference/chat-format.md. Pure.

import { fieldsOf, parseJson } from "../status.ts";
import type { StoredEvent } from "./records.ts";

export interface Piece extends StoredEvent {
  readonly id?: unknown;
  /** The other fields of the AG-UI event that has the data. */
  readonly event?: unknown;
  readonly data?: unknown;
}

/** Its data is `text` or `json`, between the beginning and the end of the previous one's. */
interface Edit extends Omit<Piece, "data"> {
  readonly keep: readonly [head: number, tail: number];
  readonly text?: string;
  readonly json?: string;
}

export class EditEncoder {
  readonly #previous = new Map<string, string>(); // by type

  encode({ type, id, event, data = null }: Piece): Edit {
    const before = this.#previous.get(type) ?? "";
    const now = typeof data === "string" ? data : JSON.stringify(data);
    this.#previous.set(type, now);
    const shorter = Math.min(before.length, now.length);
    let head = now.startsWith(before) ? before.length : 0;
    let tail = 0;
    while (head < shorter && before[head] === now[head]) head++;
    while (head + tail < shorter && before.at(-1 - tail) === now.at(-1 - tail)) tail++;
    const field = typeof data === "string" ? "text" : "json";
    return { type, id, event, keep: [head, tail], [field]: now.slice(head, now.length - tail) };
  }
}

export class EditDecoder {
  readonly #previous = new Map<string, string>(); // by type

  /** Throws for an invalid edit. */
  decode(edit: unknown): Piece {
    const { type, id, event, keep, text, json } = fieldsOf(edit);
    const middle = text ?? json;
    if (typeof type !== "string" || !Array.isArray(keep) || typeof middle !== "string") {
      throw new Error("the run has an invalid record of changed data");
    }
    const [head, tail] = keep as [number, number];
    const before = this.#previous.get(type) ?? "";
    const now = before.slice(0, head) + middle + before.slice(before.length - tail);
    this.#previous.set(type, now);
    const data = text === undefined ? parseJson(now) : now;
    return { type, ...(id !== undefined && { id }), ...(event !== undefined && { event }), data };
  }
}
