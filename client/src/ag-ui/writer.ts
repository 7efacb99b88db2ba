// Writes AG-UI events to a run's parts.
//
// The first snapshots are appended like any event. Once they have used up a budget, each subject
// gets a part that is replaced, and only a short reference is appended, which keeps the order.
// Custom events then go to the log of transient data, and long patches are stored as edits.

import type { WorkerRun } from "../server/run.ts";
import { TransientLog } from "../server/transient.ts";
import { EditEncoder, type Piece } from "../turns/edits.ts";
import { RecordEncoder, recordOf } from "../turns/records.ts";
import { chatPart } from "../turns/turn.ts";
import { type AgentEvent, deltaField, editType, listOf, snapshotType, subjectOf } from "./format.ts";
import { Repeats } from "./repeats.ts";

/** The characters of snapshots that are appended. */
const appendedBudget = 65_536;
/** A part is replaced no more often, because every version goes to every viewer whole. */
const replaceMillis = 100;
/** Of the 256 parts that a run may have by default. */
const maxSnapshots = 200;
/** The characters of long patches that are appended whole. */
const patchBudget = 1_048_576;
const longPatch = 256;

function pieceOf({ value, ...event }: AgentEvent): Piece {
  return { type: `custom ${String(event.name)}`, event, data: value };
}

export class EventWriter {
  readonly #run: Pick<WorkerRun, "part" | "replace">;
  readonly #options: { readonly category: string | undefined };
  readonly #repeats: Repeats;
  readonly #encoder = new RecordEncoder(deltaField);
  readonly #parts = new Map<string, string>(); // by subject
  readonly #unsent = new Map<string, AgentEvent>(); // by part
  readonly #log: TransientLog;
  readonly #patches = new EditEncoder();
  #budget = appendedBudget;
  #patchBudget = patchBudget;
  #length = 0; // of the part `chat`
  #version = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(run: Pick<WorkerRun, "part" | "replace">, category: string | undefined, repeats = new Repeats()) {
    this.#run = run;
    this.#repeats = repeats;
    this.#options = { category };
    this.#log = new TransientLog(run, category);
  }

  write(event: AgentEvent): void {
    const stored = this.#reference(event) ?? this.#repeats.event(event);
    if (stored.type === "CUSTOM" && stored.value !== undefined && this.#log.isNeededFor(stored)) {
      return this.#log.write(pieceOf(stored), this.#length);
    }
    const text = this.#encoder.encode(this.#edit(stored) ?? stored);
    this.#run.part(chatPart, this.#options).write(text);
    this.#length += text.length;
  }

  /** Queues the waiting snapshots. Call it before the run ends. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    try {
      this.#log.seal();
      for (const [part, snapshot] of this.#unsent) this.#run.replace(part, recordOf(snapshot), this.#options);
    } catch {
      // The run takes no more text. Its signal or its end reports why.
    }
    this.#unsent.clear();
  }

  /** A patch may replace a whole draft after each token. Undefined if the event itself is to be appended. */
  #edit(patch: AgentEvent): AgentEvent | undefined {
    const length = patch.type === "STATE_DELTA" || patch.type === "ACTIVITY_DELTA" ? recordOf(patch).length : 0;
    if (length < longPatch) return undefined;
    this.#patchBudget -= length;
    if (this.#patchBudget >= 0) return undefined;
    const field = patch.type === "STATE_DELTA" ? "delta" : "patch";
    const { [field]: data, ...event } = patch;
    const type = [subjectOf(patch), ...listOf(data).map(({ path }) => path)].join(" ");
    return { type: editType, field, edit: this.#patches.encode({ type, event, data }) };
  }

  /** Undefined if the event itself is to be appended. */
  #reference(event: AgentEvent): AgentEvent | undefined {
    const subject = event.type.endsWith("_SNAPSHOT") && event.replace !== false ? subjectOf(event) : undefined;
    if (subject === undefined) return undefined;
    if (this.#budget >= 0) this.#budget -= recordOf(event).length;
    if (this.#budget >= 0 || (!this.#parts.has(subject) && this.#parts.size >= maxSnapshots)) return undefined;
    const part = this.#parts.get(subject) ?? `snapshot-${this.#parts.size}`;
    const version = ++this.#version;
    this.#parts.set(subject, part);
    this.#unsent.set(part, { type: snapshotType, version, event: this.#repeats.event(event, part) });
    this.#timer ??= setTimeout(() => this.flush(), replaceMillis);
    return {
      type: snapshotType,
      part,
      version,
      count: Array.isArray(event.messages) ? event.messages.length : undefined,
    };
  }
}
