// Writes the log of a turn's transient chunks, and keeps it within a bounded share of the run's text.

import type { Chunk } from "../ai/format.ts";
import { segmentHeader, TransientEncoder, transientParts } from "../ai/transient.ts";
import { chatPart } from "../turns/turn.ts";
import { utf8 } from "./hmac.ts";
import type { WorkerRun } from "./run.ts";

/** A segment's bytes, apart from its largest record. */
const segmentBytes = 512 * 1_024;
/** The most that the segments before the current one may take. */
const keptBytes = 1_280 * 1_024;

interface Segment {
  readonly part: string;
  readonly encoder: TransientEncoder;
  bytes: number;
  largest: number;
}

export class TransientLog {
  readonly #run: WorkerRun;
  readonly #options: { readonly category: string | undefined };
  readonly #segments: Segment[] = []; // oldest first
  #chunks = 0;

  constructor(run: WorkerRun, category: string | undefined) {
    this.#run = run;
    this.#options = { category };
  }

  /** `at` is the length of the part `chat`. */
  write(chunk: Chunk, at: number): void {
    const current = this.#segments.at(-1);
    const record = current?.encoder.encode(chunk, at) ?? "";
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
    const encoder = new TransientEncoder();
    const text = segmentHeader(this.#chunks) + encoder.encode(chunk, at);
    const bytes = utf8(text).length;
    segments.push({ part, encoder, bytes, largest: bytes });
    this.seal(); // the emptied parts make room first
    this.#run.replace(part, text, this.#options);
  }
}
