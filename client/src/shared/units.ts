// A frame of the server's, cut into what it is made of. The server sends whole units:
// docs/reference/protocol.md, Upgrade.

import { textOf } from "../nats/message.ts";

export interface Unit {
  /** Without its end. */
  readonly line: string;
  /** Headers, payload and their end, of an MSG or HMSG. */
  readonly body: Uint8Array | undefined;
}

const lineFeed = 10;

export function* unitsOf(frame: Uint8Array): Generator<Unit, void, void> {
  for (let at = 0; at < frame.length; ) {
    const end = frame.indexOf(lineFeed, at);
    if (end < 0) return;
    const line = textOf(frame.subarray(at, end)).trimEnd();
    at = end + 1;
    if (!/^H?MSG /.test(line)) {
      yield { line, body: undefined };
      continue;
    }
    const size = Number(line.slice(line.lastIndexOf(" "))) + 2;
    yield { line, body: frame.slice(at, at + size) };
    at += size;
  }
}
