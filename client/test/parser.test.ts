// The client's codec beside nats-core's: the same bytes, in the same or other
// pieces, are the same events.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { Kind, MsgHdrsImpl, Parser as CoreParser, type ParserEvent } from "@nats-io/nats-core/internal";
import * as fc from "fast-check";
import { type MessageHeaders, textOf } from "../src/nats/message.ts";
import { Parser } from "../src/nats/parser.ts";
import { message } from "../src/peer/units.ts";

const encoder = new TextEncoder();
const encode = (text: string): Uint8Array => encoder.encode(text);

/** An event in words that both parsers share. */
type Told = readonly unknown[];

const toldHeaders = (headers: MessageHeaders | undefined): unknown =>
  headers && [headers.code, headers.keys().map((name) => [name, headers.get(name)])];

/** What our parser makes of the pieces. */
function ours(pieces: readonly Uint8Array[]): Told[] {
  const parser = new Parser();
  return pieces.flatMap((piece) => parser.push(piece.slice())).map((event) => {
    if (event.type === "error") return ["error", event.text];
    if (event.type !== "message") return [event.type];
    const { subject, headers, data } = event.message;
    return ["message", event.sid, subject, toldHeaders(headers), Buffer.from(data).toString("hex")];
  });
}

/** What nats-core makes of them. */
function cores(pieces: readonly Uint8Array[]): Told[] {
  const told: Told[] = [];
  const parser = new CoreParser({
    push(event) {
      const { kind, msg, data = new Uint8Array() } = event as ParserEvent;
      if (kind === Kind.ERR) told.push(["error", textOf(data).replace(/^'(.*)'$/s, "$1")]);
      else if (kind !== Kind.MSG) told.push([{ [Kind.INFO]: "info", [Kind.PING]: "ping", [Kind.PONG]: "pong", [Kind.OK]: "ok" }[kind]]);
      else if (msg !== undefined) {
        const size = Math.max(0, msg.hdr);
        const headers = size === 0 ? undefined : MsgHdrsImpl.decode(data.subarray(0, size));
        told.push(["message", msg.sid, textOf(msg.subject), toldHeaders(headers), Buffer.from(data.subarray(size)).toString("hex")]);
      }
    },
  });
  for (const piece of pieces) parser.parse(piece.slice());
  return told;
}

/** Cuts at these places, which are parts of the whole. */
function cut(bytes: Uint8Array, places: readonly number[]): Uint8Array[] {
  const ends = [...places.map((place) => Math.floor(place * bytes.length)).sort((a, b) => a - b), bytes.length];
  return ends.map((end, i) => bytes.subarray(ends[i - 1] ?? 0, end));
}

const places = fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 12 });

const sessions = new URL("../../test/sessions/", import.meta.url);
for (const name of readdirSync(sessions)) {
  const bytes = readFileSync(new URL(name, sessions));

  test(`the recorded session ${name} is what nats-core makes of it, however it is cut`, async () => {
    const whole = cores([bytes]);
    assert.ok(whole.length > 10, `${whole.length} events`);
    assert.deepEqual(ours([bytes]), whole);
    assert.deepEqual(ours([...bytes].map((byte) => Uint8Array.of(byte))), whole);
    await fc.assert(fc.property(places, (at) => assert.deepEqual(ours(cut(bytes, at)), whole)), { numRuns: 50 });
  });
}

const token = fc.stringMatching(/^[A-Za-z0-9_$-]{1,12}$/);
const subject = fc.array(token, { minLength: 1, maxLength: 4 }).map((tokens) => tokens.join("."));
const sid = fc.nat({ max: 1_000_000 });
const payload = fc.oneof(fc.uint8Array({ maxLength: 60 }), fc.constantFrom("\r\n", "PING\r\n", "é😀", "MSG a 1 5\r\nhello\r\n").map(encode));
const header = fc.tuple(fc.stringMatching(/^[A-Za-z][A-Za-z-]{0,10}$/), fc.stringMatching(/^[ -~éü]{0,12}$/));
const status = fc.constantFrom("", " 204 EOB", " 503", " 100 Idle Heartbeat", " ");
const reply = fc.option(subject.map((name) => ` ${name}`), { nil: "" });
const space = fc.constantFrom(" ", "\t", "  ");

