// Writes an AI SDK message stream to a run's parts.
//
// A tool may yield its whole output again and again, and a data part or the message's metadata
// may be sent again. The first versions are appended like any chunk. Once they have used up a budget,
// each subject gets a part of its own that is replaced, and only its last version is appended.
// Transient data has a budget too, and then goes to a log of its own.

import { type Chunk, ChunkEncoder, isFinalOutput, metadataSubject, snapshotPrefix, subjectOf } from "../ai/format.ts";
import { isTransient } from "../ai/transient.ts";
import { recordOf } from "../turns/records.ts";
import { chatPart } from "../turns/turn.ts";
import { mergedMetadata } from "./metadata.ts";
import type { WorkerRun } from "./run.ts";
import { TransientLog } from "./transient.ts";

/** The characters of later versions that are appended. */
const appendedBudget = 65_536;
/** A part is replaced no more often, because every version goes to every viewer whole. */
const replaceMillis = 100;
/** Of the 256 parts that a run may have by default. */
const maxSnapshots = 200;
/** After these, a snapshot would come too late or revive what they removed. */
const boundaries = new Set(["finish", "abort", "error", "reset-step"]);

interface Snapshot {
  readonly part: string;
  record: string;
  isSent: boolean;
}

export class ChunkWriter {
  readonly #run: WorkerRun;
  readonly #options: { readonly category: string | undefined };
  readonly #encoder = new ChunkEncoder();
  readonly #seen = new Set<string>();
  readonly #snapshots = new Map<string, Snapshot>(); // by subject
  readonly #freeParts: string[] = [];
  readonly #log: TransientLog;
  #budget = appendedBudget;
  #length = 0; // of the part `chat`
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(run: WorkerRun, category: string | undefined) {
    this.#run = run;
    this.#options = { category };
    this.#log = new TransientLog(run, category);
  }

  write(chunk: Chunk): void {
    if (isTransient(chunk)) return this.#writeTransient(chunk);
    if (chunk.type === "start") this.#settle(metadataSubject); // it may have newer metadata
    if (boundaries.has(chunk.type)) this.flush();
    if (chunk.type === "reset-step") this.#seen.clear();
    const subject = subjectOf(chunk);
    if (subject === undefined) return this.#append(chunk);
    if (isFinalOutput(chunk)) {
      this.#seen.delete(subject);
      this.#release(subject);
    } else if (!this.#seen.has(subject)) {
      this.#seen.add(subject);
    } // the first version fixes the position in the message
    else if (this.#replace(subject, recordOf(chunk))) return;
    this.#append(chunk);
  }

  /** Appends the last version of each snapshot. Call it before the run ends. */
  flush(): void {
    this.#log.seal();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const subject of this.#snapshots.keys()) this.#settle(subject);
  }

  #settle(subject: string): void {
    const record = this.#snapshots.get(subject)?.record;
    if (record === undefined) return;
    this.#release(subject);
    this.#append(JSON.parse(record.slice(1)) as Chunk);
  }

  #append(chunk: Chunk): void {
    const text = this.#encoder.encode(chunk);
    this.#run.part(chatPart, this.#options).write(text);
    this.#length += text.length;
  }

  #writeTransient(chunk: Chunk): void {
    if (this.#log.isNeededFor(chunk)) this.#log.write(chunk, this.#length);
    else this.#append(chunk);
  }

  /** False if the version is to be appended. */
  #replace(subject: string, record: string): boolean {
    this.#budget -= record.length;
    const known = this.#snapshots.get(subject);
    if (this.#budget >= 0 || (known === undefined && this.#snapshots.size >= maxSnapshots)) return false;
    const whole = known && subject === metadataSubject ? mergedMetadata(known.record, record) : record;
    if (whole === undefined) {
      this.#settle(subject);
      return false;
    }
    const part = known?.part ?? this.#freeParts.pop() ?? `${snapshotPrefix}${this.#snapshots.size}`;
    this.#snapshots.set(subject, { part, record: whole, isSent: false });
    this.#timer ??= setTimeout(() => this.#send(), replaceMillis);
    return true;
  }

  #send(): void {
    this.#timer = undefined;
    try {
      for (const snapshot of this.#snapshots.values()) {
        if (!snapshot.isSent) this.#run.replace(snapshot.part, snapshot.record, this.#options);
        snapshot.isSent = true;
      }
    } catch {
      // The run takes no more text. Its signal or its end reports why.
    }
  }

  #release(subject: string): void {
    const snapshot = this.#snapshots.get(subject);
    if (snapshot === undefined) return;
    this.#snapshots.delete(subject);
    this.#freeParts.push(snapshot.part);
    this.#run.replace(snapshot.part, "", this.#options);
  }
}
