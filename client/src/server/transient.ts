// Writes the log of a turn's transient chunks, and keeps it within a bounded share of the run's text.

import type { Chunk } from "../ai/format.ts";
import { segmentHeader, transientParts } from "../ai/transient.ts";
import { EditEncoder } from "../turns/edits.ts";
import { recordOf } from "../turns/records.ts";
import { chatPart } from "../turns/turn.ts";
import { utf8 } from "./hmac.ts";
import type { WorkerRun } from "./run.ts";

/** The characters of transient chunks that go to the part `chat` first. */
const appendedBudget = 65_536;
/** A segment's bytes, apart from its largest record. */
const segmentBytes = 512 * 1_024;
/** The most that the segments before the current one may take. */
const keptBytes = 1_280 * 1_024;

interface Segment {
  readonly part: string;
  readonly encoder: EditEncoder;
  bytes: number;
  largest: number;
}

const recordIn = (encoder: EditEncoder, chunk: Chunk, at: number): string =>
  recordOf({ ...encoder.encode(chunk), at } as Chunk);

export class TransientLog {
  readonly #run: Pick<WorkerRun, "part" | "replace">;
  readonly #options: { readonly category: string | undefined };
  readonly #segments: Segment[] = []; // oldest first
  #budget = appendedBudget;
  #chunks = 0;

  constructor(run: Pick<WorkerRun, "part" | "replace">, category: string | undefined) {
    this.#run = run;
    this.#options = { category };
  }

  /** Counts a chunk towards the budget. False if it is to be appended to the part `chat`. */
  isNeededFor(chunk: Chunk): boolean {
    if (this.#budget >= 0) this.#budget -= recordOf(chunk).length;
    return this.#budget < 0;
  }

  /** `at` is the length of the part `chat`. */
  write(chunk: Chunk, at: number): void {
    const current = this.#segments.at(-1);
    const record = current ? recordIn(current.encoder, chunk, at) : "";
    const bytes = utf8(record).length;
    if (current && current.bytes + bytes <= segmentBytes + Math.max(current.largest, bytes)) {
      this.#run.part(current.part, this.#options).write(record);
      current.bytes += bytes;
      current.largest = Math.max(current.largest, bytes);
    } else this.#beginSegment(chunk, at);
    this.#chunks++;
  }

  /** Later text neither overtakes nor supersedes what the log has so far. The run's end reports a failure. */
  seal(): void {
    if (this.#chunks > 0)
      this.#run
        .part(chatPart, this.#options)
        .flush()
        .catch(() => {});
  }

  #beginSegment(chunk: Chunk, at: number): void {
    this.seal();
    const segments = this.#segments;
    while (segments.length === transientParts.length || segments.reduce((sum, one) => sum + one.bytes, 0) > keptBytes) {
      this.#run.replace((segments.shift() as Segment).part, "", this.#options);
    }
    const part = transientParts.find((name) => segments.every((one) => one.part !== name)) as string;
    const encoder = new EditEncoder();
    const text = segmentHeader(this.#chunks) + recordIn(encoder, chunk, at);
    const bytes = utf8(text).length;
    segments.push({ part, encoder, bytes, largest: bytes });
    this.seal(); // the emptied parts make room first
    this.#run.replace(part, text, this.#options);
  }
}
