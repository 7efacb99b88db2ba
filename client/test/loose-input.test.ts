// Input that the types rule out or leave open, and that plain JavaScript passes.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Client, type ClientOptions, createClient, type Status } from "../src/mod.ts";
import { latestOf } from "../src/stores/latest.ts";
import { Site } from "../src/stores/site.ts";
import type { Store } from "../src/stores/store.ts";
import { TimelineStore } from "../src/stores/timeline.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";

/** What a page without types might give. */
const untyped = <T>(value: unknown): T => value as T;

function begin(t: TestContext, options: object = {}): { server: TestServer; client: Client } {
  const server = createTestServer();
  server.createConversation("42", ["alice"]);
  server.publish("42", "engine", "one");
  server.publish("42", "tool", "two");
  const client = createClient({ ...server.optionsFor("alice"), ...options });
  t.after(() => client.close());
  return { server, client };
}

async function texts(statuses: AsyncIterable<Status>, count = Infinity): Promise<string[]> {
  const all: string[] = [];
  for await (const { text } of statuses) if (all.push(text) === count) break;
  return all;
}

for (const none of [[], null]) {
  const categories = untyped<string[]>(none);

  test(`subscribe(${JSON.stringify(none)}, options) means all categories`, { timeout: 20_000 }, async (t) => {
    const { server, client } = begin(t);
    const subscription = await client.conversation("42").subscribe(categories, { snapshot: true });
    server.publish("42", "info", "three");
    assert.equal(subscription.categories, undefined);
    assert.deepEqual(await texts(subscription, 3), ["one", "two", "three"]);
  });

  test(`history({ categories: ${JSON.stringify(none)} }) means all categories`, { timeout: 20_000 }, async (t) => {
    assert.deepEqual(await texts(begin(t).client.conversation("42").history({ categories })), ["one", "two"]);
  });
}

test("setCategories([]) means all categories", { timeout: 20_000 }, async (t) => {
  const { server, client } = begin(t);
  const subscription = await client.conversation("42").subscribe(["engine"]);
  await subscription.setCategories([]);
  server.publish("42", "info", "three");
  assert.equal(subscription.categories, undefined);
  assert.deepEqual(await texts(subscription, 1), ["three"]);
});

test("the stores behind the hooks take an empty list for all categories", { timeout: 20_000 }, async (t) => {
  const site = new Site({ client: begin(t).client });
  const until = <T>(store: Store<T>, holds: (value: T) => boolean): Promise<T> =>
    new Promise((resolve) => t.after(store.subscribe(() => holds(store.get()) && resolve(store.get()))));
  const { statuses } = await until(
    new TimelineStore(site, "42", { categories: [] }),
    (value) => value.statuses.length === 2,
  );
  assert.deepEqual(
    statuses.map(({ text }) => text),
    ["one", "two"],
  );
  const { latest } = await until(latestOf(site, "42", []), (value) => Object.keys(value.latest).length === 2);
  assert.deepEqual(Object.keys(latest), ["engine", "tool"]);
});

test("a conversation id may be a whole number", { timeout: 20_000 }, async (t) => {
  assert.deepEqual(await texts(begin(t).client.conversation(untyped(42)).history()), ["one", "two"]);
});

test("null leaves an option out", { timeout: 20_000 }, async (t) => {
  const { client } = begin(t, { name: null, onEvent: null, waitOnFirstConnect: null });
  const conversation = client.conversation("42");
  const subscription = await conversation.subscribe(
    untyped<object>({ snapshot: true, signal: null, onEnd: null, onTruncated: null }),
  );
  assert.deepEqual(await texts(subscription, 2), ["one", "two"]);
  assert.equal((await conversation.presence(untyped({ signal: null, onChange: null }))).conversation, "42");
  assert.equal(await begin(t, { token: null }).client.closed.then((error) => error?.kind), "no_token");
});

test("a token that is not valid yet is retried, not replaced, until it is valid", { timeout: 20_000 }, async (t) => {
  const server = createTestServer();
  const options = server.optionsFor("alice");
  const Real = options.WebSocket as NonNullable<ClientOptions["WebSocket"]>;
  const token = typeof options.token === "function" ? await options.token() : options.token;
  let [attempts, asked] = [0, 0];
  /** Refuses the first four logins. */
  function Early(url: string): object {
    if (attempts++ >= 4) return new Real(url);
    const socket = { send() {}, close() {}, onopen() {}, onmessage(_event: object) {} };
    setTimeout(() => {
      socket.onopen();
      socket.onmessage({
        data: new TextEncoder().encode("-ERR 'Authorization Violation: early [token_not_yet_valid]'\r\n").buffer,
      });
    });
    return socket;
  }
  for (const source of [token, () => (asked++, token)]) {
    attempts = 0;
    const waits: unknown[] = [];
    const client = createClient({
      ...options,
      token: untyped(source),
      WebSocket: untyped(Early),
      reconnect: { firstMillis: 1, lastMillis: 2 },
    });
    t.after(() => client.close());
    client.on((event) => event.type === "reconnecting" && waits.push([event.attempt, event.error.kind]));
    await client.connected;
    assert.deepEqual(
      waits,
      [1, 2, 3, 4].map((attempt) => [attempt, "token_not_yet_valid"]),
    );
  }
  assert.equal(asked, 1);
});
