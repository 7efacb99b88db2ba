// Limits a job's log to its beginning and its last lines. Pure.

import { utf8 } from "../hmac.ts";

export const logPart = "log";

/** Leaves most of the server's default limit, 4 MB, to the other parts. */
const headBytes = 2 ** 20;
const tailLength = 60_000;

export class Log {
  #bytes = 0;
  #cutBytes = 0;
  #tail = "";

  /** Returns what to send now. */
  add(text: string): string {
    const { length } = utf8(text);
    this.#bytes += length;
    if (this.#bytes <= headBytes) return text;
    const notice = this.#cutBytes === 0 ? "[… the log is cut here]\n" : "";
    this.#cutBytes += length;
    this.#tail += text;
    if (this.#tail.length > 3 * tailLength) this.#tail = this.#tail.slice(-2 * tailLength);
    return notice;
  }

  /** Returns what to send after the work. */
  rest(): string {
    if (this.#tail.length <= tailLength) return this.#tail;
    const end = this.#tail.slice(-tailLength);
    const lines = end.slice(end.indexOf("\n") + 1) || end;
    return `[… ${this.#cutBytes - utf8(lines).length} bytes of output omitted]\n${lines}`;
  }
}
