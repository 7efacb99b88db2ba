// Reads one attempt of a turn as a valid AG-UI run, while its parts grow. Pure.

import { TransientReader, warnOfGap } from "../ai/transient.ts";
import { entryOf, hasEnded, type Run } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { EditDecoder, type Piece } from "../turns/edits.ts";
import { readRecord, RecordDecoder } from "../turns/records.ts";
import { chatPart, errorOf, inputOf } from "../turns/turn.ts";
import { type AgentEvent, deltaField, editType, listOf, snapshotType, subjectOf } from "./format.ts";
import { compactType, expanded } from "./repeats.ts";
import { Unfinished } from "./unfinished.ts";

/** A stopped turn is over for its viewers before its worker has noticed. */
export const isOver = ({ state, cancelRequested }: Pick<Run, "state" | "cancelRequested">): boolean =>
  hasEnded(state) || cancelRequested;

const idsOf = ({ id, conversation, metadata }: Run) => ({
  threadId: conversation,
  runId: typeof metadata.run_id === "string" ? metadata.run_id : id,
});

/** The `RUN_FINISHED` that the agent sent, which is the last record. */
export function finishOf({ parts }: Run): AgentEvent | undefined {
  const text = entryOf(parts, chatPart) ?? "";
  const last = readRecord(text.slice(text.lastIndexOf("\u001e")));
  return last?.type === "RUN_FINISHED" ? last : undefined;
}

const eventOf = ({ event, data }: Piece, field: unknown): AgentEvent =>
  ({ ...fieldsOf(event), [String(field)]: data }) as AgentEvent;

interface Snapshot {
  readonly text: string | undefined;
  readonly record: Record<string, unknown> | undefined;
  /** The `count` of the last reference that it stood in for. */
  early?: unknown;
}

export class EventReader {
  readonly #decoder: RecordDecoder;
  readonly #unfinished: Unfinished;
  readonly #transient = new TransientReader(warnOfGap);
  readonly #patches = new EditDecoder();
  readonly #snapshots = new Map<string, Snapshot>(); // by part
  readonly #ahead = new Set<string | undefined>(); // subjects whose snapshot came from later in the turn
  #waiting: AgentEvent[] = []; // behind a reference to a snapshot that has not arrived
  #length = 0;
  #input: Record<string, unknown> | undefined;

  constructor(run: Run) {
    this.#unfinished = new Unfinished(inputOf(run)?.messages);
    this.#decoder = new RecordDecoder(deltaField, () => [{ type: "TEXT_MESSAGE_CHUNK", messageId: run.id }]);
  }

  /** The first events, which restore the thread as the user sent it. */
  begin(run: Run): AgentEvent[] {
    const input = inputOf(run);
    const restored = input
      ? [
          { type: "MESSAGES_SNAPSHOT", messages: listOf(input.messages) },
          {
            type: "STATE_SNAPSHOT",
            snapshot: input.state ?? expanded(fieldsOf(input.state_event), input).snapshot ?? {},
          },
        ]
      : [];
    return [{ type: "RUN_STARTED", ...idsOf(run) }, ...restored];
  }

  /** The agent's events that are new since the last call. Throws for an invalid record. */
  read(run: Run): AgentEvent[] {
    const text = entryOf(run.parts, chatPart) ?? "";
    const stored = [...this.#waiting];
    for (const { at, chunk } of this.#transient.read(run.parts, text.length)) {
      this.#decodeUpTo(at, text, stored);
      stored.push(eventOf(chunk, "value"));
    }
    this.#decodeUpTo(text.length, text, stored);
    const blocked = isOver(run)
      ? -1
      : stored.findIndex((event) => event.type === snapshotType && this.#resolve(run, event) === undefined);
    this.#waiting = blocked < 0 ? [] : stored.splice(blocked);
    const events = stored.flatMap((event) =>
      event.type === snapshotType ? this.#snapshot(run, event) : this.#plain(this.#whole(run, event)),
    );
    for (const event of events) this.#unfinished.take(event);
    return events;
  }

  /**
   * The last events of a turn that is over.
   * `isPast`: a later turn follows, so its error and its interrupts no longer count.
   */
  end(run: Run, { isPast = false, isWithdrawn = false }): AgentEvent[] {
    const finished = { type: "RUN_FINISHED", ...idsOf(run) };
    const ends = this.#unfinished.ends();
    if (run.state === "completed" && !run.cancelRequested && !isWithdrawn) {
      return [...ends, { ...(!isPast && finishOf(run)), ...finished }];
    }
    const error = run.cancelRequested ? undefined : errorOf(run);
    const last = error
      ? { type: "RUN_ERROR", message: error.message, code: run.state }
      : { ...finished, outcome: { type: "cancelled" } };
    return [...ends, ...this.#unfinished.results(error !== undefined), isPast ? finished : last];
  }

  #decodeUpTo(end: number, text: string, events: AgentEvent[]): void {
    for (const event of this.#decoder.decode(text.slice(this.#length, end)) as AgentEvent[]) {
      events.push(event.type === editType ? eventOf(this.#patches.decode(event.edit), event.field) : event);
    }
    this.#length = Math.max(this.#length, end);
  }

  #whole(run: Run, event: AgentEvent): AgentEvent {
    return event.type === compactType ? expanded(event, (this.#input ??= inputOf(run))) : event;
  }

  #plain(event: AgentEvent): AgentEvent[] {
    if (event.type.endsWith("_SNAPSHOT")) this.#ahead.delete(subjectOf(event));
    return event.type.startsWith("RUN_") || this.#ahead.has(subjectOf(event)) ? [] : [event];
  }

  /** The part that a reference names, once it has that version or a later one. */
  #resolve({ parts }: Run, { part, version }: AgentEvent): Snapshot | undefined {
    const text = entryOf(parts, String(part));
    const known = this.#snapshots.get(String(part));
    const snapshot = known !== undefined && known.text === text ? known : { text, record: readRecord(text) };
    this.#snapshots.set(String(part), snapshot);
    return Number(snapshot.record?.version) >= Number(version) ? snapshot : undefined;
  }

  /** A later version stands in for one that has been replaced, so that messages keep their positions. */
  #snapshot(run: Run, reference: AgentEvent): AgentEvent[] {
    const snapshot = this.#resolve(run, reference);
    const event = this.#whole(run, fieldsOf(snapshot?.record?.event) as AgentEvent);
    if (snapshot === undefined || subjectOf(event) === undefined) return [];
    if (snapshot.record?.version === reference.version) return this.#plain(event);
    const { count = Infinity } = reference;
    this.#ahead.add(subjectOf(event));
    if (snapshot.early === count) return [];
    snapshot.early = count;
    return [Array.isArray(event.messages) ? { ...event, messages: event.messages.slice(0, Number(count)) } : event];
  }
}