const operation = fc.oneof(
  fc.constantFrom('INFO {"headers":true}\r\n', "PING\r\n", "PONG\r\n", "+OK\r\n", "ping\r\n").map(encode),
  fc.stringMatching(/^[ -~é]{1,30}$/).map((text) => encode(`-ERR '${text}'\r\n`)),
  fc.record({ subject, sid, reply, space, payload }).map((m) => Buffer.concat([encode(`MSG${m.space}${m.subject} ${m.sid}${m.reply} ${m.payload.length}\r\n`), m.payload, encode("\r\n")])),
  fc.record({ subject, sid, reply, status, headers: fc.array(header, { maxLength: 4 }), payload }).map((m) => {
    const headers = encode(`NATS/1.0${m.status}\r\n${m.headers.map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`);
    return Buffer.concat([encode(`HMSG ${m.subject} ${m.sid}${m.reply} ${headers.length} ${headers.length + m.payload.length}\r\n`), headers, m.payload, encode("\r\n")]);
  }),
);

test("random sessions are what nats-core makes of them, however they are cut", async () => {
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 12 }), places, (operations, at) => {
      const bytes = Buffer.concat(operations);
      const expected = cores([bytes]);
      assert.equal(expected.length, operations.length);
      assert.deepEqual(ours(cut(bytes, at)), expected);
    }),
    { numRuns: 500 },
  );
});

test("what is no NATS protocol is an error, and never a loop or a message", async () => {
  const cases = [
    "HTTP/1.1 200 OK\r\n", "\r\n", "MSG a 1\r\n", "MSG a x 5\r\n", "MSG a 1 -5\r\n", "MSG a 1 999999999999\r\n", "MSG a 1 b c 5\r\n", "HMSG a 1 5\r\n", "HMSG a 1 9 5\r\n",
    "MSG a 1 2\r\nabc\r\n", "SUB a 1\r\n", "constructor\r\n",
  ];
  for (const text of cases) assert.throws(() => ours([encode(text)]), Error, text);
  assert.throws(() => ours(Array<Uint8Array>(20).fill(new Uint8Array(100_000).fill(65))), /protocol line too long/);
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), places, (bytes, at) => {
      let one: Told[] | string;
      let two: Told[] | string;
      try { one = ours([bytes]); } catch { one = "an error"; }
      try { two = ours(cut(bytes, at)); } catch { two = "an error"; }
      assert.deepEqual(one, two);
    }),
  );
});

test("text is read where there is no TextDecoder as where there is one", async (t) => {
  const text = 'é😀 {"a":"%41"}';
  assert.equal(textOf(encode(text)), text);
  const { TextDecoder } = globalThis;
  t.after(() => Object.assign(globalThis, { TextDecoder }));
  Reflect.deleteProperty(globalThis, "TextDecoder");
  const without = (await import(`${new URL("../src/nats/message.js", import.meta.url).href}?without`)) as { textOf: typeof textOf };
  assert.equal(without.textOf(encode(text)), text);
});

test("a message has the same bytes with and without a TextEncoder", async (t) => {
  const payload = 'é😀 {"a":"%41"}';
  const expected = encode(`HMSG s 1 18 36\r\nNATS/1.0\r\nA: b\r\n\r\n${payload}\r\n`);
  const { TextEncoder } = globalThis;
  t.after(() => Object.assign(globalThis, { TextEncoder }));
  Reflect.deleteProperty(globalThis, "TextEncoder");
  const without = (await import(`${new URL("../src/peer/units.js", import.meta.url).href}?without`)) as { message: typeof message };
  for (const write of [message, without.message]) assert.deepEqual(write("1", { subject: "s", headers: { A: "b" }, payload }), expected);
});
