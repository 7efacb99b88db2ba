// The options minPriority and conflateMillis of a subscription.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import {
  type Client,
  createClient,
  RequestError,
  type SubscribeOptions,
  type Subscription,
  type WebSocketConstructor,
} from "../src/mod.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const patience = { timeout: 20_000 };
const never = 60_000; // an interval that no test waits for

function begin(t: TestContext): { server: TestServer; client: Client; histories: () => number } {
  const server = createTestServer();
  server.createConversation("demo", ["alice"]);
  const options = server.optionsFor("alice");
  let histories = 0;
  class Counting extends (options.WebSocket as new (url: string) => { send(text: string): void }) {
    override send(text: string): void {
      if (text.includes(".history ")) histories++;
      super.send(text);
    }
  }
  const client = createClient({ ...options, WebSocket: Counting as WebSocketConstructor });
  t.after(() => client.close());
  return { server, client, histories: () => histories };
}

async function follow(
  client: Client,
  options: SubscribeOptions = {},
): Promise<{ texts: string[]; subscription: Subscription }> {
  const texts: string[] = [];
  const subscription = await client
    .conversation("demo")
    .subscribe({ onStatus: ({ text }) => texts.push(text), onTruncated: () => texts.push("gap"), ...options });
  return { texts, subscription };
}

test("invalid options are rejected by name", patience, async (t) => {
  const conversation = begin(t).client.conversation("demo");
  for (const [name, values] of Object.entries({
    minPriority: ["", "HIGH", 2],
    conflateMillis: [-1, 60_001, NaN, "250"],
  })) {
    for (const value of values) {
      await assert.rejects(
        conversation.subscribe({ [name]: value }),
        (error) => error instanceof RequestError && error.message.startsWith(name),
      );
    }
  }
});

test("minPriority filters the snapshot, live statuses and the replay of one subscription only", patience, async (t) => {
  const { server, client, histories } = begin(t);
  server.publish("demo", "tool", "stored");
  server.publish("demo", "engine", "stored high", { priority: "high" });
  const high = await follow(client, { minPriority: "high", snapshot: true });
  const all = await follow(client);
  server.publish("demo", "engine", "urgent", { priority: "urgent" });
  const sequence = server.publish("demo", "engine", "normal");
  await until(() => all.texts.length === 2);
  assert.equal(histories(), 0);
  assert.equal(high.subscription.place.seen.engine, sequence);
  server.cut();
  server.publish("demo", "engine", "low", { priority: "low" });
  server.publish("demo", "engine", "high", { priority: "high" });
  await until(() => high.texts.includes("high"));
  assert.deepEqual(high.texts, ["stored high", "urgent", "high"]);
});

for (const options of [{ minPriority: "high" }, { conflateMillis: never }] as const) {
  test(`statuses skipped by ${Object.keys(options)} take no room in the queue`, patience, async (t) => {
    const { server, client, histories } = begin(t);
    const subscription = await client.conversation("demo").subscribe({ ...options, queue: 100 });
    for (let i = 0; i < 250; i++) server.publish("demo", "engine", `${i}`);
    server.publish("demo", "engine", "last", { priority: "urgent" });
    const texts: string[] = [];
    for await (const { text } of subscription) if (texts.push(text) && text === "last") break;
    assert.deepEqual(texts, "minPriority" in options ? ["last"] : ["0", "last"]);
    assert.equal(histories(), 0);
  });
}

test(
  "conflation delivers the first status at once and the newest of each category after the interval",
  patience,
  async (t) => {
    const { server, client } = begin(t);
    const { texts } = await follow(client, { conflateMillis: 250 });
    const all = await follow(client);
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const publish = async (...statuses: (readonly [string, string])[]): Promise<void> => {
      const count = all.texts.length + statuses.length;
      for (const [category, text] of statuses) server.publish("demo", category, text);
      while (all.texts.length < count) await new Promise(setImmediate);
    };
    await publish(["engine", "e1"], ["engine", "e2"], ["tool", "t1"], ["engine", "e3"]);
    t.mock.timers.tick(249);
    assert.deepEqual(texts, ["e1"]);
    t.mock.timers.tick(1);
    await publish(["engine", "e4"]);
    assert.deepEqual(texts, ["e1", "t1", "e3"]);
    t.mock.timers.tick(250);
    t.mock.timers.tick(250); // an empty interval ends conflation
    await publish(["engine", "e5"]);
    assert.deepEqual(texts, ["e1", "t1", "e3", "e4", "e5"]);
    t.mock.timers.reset();
  },
);

test("errors and urgent statuses are never held, and the place stays before a held status", patience, async (t) => {
  const { server, client } = begin(t);
  const { texts, subscription } = await follow(client, { conflateMillis: never, minPriority: "normal" });
  server.publish("demo", "engine", "first");
  server.publish("demo", "tool", "held");
  server.publish("demo", "tool", "low", { priority: "low" });
  server.publish("demo", "engine", "replaced");
  server.publish("demo", "engine", "urgent", { priority: "urgent" });
  server.publish("demo", "error", "error 1");
  server.publish("demo", "error", "error 2");
  await until(() => texts.includes("error 2"));
  subscription.unsubscribe();
  assert.deepEqual(texts, ["first", "urgent", "error 1", "error 2"]);
  assert.deepEqual((await follow(client, { from: subscription.place })).texts, ["held", "low"]);
});

const endings: Record<string, readonly [(server: TestServer, client: Client) => unknown, string[]]> = {
  "delivered before lost access ends the subscription": [
    (server) => server.removeMember("demo", "alice"),
    ["held", "end"],
  ],
  "delivered before a gap": [(server) => server.reset(), ["held", "gap"]],
  "dropped when the client closes": [(_, client) => client.close(), ["end"]],
};
for (const [name, [act, expected]] of Object.entries(endings)) {
  test(`a held status is ${name}`, patience, async (t) => {
    const { server, client } = begin(t);
    const { texts } = await follow(client, { conflateMillis: never, onEnd: () => texts.push("end") });
    server.publish("demo", "engine", "first");
    server.publish("demo", "engine", "held");
    server.publish("demo", "error", "error");
    await until(() => texts.includes("error"));
    act(server, client);
    await until(() => texts.length >= 2 + expected.length);
    assert.deepEqual(texts, ["first", "error", ...expected]);
  });
}
