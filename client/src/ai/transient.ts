// The log of a turn's transient data and custom events, which no message keeps: docs/reference/chat-format.md. Pure.
//
// Nobody can tell whether such a chunk replaces the one before it or adds to it, so the log has every one. A record
// holds only what differs from the previous chunk of its type, and new segments replace the oldest.

import { fieldsOf } from "../status.ts";
import { EditDecoder } from "../turns/edits.ts";
import { readRecord, recordOf } from "../turns/records.ts";
import type { Chunk } from "./format.ts";

export const transientParts = ["transient-0", "transient-1", "transient-2"];

export const isTransient = (chunk: Chunk): boolean =>
  chunk.type.startsWith("data-") && fieldsOf(chunk).transient === true;

/** The first record of a segment. `first` counts the log's chunks before it. */
export const segmentHeader = (first: number): string => recordOf({ type: "segment", first } as Chunk);

export const warnOfGap = (): void =>
  console.warn("statuswire: this page has missed transient data of an answer, because it fell too far behind");

export interface PlacedChunk {
  /** It follows this much of the part `chat`. */
  readonly at: number;
  readonly chunk: Chunk;
}

export class TransientReader {
  readonly #onGap: () => void;
  #decoder = new EditDecoder();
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
        const edit = readRecord(text.slice(this.#offset, end));
        if (typeof edit?.at !== "number") throw new Error("the run's transient data has an invalid record");
        if (edit.at > chatLength) return;
        this.#next = (this.#next ?? 0) + 1;
        yield { at: edit.at, chunk: { ...this.#decoder.decode(edit), transient: true } as Chunk };
      }
    }
  }

  #begin(first: number, text: string): void {
    if (first !== (this.#next ?? first)) this.#onGap();
    this.#first = first;
    this.#next = first;
    this.#offset = text.indexOf("\n") + 1;
    this.#decoder = new EditDecoder();
  }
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
