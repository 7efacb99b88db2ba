// What the tabs on one connection report as left.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Outlet, Trunk } from "../src/shared/trunk.ts";
import { settle } from "./wire.ts";

test("a shared connection is away from a conversation only while all of its tabs there are", async () => {
  const sent: string[] = [];
  const connection = { send: (text: string) => sent.push(text), close() {} } as unknown as WebSocket;
  const trunk = new Trunk(
    connection,
    "CONNECT {}",
    "token",
    { hasTrunkFor: () => false, unit() {}, end() {} } satisfies Outlet,
    () => {},
  );
  for (const socket of ["one", "two", "three"]) trunk.sockets.add(socket);
  connection.onmessage?.({ data: new TextEncoder().encode("INFO {}\r\n").buffer } as MessageEvent);
  const reports = async (): Promise<string[]> => {
    await settle();
    return sent.splice(0).filter((text) => text.startsWith("PUB"));
  };
  const report = (socket: string, ...away: string[]): Promise<string[]> => {
    trunk.take(socket, [`PUB gateway.subscriptions ${socket} 0`, JSON.stringify({ away })]);
    return reports();
  };
  trunk.take("one", ["SUB status.a.* 1", "SUB status.b.* 2"]);
  trunk.take("two", ["SUB presence.a 1"]);
  assert.deepEqual(await report("one", "a", "b"), ['PUB gateway.subscriptions one 14\r\n{"away":["b"]}\r\n']);
  assert.deepEqual(await report("two", "a"), ['PUB gateway.subscriptions two 18\r\n{"away":["a","b"]}\r\n']);
  trunk.take("three", ["SUB status.b.* 1"]); // the server gets no SUB
  assert.deepEqual(await reports(), ['PUB gateway.subscriptions 14\r\n{"away":["a"]}\r\n']);
  trunk.leave("three");
  assert.deepEqual(await reports(), ['PUB gateway.subscriptions 18\r\n{"away":["a","b"]}\r\n']);
  assert.deepEqual(await report("one", "b"), ['PUB gateway.subscriptions one 14\r\n{"away":["b"]}\r\n']);
});
