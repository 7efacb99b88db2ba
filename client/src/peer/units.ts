// What the server sends, as the bytes of docs/reference/protocol.md.

import { joined } from "../nats/parser.ts";

const end = "\r\n";
const encoder = typeof TextEncoder === "undefined" ? undefined : new TextEncoder();

export const pong = bytesOf(`PONG${end}`);
export const ok = bytesOf(`+OK${end}`);

export const info = (version: string, features: Readonly<Record<string, boolean | string | undefined>>): Uint8Array =>
  bytesOf(`INFO ${JSON.stringify({ server_id: "statuswire", server_name: "statuswire", version, proto: 1, headers: true, max_payload: 65_536, auth_required: true, ...features })}${end}`);

/** An apostrophe would end the text. */
export const refusal = (text: string): Uint8Array => bytesOf(`-ERR '${text.replaceAll("'", "`")}'${end}`);

export interface Sent {
  readonly subject: string;
  /** With them it is an HMSG. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Behind the version in the headers' first line. */
  readonly status?: string;
  readonly payload: string;
}

export function message(sid: string, { subject, headers, status = "", payload }: Sent): Uint8Array {
  const body = bytesOf(payload);
  if (headers === undefined) return joined([bytesOf(`MSG ${subject} ${sid} ${body.length}${end}`), body, bytesOf(end)]);
  const lines = Object.entries(headers).sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, value]) => `${name}: ${value}${end}`);
  const head = bytesOf(`NATS/1.0${status}${end}${lines.join("")}${end}`);
  return joined([bytesOf(`HMSG ${subject} ${sid} ${head.length} ${head.length + body.length}${end}`), head, body, bytesOf(end)]);
}

/** Text in UTF-8, also where there is no TextEncoder, as in jsdom. */
function bytesOf(text: string): Uint8Array {
  if (encoder !== undefined) return new Uint8Array(encoder.encode(text)); // a polyfill's array may be of another realm
  const parts = encodeURIComponent(text).match(/%..|[^%]/g) ?? [];
  return Uint8Array.from(parts, (part) => (part.length === 1 ? part.charCodeAt(0) : Number.parseInt(part.slice(1), 16)));
}
