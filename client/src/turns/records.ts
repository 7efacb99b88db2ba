// How a part holds a stream of events, in about the size of its text: docs/reference/chat-format.md.
//
// A record is U+001E, one JSON object, and a line feed. Text between records continues the
// delta event of the record before it.

import { fieldsOf, parseJson } from "../status.ts";

export interface StoredEvent {
  readonly type: string;
}

/** The field of an event that plain text may continue, if it has one. */
export type DeltaField = (event: StoredEvent) => string | undefined;

const separator = "\u001e";

export const recordOf = (event: StoredEvent): string => `${separator}${JSON.stringify(event)}\n`;

/** The event of a part that is one record. Undefined while it is incomplete, or if it is invalid. */
export function readRecord(text: string | undefined): (StoredEvent & Record<string, unknown>) | undefined {
  const event = fieldsOf(text?.startsWith(separator) && text.endsWith("\n") ? parseJson(text.slice(1)) : undefined);
  return typeof event.type === "string" ? { ...event, type: event.type } : undefined;
}

export class RecordEncoder {
  readonly #deltaField: DeltaField;
  #current = ""; // the record that plain text continues

  constructor(deltaField: DeltaField) {
    this.#deltaField = deltaField;
  }

  encode(event: StoredEvent): string {
    const field = this.#deltaField(event) ?? "";
    const text = fieldsOf(event)[field];
    // JSON escapes a separator and half a surrogate pair.
    if (typeof text !== "string" || text.includes(separator) || /\p{Surrogate}/u.test(text)) {
      this.#current = "";
      return recordOf(event);
    }
    const before = this.#current;
    this.#current = recordOf({ ...event, [field]: "" });
    return this.#current === before ? text : this.#current + text;
  }
}

export class RecordDecoder {
  readonly #deltaField: DeltaField;
  readonly #openText: () => readonly StoredEvent[];
  #current: StoredEvent | undefined;
  #incomplete = ""; // a record whose end has not arrived

  /**
   * `openText` gives the events that text needs if it follows no delta.
   * The last is that delta, and is not emitted itself.
   */
  constructor(deltaField: DeltaField, openText: () => readonly StoredEvent[]) {
    this.#deltaField = deltaField;
    this.#openText = openText;
  }

  /** The delta event that text would continue now. */
  get current(): StoredEvent | undefined {
    return this.#current;
  }

  /** Takes the next piece of the part, cut anywhere. Throws for an invalid record. */
  decode(piece: string): StoredEvent[] {
    const text = this.#incomplete + piece;
    const events: StoredEvent[] = [];
    let at = 0;
    while (at < text.length) {
      if (text[at] === separator) {
        const newline = text.indexOf("\n", at);
        if (newline < 0) break;
        events.push(...this.#record(text.slice(at, newline + 1)));
        at = newline + 1;
      } else {
        const nextRecord = text.indexOf(separator, at);
        const end = nextRecord < 0 ? text.length : nextRecord;
        events.push(...this.#text(text.slice(at, end)));
        at = end;
      }
    }
    this.#incomplete = text.slice(at);
    return events;
  }

  #record(text: string): StoredEvent[] {
    const event = readRecord(text);
    if (event === undefined) throw new Error(`the run's part "chat" has an invalid record`);
    this.#current = this.#deltaField(event) === undefined ? undefined : event;
    return [event];
  }

  #text(text: string): StoredEvent[] {
    const opening = this.#current === undefined ? [...this.#openText()] : [];
    const current = (this.#current ??= opening.pop() as StoredEvent);
    return [...opening, { ...current, [this.#deltaField(current) as string]: text }];
  }
}
