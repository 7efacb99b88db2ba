// What the client sends, as text: the gateway takes frames of text as well, and so
// nothing needs to be encoded here.

const end = "\r\n";

export const ping = `PING${end}`;
export const pong = `PONG${end}`;
export const subscribe = (subject: string, sid: number, after?: string): string => `SUB ${subject} ${sid}${after ? ` AFTER ${after}` : ""}${end}`;
export const unsubscribe = (sid: number): string => `UNSUB ${sid}${end}`;
export const publish = (subject: string, reply: string, payload: string): string =>
  `PUB ${subject} ${reply} ${sizeOf(payload)}${end}${payload}${end}`;

/** How the client introduces itself: docs/reference/protocol.md, CONNECT. */
export interface Login {
  readonly name: string;
  readonly token: string | undefined;
}

/** A test compares it with the package's. */
export const version = "0.10.0";

// Release 0.9 sends the notice of a deletion only with `deletions`.
export function connect({ name, token }: Login): string {
  const fields = { lang: "statuswire", version, name, auth_token: token, verbose: false, pedantic: false, protocol: 1, headers: true, no_responders: true, split_replies: true, deletions: true, epochs: true };
  return `CONNECT ${JSON.stringify(fields)}${end}`;
}

/** Bytes in UTF-8. Half of a pair goes out as U+FFFD, which has three. */
function sizeOf(text: string): number {
  let size = 0;
  for (const character of text) {
    const code = character.codePointAt(0) as number;
    size += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
  }
  return size;
}
