// Reads the chunks of a run as its parts grow.

import type { UIMessageChunk } from "ai";
import { entryOf, type Run } from "../runs/run.ts";
import { readRecord } from "../turns/records.ts";
import { chatPart } from "../turns/turn.ts";
import { type Chunk, ChunkDecoder, isFinalOutput, snapshotPrefix, subjectOf } from "./format.ts";
import { TransientReader, warnOfGap } from "./transient.ts";

export class ChunkReader {
  readonly #decoder = new ChunkDecoder();
  readonly #snapshots = new Map<string, string>(); // the text that was read, by part
  readonly #open = new Set<string>(); // the subjects that may get another version
  #attempt: number | undefined; // of what was read
  #length = 0;
  #hasEnded = false;
  readonly #transient: TransientReader | undefined;

  /** With `isForMessage`, it may leave out the transient data, which no message keeps. */
  constructor({ isForMessage = false } = {}) {
    this.#transient = isForMessage ? undefined : new TransientReader(warnOfGap);
  }

  /** Whether a restart has made void what was read. */
  isVoid({ attempt }: Run): boolean {
    return this.#attempt !== undefined && attempt !== this.#attempt;
  }

  /** The chunks that are new since the last call. Throws for an invalid record. */
  read(run: Run): UIMessageChunk[] {
    const text = entryOf(run.parts, chatPart) ?? "";
    const chunks: Chunk[] = [];
    for (const { at, chunk } of this.#transient?.read(run.parts, text.length) ?? []) {
      this.#decodeUpTo(at, text, chunks);
      chunks.push(chunk);
    }
    this.#decodeUpTo(text.length, text, chunks);
    if (this.#length > 0 || chunks.length > 0) this.#attempt ??= run.attempt;
    // A snapshot is newer than every appended version of its subject.
    for (const [part, record] of Object.entries(run.parts)) {
      const snapshot =
        part.startsWith(snapshotPrefix) && this.#snapshots.get(part) !== record ? readRecord(record) : undefined;
      if (snapshot === undefined || !this.#open.has(subjectOf(snapshot) ?? "")) continue;
      this.#snapshots.set(part, record);
      chunks.push(snapshot);
    }
    if (run.state === "completed" && !this.#hasEnded) chunks.push(...this.#decoder.end());
    this.#hasEnded = run.state === "completed";
    return chunks as UIMessageChunk[];
  }

  #decodeUpTo(end: number, text: string, chunks: Chunk[]): void {
    for (const chunk of this.#decoder.decode(text.slice(this.#length, end))) {
      this.#note(chunk);
      chunks.push(chunk);
    }
    this.#length = Math.max(this.#length, end);
  }

  #note(chunk: Chunk): void {
    const subject = subjectOf(chunk);
    if (chunk.type === "reset-step") this.#open.clear();
    if (subject === undefined) return;
    if (this.#open.has(subject)) this.#snapshots.clear();
    if (isFinalOutput(chunk)) this.#open.delete(subject);
    else this.#open.add(subject);
  }
}
