import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { StatuswireError } from "../src/errors.ts";
import { Connection } from "../src/nats/connection.ts";
import { connect, publish, version } from "../src/nats/operations.ts";

/** The browser's end of a socket, whose other end is the test. */
class FakeSocket {
  readonly sent: string[] = [];
  isClosed = false;
  onopen: (() => void) | null = null;
  onmessage: ((event: { data: ArrayBuffer }) => void) | null = null;
  onerror: (() => void) | null = null;
  onclose: ((event: { code: number; reason: string }) => void) | null = null;

  send(text: string): void {
    this.sent.push(text);
  }

  close(): void {
    this.isClosed = true;
  }

  /** What the server sends, in one frame. */
  receive(...lines: string[]): void {
    this.onmessage?.({ data: new TextEncoder().encode(lines.map((line) => `${line}\r\n`).join("")).buffer as ArrayBuffer });
  }
}

const unheard = (): never => assert.fail("nothing was to come");
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function loggedIn(): Promise<{ socket: FakeSocket; connection: Connection }> {
  const socket = new FakeSocket();
  const connection = new Connection(socket as unknown as WebSocket, { name: "test", token: "t" });
  socket.onopen?.();
  socket.receive("INFO {}", "PONG");
  assert.equal(await connection.ready, undefined);
  assert.deepEqual(socket.sent.splice(0), [connect({ name: "test", token: "t" }), "PING\r\n"]);
  return { socket, connection };
}

test("a login tells what the server goes by, and the package's own version", () => {
  const { version: published } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8")) as { version: string };
  assert.equal(version, published);
  const fields = JSON.parse(connect({ name: "n", token: undefined }).replace(/^CONNECT /, "")) as Record<string, unknown>;
  assert.deepEqual(fields, { lang: "statuswire", version, name: "n", verbose: false, pedantic: false, protocol: 1, headers: true, no_responders: true, split_replies: true, deletions: true, epochs: true });
});

test("a payload is announced with the bytes that go out", () => {
  for (const payload of ["", "plain", "é€😀", "half \ud83d of a pair", "\udc00"]) {
    const size = Buffer.from(payload).length; // as a browser and `ws` send it
    assert.equal(publish("a.b", "_INBOX.1", payload), `PUB a.b _INBOX.1 ${size}\r\n${payload}\r\n`);
  }
});

test("it answers pings, logs in once, and hears what it has subscribed to until it leaves", async () => {
  const { socket, connection } = await loggedIn();
  const heard: string[] = [];
  const leave = connection.subscribe("a", (message) => heard.push(message.string()), assert.fail);
  socket.receive("PING", "INFO {}", "MSG a 1 1", "x", "MSG b 7 1", "y");
  leave();
  leave();
  socket.receive("MSG a 1 1", "z");
  assert.deepEqual([heard, socket.sent], [["x"], ["SUB a 1\r\n", "PONG\r\n", "UNSUB 1\r\n"]]);
});

test("a refusal ends what it names, and nothing else", async () => {
  const { socket, connection } = await loggedIn();
  const errors: string[] = [];
  const note = (name: string) => (error: StatuswireError): void => void errors.push(`${name}: ${error.kind}`);
  for (const subject of ["a", "b"]) connection.subscribe(subject, unheard, note(subject));
  for (const subject of ["ask.a", "ask.b"]) connection.ask(subject, "", unheard, note(subject));
  const refuse = (what: string): void => socket.receive(`-ERR 'Permissions Violation for ${what}: [not_theirs] conversation "c" is not found or not yours'`);
  refuse('Subscription to "a"');
  refuse('Publish to "ask.b"');
  assert.deepEqual([errors, connection.isClosed], [["a: not_theirs", "ask.b: not_theirs"], false]);
  socket.onclose?.({ code: 1001, reason: "server is stopping" });
  assert.deepEqual(errors.slice(2), ["ask.a: connection_lost"]);
  assert.deepEqual(await connection.ended, { code: 1001, reason: "server is stopping", line: "" });
});

test("its end comes at once, and fails what waits", async () => {
  const { socket, connection } = await loggedIn();
  const flushed = connection.flush();
  connection.abandon("enough");
  assert.ok(socket.isClosed);
  await assert.rejects(flushed, { kind: "connection_lost" });
  await assert.rejects(connection.flush(), { kind: "connection_lost" });
  assert.deepEqual(await connection.ended, { code: 1006, reason: "enough", line: "" });
});

test("a socket that the page's own policy forbids ends at once, with an error and no close", async () => {
  const socket = new FakeSocket();
  const connection = new Connection(socket as unknown as WebSocket, { name: "test", token: "t" });
  socket.onerror?.();
  assert.deepEqual(await connection.ready, { code: 1006, reason: "", line: "" });
  const open = await loggedIn();
  open.socket.onerror?.(); // a close follows, which says more
  assert.equal(open.connection.isClosed, false);
});

test("a refused login and a server that speaks something else are told as what they are", async () => {
  for (const [line, told] of [
    ["-ERR 'Authorization Violation: token expired: get a fresh one'", { code: 1006, reason: "", line: "Authorization Violation: token expired: get a fresh one" }],
    ["HTTP/1.1 200 OK", { code: 1006, reason: 'the server does not speak NATS: invalid protocol operation: "HTTP/1.1 200 OK"', line: "" }],
  ] as const) {
    const socket = new FakeSocket();
    const connection = new Connection(socket as unknown as WebSocket, { name: "test", token: "t" });
    socket.receive(line);
    assert.deepEqual(await connection.ready, told);
    await settle();
    assert.ok(socket.isClosed);
  }
});
