// The log of a turn's transient data chunks, which no message keeps: docs/reference/chat-format.md. Pure.
//
// Nobody can tell whether such a chunk replaces the one before it or adds to it, so the log has every one. A record
// holds only what differs from the previous chunk of its type, and new segments replace the oldest.

import { fieldsOf, parseJson } from "../status.ts";
import { readRecord, recordOf } from "../turns/records.ts";
import type { Chunk } from "./format.ts";

export const transientParts = ["transient-0", "transient-1", "transient-2"];

export const isTransient = (chunk: Chunk): boolean =>
  chunk.type.startsWith("data-") && fieldsOf(chunk).transient === true;

/** A chunk's record. Its data is `text` or `json`, between the beginning and the end of the previous one's. */
interface Edit extends Chunk {
  readonly id?: unknown;
  /** The length that the part `chat` had. */
  readonly at: number;
  readonly keep: readonly [head: number, tail: number];
  readonly text?: string;
  readonly json?: string;
}

/** Makes the records of one segment. */
export class TransientEncoder {
  readonly #previous = new Map<string, string>(); // by type

  encode(chunk: Chunk, at: number): string {
    const { id, data = null } = fieldsOf(chunk);
    const before = this.#previous.get(chunk.type) ?? "";
    const now = typeof data === "string" ? data : JSON.stringify(data);
    this.#previous.set(chunk.type, now);
    const shorter = Math.min(before.length, now.length);
    let head = now.startsWith(before) ? before.length : 0;
    let tail = 0;
    while (head < shorter && before[head] === now[head]) head++;
    while (head + tail < shorter && before.at(-1 - tail) === now.at(-1 - tail)) tail++;
    const field = typeof data === "string" ? "text" : "json";
    const edit: Edit = { type: chunk.type, id, at, keep: [head, tail], [field]: now.slice(head, now.length - tail) };
    return recordOf(edit);
  }
}

/** The first record of a segment. `first` counts the log's chunks before it. */
export const segmentHeader = (first: number): string => recordOf({ type: "segment", first } as Chunk);

export interface PlacedChunk {
  /** It follows this much of the part `chat`. */
  readonly at: number;
  readonly chunk: Chunk;
}

export class TransientReader {
  readonly #previous = new Map<string, string>(); // by type
  readonly #onGap: () => void;
  #first = -1; // of the segment that is being read
  #offset = 0;
  #next: number | undefined; // the number of the next chunk

  /** `onGap` is called if the log has dropped chunks between two that were read. */
  constructor(onGap: () => void) {
    this.#onGap = onGap;
  }

  /** The chunks that are new since the last call, as far as they follow at most `chatLength` of the part `chat`. */
  *read(parts: Readonly<Record<string, string>>, chatLength: number): Generator<PlacedChunk> {
    for (const { first, text } of segmentsIn(parts)) {
      if (first < this.#first) continue;
      if (first > this.#first) this.#begin(first, text);
      for (let end; (end = text.indexOf("\n", this.#offset) + 1) > 0; this.#offset = end) {
        const edit = readEdit(text.slice(this.#offset, end));
        if (edit.at > chatLength) return;
        yield { at: edit.at, chunk: this.#apply(edit) };
      }
    }
  }

  #begin(first: number, text: string): void {
    if (first !== (this.#next ?? first)) this.#onGap();
    this.#first = first;
    this.#next = first;
    this.#offset = text.indexOf("\n") + 1;
    this.#previous.clear();
  }

  #apply({ type, id, keep: [head, tail], text, json }: Edit): Chunk {
    const before = this.#previous.get(type) ?? "";
    const now = before.slice(0, head) + (text ?? json) + before.slice(before.length - tail);
    this.#previous.set(type, now);
    this.#next = (this.#next ?? 0) + 1;
    const data = text === undefined ? parseJson(now) : now;
    return { type, ...(id !== undefined && { id }), data, transient: true } as Chunk;
  }
}

function readEdit(record: string): Edit {
  const edit = readRecord(record);
  if (typeof edit?.at !== "number" || !Array.isArray(edit.keep) || typeof (edit.text ?? edit.json) !== "string") {
    throw new Error("the run's transient data has an invalid record");
  }
  return edit as unknown as Edit;
}

/** Oldest first. */
function segmentsIn(parts: Readonly<Record<string, string>>): { first: number; text: string }[] {
  const segments = transientParts.flatMap((part) => {
    const text = parts[part] ?? "";
    const first = readRecord(text.slice(0, text.indexOf("\n") + 1))?.first;
    return typeof first === "number" ? [{ first, text }] : [];
  });
  segments.sort((a, b) => a.first - b.first);
  return segments;
}
