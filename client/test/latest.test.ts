// The latest feed and the store behind its hooks, against the in-memory server.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Client, createClient, type LatestChange, type LatestState, RequestError } from "../src/mod.ts";
import { conversationsOf } from "../src/stores/conversations.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const patience = { timeout: 20_000 };

function begin(t: TestContext): { server: TestServer; client: Client } {
  const server = createTestServer();
  for (const [id, user] of [["a", "alice"], ["b", "alice"], ["c", "bob"]] as const) server.createConversation(id, [user]);
  server.publish("a", "tool", "tool");
  server.publish("a", "engine", "engine");
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());
  return { server, client };
}

const texts = ({ conversations }: LatestState): object => Object.fromEntries([...conversations].map(([id, status]) => [id, status?.text]));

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
  assert.deepEqual([...feed.conversations.values()].map((status) => status?.snapshot), [true, false]);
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
  assert.deepEqual(changes.map((change) => [texts(change), change.removed]), [[{ a: "engine", b: undefined }, []], [{ b: "meanwhile" }, ["a"]]]);
});

test("the store lists the newest first, and empties with the reason when the feed ends", patience, async (t) => {
  const { server, client } = begin(t);
  const store = conversationsOf(new Site({ client }));
  t.after(store.subscribe(() => {}));
  const ids = (): string => store.get().conversations.map(({ id }) => id).join();
  assert.equal(store.get().isLoading, true);
  await until(() => !store.get().isLoading);
  assert.equal(ids(), "a,b");
  server.publish("b", "info", "newer");
  await until(() => ids() === "b,a");
  server.block("alice");
  await until(() => store.get().reason !== undefined);
  assert.deepEqual([ids(), store.get().reason?.kind, store.get().isLoading], ["", "user_blocked", false]);
});
