// The latest feed and the store behind its hooks, against the in-memory server.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  type Client,
  type ConversationSummary,
  createClient,
  type LatestChange,
  type LatestState,
  RequestError,
} from "../src/mod.ts";
import { FeedChanges } from "../src/peer/latest.ts";
import { conversationsOf } from "../src/stores/conversations.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const patience = { timeout: 20_000 };

function begin(t: TestContext): { server: TestServer; client: Client } {
  const server = createTestServer();
  for (const [id, user] of [
    ["a", "alice"],
    ["b", "alice"],
    ["c", "bob"],
  ] as const) {
    server.createConversation(id, [user]);
  }
  server.publish("a", "tool", "tool");
  server.publish("a", "engine", "engine");
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());
  return { server, client };
}

const texts = ({ conversations }: LatestState): object =>
  Object.fromEntries([...conversations].map(([id, status]) => [id, status?.text]));

test("a feed starts with the whole state and reports each change", patience, async (t) => {
  const { server, client } = begin(t);
  const feed = await client.latest();
  const changes = feed[Symbol.asyncIterator]();
  const next = async (): Promise<unknown> => {
    const change = (await changes.next()).value as LatestChange;
    return [texts(change), change.updated, change.removed];
  };
  assert.deepEqual(await next(), [{ a: "engine", b: undefined }, ["a", "b"], []]);
  server.publish("b", "info", "live");
  assert.deepEqual(await next(), [{ a: "engine", b: "live" }, ["b"], []]);
  assert.deepEqual(
    [...feed.conversations.values()].map((status) => status?.snapshot),
    [true, false],
  );
  server.addMember("c", "alice");
  assert.deepEqual(await next(), [{ a: "engine", b: "live", c: undefined }, ["c"], []]);
  server.removeMember("a", "alice");
  assert.deepEqual(await next(), [{ b: "live", c: undefined }, [], ["a"]]);
  feed.unsubscribe();
  assert.deepEqual([(await changes.next()).done, await feed.closed], [true, undefined]);
});

test("each call gets the whole state, of its own categories", patience, async (t) => {
  const { client } = begin(t);
  for (const none of [undefined, []]) assert.deepEqual(texts(await client.latest(none)), { a: "engine", b: undefined });
  assert.deepEqual(texts(await client.latest(["tool", "info"])), { a: "tool", b: undefined });
  assert.deepEqual(texts(await client.latest({ categories: ["tool"] })), { a: "tool", b: undefined });
  for (const wrong of [["a b"], "tool"]) await assert.rejects(client.latest(wrong as string[]), RequestError);
});

test("a reconnect replaces the state in one change", patience, async (t) => {
  const { server, client } = begin(t);
  const changes: LatestChange[] = [];
  await client.latest({ onChange: (change) => changes.push(change) });
  server.stop();
  server.removeMember("a", "alice");
  server.publish("b", "info", "meanwhile");
  server.start();
  await until(() => changes.length > 1);
  assert.deepEqual(
    changes.map((change) => [texts(change), change.removed]),
    [
      [{ a: "engine", b: undefined }, []],
      [{ b: "meanwhile" }, ["a"]],
    ],
  );
});

test("the store lists the newest first, and empties with the reason when the feed ends", patience, async (t) => {
  const { server, client } = begin(t);
  const store = conversationsOf(new Site({ client }));
  t.after(store.subscribe(() => {}));
  const ids = (): string =>
    store
      .get()
      .conversations.map(({ id }) => id)
      .join();
  assert.equal(store.get().isLoading, true);
  await until(() => !store.get().isLoading);
  assert.equal(ids(), "a,b");
  server.publish("b", "info", "newer");
  await until(() => ids() === "b,a");
  server.block("alice");
  await until(() => store.get().reason !== undefined);
  assert.deepEqual([ids(), store.get().reason?.kind, store.get().isLoading], ["", "user_blocked", false]);
});

test("an entry has its title and a readable preview, whatever the categories", patience, async (t) => {
  const { server, client } = begin(t);
  const store = conversationsOf(new Site({ client }), ["error"]);
  t.after(store.subscribe(() => {}));
  const updated: string[] = [];
  const feed = await client.latest(["error"], { onChange: (change) => updated.push(...change.updated) });
  const shows = async (expected: ConversationSummary): Promise<void> => {
    await until(() => isDeepStrictEqual(store.get().conversations[0], { id: "a", status: undefined, ...expected }));
    await until(() => isDeepStrictEqual(feed.summaries.get("a"), expected));
  };
  await shows({ title: undefined, preview: "engine", runs: [] });
  server.setTitle("a", "Refund");
  server.publish("a", "tool", "1/3\r2/3\rDear customer,\n");
  server.publish("a", "tool", '{"order":7}');
  await shows({ title: "Refund", preview: "Dear customer,", runs: [] });
  assert.deepEqual(updated, ["a", "b"]);
  server.removeMember("a", "alice");
  await until(() => !feed.summaries.has("a"));
});

test("reading the state again sends a changed summary without its unchanged status", () => {
  const sent: unknown[] = [];
  const changes = new FeedChanges((payload) => sent.push(JSON.parse(payload)));
  const [status, changed] = [
    { type: "status", conversation: "a", seq: 1 },
    { type: "changed", conversation: "a" },
  ];
  for (const event of [
    { ...status, preview: "1" },
    { ...changed, preview: "2" },
    { ...status, preview: "2" },
    status,
  ]) {
    changes.take(JSON.stringify(event));
  }
  assert.deepEqual(sent, [{ ...status, preview: "1" }, { ...changed, preview: "2" }, changed]);
});
