// What the server sends: bytes in, events out. Pure: no socket, no clock.
//
//   INFO {…}              MSG <subject> <sid> [reply] <size>
//   PING                  <payload>
//   PONG                  HMSG <subject> <sid> [reply] <size of headers> <size of all>
//   -ERR '<text>'         <headers><payload>
//
// Each line ends with CR LF, as does each payload. The bytes may come in pieces
// that are cut anywhere.

import { type Message, readHeaders, textOf } from "./message.ts";

export type Event =
  | { readonly type: "info"; readonly subAfter: boolean; readonly tokenAccess: boolean; readonly accessClaim?: string; readonly loginPending: boolean }
  | { readonly type: "ping" | "pong" | "ok" }
  | { readonly type: "error"; readonly text: string }
  | { readonly type: "message"; readonly sid: number; readonly message: Message };

/** What stands before a payload. */
interface Head {
  readonly subject: string;
  readonly sid: number;
  readonly headerSize: number;
  readonly size: number; // headers and payload
}

const lineFeed = 10;
/** Far above what a server sends, so that nonsense does not fill the memory. */
const maxLineBytes = 1 << 20;
const maxMessageBytes = 1 << 26;

const plain: Readonly<Record<string, Event>> = {
  PING: { type: "ping" },
  PONG: { type: "pong" },
  "+OK": { type: "ok" },
};

export class Parser {
  #pieces: Uint8Array[] = []; // of a line or a payload that has not ended
  #length = 0;
  #head: Head | undefined; // its payload is on its way

  /** Takes the next bytes; answers what is complete. Throws an error for what is no NATS protocol. */
  push(piece: Uint8Array): Event[] {
    this.#pieces.push(piece);
    this.#length += piece.length;
    // Nothing is put together before there is enough, however small the pieces.
    const isEnough = this.#head === undefined ? piece.includes(lineFeed) : this.#length >= this.#head.size + 2;
    if (!isEnough) {
      if (this.#head === undefined && this.#length > maxLineBytes) throw new Error("protocol line too long");
      return [];
    }
    const bytes = this.#pieces.length === 1 ? piece : joined(this.#pieces);
    const events: Event[] = [];
    const rest = bytes.subarray(this.#read(bytes, events));
    this.#pieces = rest.length === 0 ? [] : [rest];
    this.#length = rest.length;
    return events;
  }

  /** Answers how many of the bytes it has read. */
  #read(bytes: Uint8Array, events: Event[]): number {
    for (let at = 0; ; ) {
      if (this.#head !== undefined) {
        const end = at + this.#head.size;
        if (bytes.length < end + 2) return at;
        if (bytes[end + 1] !== lineFeed) throw new Error("payload does not match its declared length");
        events.push(messageOf(this.#head, bytes.subarray(at, end)));
        this.#head = undefined;
        at = end + 2;
        continue;
      }
      const end = bytes.indexOf(lineFeed, at);
      if (end < 0) return at;
      const line = textOf(bytes.subarray(at, end)).trimEnd();
      at = end + 1;
      const operation = (/^\S*/.exec(line)?.[0] ?? "").toUpperCase();
      const event = operation === "-ERR" ? errorOf(line) : operation === "INFO" ? infoOf(line) : plain[operation];
      if (event === undefined) this.#head = headOf(operation, line);
      else events.push(event);
    }
  }
}

export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}

/** Leaves out a name with escapes. */
function accessClaimOf(line: string): { accessClaim?: string } {
  const accessClaim = /"access_claim":"([^"\\]+)"/.exec(line)?.[1];
  return accessClaim ? { accessClaim } : {};
}

const infoOf = (line: string): Event => ({
  type: "info",
  subAfter: line.includes('"sub_after":true'),
  tokenAccess: line.includes('"token_access":true'),
  ...accessClaimOf(line),
  loginPending: line.includes('"login_pending":true'),
});
const errorOf = (line: string): Event => ({ type: "error", text: line.slice(4).trim().replace(/^'(.*)'$/s, "$1") });

function headOf(operation: string, line: string): Head {
  const [, subject = "", sid, ...rest] = line.split(/[ \t]+/);
  const size = numberOf(rest.pop());
  const headerSize = operation === "HMSG" ? numberOf(rest.pop()) : 0;
  const head = { subject, sid: numberOf(sid), headerSize, size };
  const isRight = /^H?MSG$/.test(operation) && rest.length <= 1 && head.sid >= 0 && headerSize >= 0 && size >= headerSize && size <= maxMessageBytes;
  if (!isRight) throw new Error(`invalid protocol operation: ${JSON.stringify(line.slice(0, 100))}`);
  return head;
}

const numberOf = (text: string | undefined): number => (text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : -1);

function messageOf({ subject, sid, headerSize }: Head, bytes: Uint8Array): Event {
  const data = bytes.subarray(headerSize);
  const headers = headerSize === 0 ? undefined : readHeaders(textOf(bytes.subarray(0, headerSize)));
  return { type: "message", sid, message: { subject, headers, data, string: () => textOf(data) } };
}
