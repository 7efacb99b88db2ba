// How a run holds an AI SDK message stream, in about the size of its text.
//
// The part is text with records in it. A record is U+001E, one chunk as JSON, and a line
// feed. Text between records continues the delta chunk of the record before it. Text
// before any record is a text part, so a worker can also write plain text.

import { fieldsOf, parseJson } from "../status.ts";

/** A UIMessageChunk, without a dependency on the SDK's types. */
export interface Chunk {
  readonly type: string;
}

export const chatPart = "chat";
/** `metadata.format` of a chat's run. */
export const chatFormat = "ai-sdk";

const separator = "\u001e";
const plainId = "plain-text";
const deltaFields = new Map([["text-delta", "delta"], ["reasoning-delta", "delta"], ["tool-input-delta", "inputTextDelta"]]);

const record = (chunk: object): string => `${separator}${JSON.stringify(chunk)}\n`;

export class ChunkEncoder {
  #current = ""; // the record that plain text continues

  encode(chunk: Chunk): string {
    const field = deltaFields.get(chunk.type) ?? "";
    const text = fieldsOf(chunk)[field];
    // JSON escapes a separator and half a surrogate pair.
    if (typeof text !== "string" || text.includes(separator) || /\p{Surrogate}/u.test(text)) {
      this.#current = "";
      return record(chunk);
    }
    const before = this.#current;
    this.#current = record({ ...chunk, [field]: "" });
    return this.#current === before ? text : this.#current + text;
  }
}

export class ChunkDecoder {
  #current: Chunk | undefined;
  #incomplete = ""; // a record whose end has not arrived

  /** Takes the next piece of the part, cut anywhere. Throws for an invalid record. */
  decode(piece: string): Chunk[] {
    const text = this.#incomplete + piece;
    const chunks: Chunk[] = [];
    let at = 0;
    while (at < text.length) {
      const isRecord = text[at] === separator;
      const end = text.indexOf(isRecord ? "\n" : separator, at);
      if (isRecord && end < 0) break;
      chunks.push(...(isRecord ? this.#record(text.slice(at + 1, end)) : this.#text(text.slice(at, end < 0 ? undefined : end))));
      at = end < 0 ? text.length : isRecord ? end + 1 : end;
    }
    this.#incomplete = text.slice(at);
    return chunks;
  }

  /** Closes a plain text. */
  end(): Chunk[] {
    return fieldsOf(this.#current).id === plainId ? [{ type: "text-end", id: plainId } as Chunk] : [];
  }

  #record(json: string): Chunk[] {
    const chunk = parseJson(json) as Chunk;
    if (typeof fieldsOf(chunk).type !== "string") throw new Error(`the run's part "${chatPart}" has an invalid record`);
    this.#current = deltaFields.has(chunk.type) ? chunk : undefined;
    return [chunk];
  }

  #text(text: string): Chunk[] {
    const opening = this.#current === undefined ? [{ type: "text-start", id: plainId }] : [];
    const current = (this.#current ??= { type: "text-delta", id: plainId } as Chunk);
    return [...opening, { ...current, [deltaFields.get(current.type) as string]: text }];
  }
}
