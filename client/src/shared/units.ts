// The server's frames, cut into what they are made of. A long reply spans several frames.

import { textOf } from "../nats/message.ts";
import { joined } from "../nats/parser.ts";

export interface Unit {
  /** Without its end. */
  readonly line: string;
  /** Headers, payload and their end, of an MSG or HMSG. */
  readonly body: Uint8Array | undefined;
}

const lineFeed = 10;

export class Units {
  #rest: Uint8Array = new Uint8Array();

  /** Takes the next frame, and yields the units that are complete. */
  *push(frame: Uint8Array): Generator<Unit, void, void> {
    this.#rest = this.#rest.length === 0 ? frame : joined([this.#rest, frame]);
    for (;;) {
      const bytes = this.#rest;
      const at = bytes.indexOf(lineFeed) + 1;
      if (at === 0) return;
      const line = textOf(bytes.subarray(0, at)).trimEnd();
      const size = /^H?MSG /.test(line) ? Number(line.slice(line.lastIndexOf(" "))) + 2 : 0;
      if (!(at + size <= bytes.length)) return;
      this.#rest = bytes.subarray(at + size);
      yield { line, body: size > 0 ? bytes.slice(at, at + size) : undefined };
    }
  }
}
