// Stores the long strings of a turn's input once: docs/reference/chat-format.md.
//
// An agent may keep its messages in its state, and send both again as snapshots. An attachment
// would then count four times towards the run's limit.

import { fieldsOf } from "../status.ts";
import { type AgentEvent, deltaField } from "./format.ts";

/** The type of a record that has an event without its repeated strings. */
export const compactType = "compact";
/**
 * The format promises readers that copies are stored whole within this,
 * which leaves 1 MB of the default `runs.text`.
 */
const wholeBytes = 3 * 2 ** 20;
const minLength = 1_024;

type Path = readonly (string | number)[];

const bytesOf = (value: unknown): number => new TextEncoder().encode(JSON.stringify(value)).length;

/** A message has an attachment as bare base64, and a model's own format as a data URL. */
const headerOf = (text: string): string => /^data:[^,]{0,256},/.exec(text)?.[0] ?? "";
const bodyOf = (text: string): string => text.slice(headerOf(text).length);

/** A copy with its long strings changed. */
function mapLong(value: unknown, path: Path, change: (text: string, path: Path) => string): unknown {
  if (typeof value === "string") return value.length < minLength ? value : change(value, path);
  if (Array.isArray(value)) return value.map((item, index) => mapLong(item, [...path, index], change));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, mapLong(field, [...path, name], change)]),
  );
}

/** Writes the input, and then the events, of one turn. */
export class Repeats {
  readonly #sources = new Map<string, Path>(); // in the input's record, by body
  readonly #replaced = new Map<string, number>(); // the bytes of a whole snapshot, by part
  #free = wholeBytes;

  /** The fields of the record in the part `input`. */
  input(input: object): object {
    const { messages, state, ...rest } = fieldsOf(input);
    const free = wholeBytes - bytesOf(messages);
    this.#free = free;
    this.#note({ messages });
    const event = this.event({ type: "STATE_SNAPSHOT", snapshot: state });
    const stored = event.type === compactType ? { state_event: event } : { state };
    this.#free = free - bytesOf(stored);
    this.#note(stored);
    return { messages, ...stored, ...rest };
  }

  /** The event itself, or its compact record. `part` is the one that it replaces, if any. */
  event(event: AgentEvent, part?: string): AgentEvent {
    if (this.#sources.size === 0 || deltaField(event) !== undefined || event.type === "RUN_FINISHED") return event;
    const repeats: { at: Path; from: Path }[] = [];
    const compact = mapLong(event, [], (text, at) => {
      const from = this.#sources.get(bodyOf(text));
      return from === undefined ? text : (repeats.push({ at, from }), headerOf(text));
    });
    if (repeats.length === 0) return event;
    if (part !== undefined) this.#free += this.#replaced.get(part) ?? 0;
    const bytes = bytesOf(event);
    const isWhole = bytes <= this.#free;
    if (isWhole) this.#free -= bytes;
    if (part !== undefined) this.#replaced.set(part, isWhole ? bytes : 0);
    return isWhole ? event : { type: compactType, event: compact, repeats };
  }

  #note(fields: object): void {
    mapLong(
      fields,
      [],
      (text, path) => (this.#sources.has(bodyOf(text)) || this.#sources.set(bodyOf(text), path), text),
    );
  }
}

const valueAt = (root: unknown, path: readonly unknown[]): unknown =>
  path.reduce(
    (holder, key) =>
      typeof holder === "object" && holder !== null && Object.hasOwn(holder, String(key))
        ? (holder as Record<string, unknown>)[String(key)]
        : undefined,
    root,
  );

/** The event of a compact record. Throws if the record is invalid. */
export function expanded({ event, repeats }: Record<string, unknown>, input: unknown): AgentEvent {
  const whole: unknown = JSON.parse(JSON.stringify(fieldsOf(event)));
  for (const { at, from } of Array.isArray(repeats) ? repeats.map(fieldsOf) : []) {
    const [header, source] = Array.isArray(at) && Array.isArray(from) ? [valueAt(whole, at), valueAt(input, from)] : [];
    if (typeof header !== "string" || typeof source !== "string") {
      throw new Error("the run has a compact record that does not match its input");
    }
    (valueAt(whole, (at as Path).slice(0, -1)) as Record<string, unknown>)[String((at as Path).at(-1))] =
      header + bodyOf(source);
  }
  return whole as AgentEvent;
}
