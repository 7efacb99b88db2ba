// The server in memory, as an application's own tests use it. Whether it speaks as the
// real one does is compared in test/node/client/testing.mjs.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Client, createClient } from "../src/mod.ts";
import type { Status } from "../src/status.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { until } from "./until.ts";

function begin(t: TestContext, user = "alice"): { server: TestServer; client: Client } {
  const server = createTestServer();
  server.createConversation("demo", ["alice", "bob"]);
  const client = createClient(server.optionsFor(user));
  t.after(() => client.close());
  return { server, client };
}

test("a user hears what is published, also what was published while the network was away", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  server.publish("demo", "engine", "before");
  const seen: Status[] = [];
  const subscription = await client.conversation("demo").subscribe({ snapshot: true, onStatus: (status) => seen.push(status) });
  server.publish("demo", "tool", "Reading …", { metadata: { step: 1 }, priority: "high", id: "one" });
  assert.equal(server.publish("demo", "tool", "again", { id: "one" }), 2);
  await until(() => seen.length === 2);
  server.cut();
  server.publish("demo", "info", "meanwhile");
  await until(() => seen.length === 3);
  assert.deepEqual(seen.map(({ text, sequence }) => [text, sequence]), [["before", 1], ["Reading …", 2], ["meanwhile", 3]]);
  assert.deepEqual([seen[1]?.metadata, seen[1]?.priority, seen[1]?.id, subscription.state], [{ step: 1 }, "high", "one", "live"]);
});

test("a limit makes a subscription wait, and it begins by itself", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  server.limit(1);
  const states: string[] = [];
  const begun = client.conversation("demo").subscribe({ onState: (state, reason) => states.push(`${state}: ${reason?.kind}`) });
  await until(() => states.includes("waiting: limited"));
  assert.equal((await begun).state, "live");
});

test("a server that is away says why, until it is there again", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  server.stop();
  await until(() => client.reason !== undefined);
  assert.deepEqual([client.state, client.reason?.kind], ["connecting", "connect_failed"]);
  server.start();
  await client.connected;
  server.stop();
  await until(() => client.state === "reconnecting");
  server.start();
  await client.connected;
});

test("a user who is blocked is out, and stays so", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  await client.connected;
  server.block("alice");
  assert.equal((await client.closed)?.kind, "user_blocked");
  assert.equal(client.state, "refused");
});

test("what is gone for good is told, after a reset too", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  const told: string[] = [];
  await client.conversation("demo").subscribe({ onStatus: ({ text }) => told.push(text), onTruncated: ({ reason }) => told.push(reason) });
  server.stop();
  server.publish("demo", "info", "nobody sees this");
  server.expire();
  server.publish("demo", "info", "the first that is left");
  server.start();
  await until(() => told.length === 2);
  server.reset();
  server.publish("demo", "info", "of the new data");
  await until(() => told.length === 4);
  assert.deepEqual(told, ["retention", "the first that is left", "reset", "of the new data"]);
});

test("a slip in a test is an error that says what there is", () => {
  const server = createTestServer();
  assert.throws(() => server.publish("demo", "info", "text"), /unknown conversation "demo": create it first/);
  assert.throws(() => server.createConversation("a b", []), /is not a valid conversation id/);
  server.createConversation("demo", ["alice"], ["step"]);
  assert.throws(() => server.createConversation("demo", []), /already exists/);
  assert.throws(() => server.publish("demo", "stpe", "text"), /unknown category "stpe": conversation "demo" has step/);
});
