import assert from "node:assert/strict";
import { mock, test } from "node:test";
import type { Context } from "../src/context.ts";
import type { StatuswireError } from "../src/errors.ts";
import { Feeds } from "../src/feeds.ts";
import type { Message, MessageHeaders } from "../src/nats/message.ts";
import { Pacer } from "../src/pacer.ts";
import { permissionError } from "../src/refusal.ts";
import type { Status } from "../src/status.ts";
import { StatusSubscription, type SubscriptionState } from "../src/subscription.ts";
import { FakeWire, settle } from "./wire.ts";

const status = (category: string, sequence: number, last = 0): Message => {
  const headers: Record<string, string> = { "Nats-Sequence": `${sequence}`, "Nats-Last-Sequence": `${last}` };
  return {
    subject: `status.c1.${category}`,
    headers: { get: (name: string) => headers[name] ?? "", keys: () => [] } as Partial<MessageHeaders> as MessageHeaders,
    string: () => `{"text":"${category} ${sequence}"}`,
  } as Message;
};

test("categories that a limit has wait begin after its seconds, and what is heard already goes on", async (t) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  t.after(() => mock.timers.reset());
  const wire = new FakeWire();
  const feeds = new Feeds(new Pacer());
  feeds.connected(wire);
  const asked: string[] = [];
  const context = {
    link: { wire },
    feeds,
    requests: {
      json: async () => ({ conversation: "c1", categories: ["engine", "tool"], snapshot: { up_to_seq: 10, statuses: [] } }),
      page: async (_: unknown, query: unknown) => {
        asked.push(JSON.stringify(query));
        return { parts: [], nextAfter: 11, more: false };
      },
    },
    settings: { refreshIntervalMillis: 1e9 },
    participants: new Set(),
  } as unknown as Context;
  const texts: string[] = [];
  const states: [SubscriptionState, StatuswireError | undefined][] = [];
  const starting = new StatusSubscription(context, "c1", ["engine"], {
    onStatus: ({ text }: Status) => texts.push(text),
    onState: (...state) => states.push(state),
  }).start();
  await settle();
  wire.pong();
  const subscription = await starting;

  const changing = subscription.setCategories(["engine", "tool"]);
  await settle();
  wire.refuse("status.c1.tool", permissionError('Permissions Violation for Subscription to "status.c1.tool": more than 30 subscription changes within a minute: try again in 12 s [too_many_subscription_changes retry_after=12]'));
  wire.pong();
  assert.deepEqual([subscription.state, subscription.reason?.retryAfterMillis, subscription.categories], ["waiting", 12_000, ["engine"]]);
  wire.message("status.c1.engine", status("engine", 11));
  assert.deepEqual(texts, ["engine 11"]);

  mock.timers.tick(12_000);
  await settle();
  assert.equal(wire.sent.filter((line) => line === "SUB status.c1.tool").length, 1);
  mock.timers.tick(1_000);
  await settle();
  wire.pong();
  await changing;
  await settle();
  assert.deepEqual([subscription.state, subscription.reason, subscription.categories], ["live", undefined, ["engine", "tool"]]);
  assert.deepEqual(asked, ['{"conversation":"c1","categories":["engine","tool"],"place":{"after":10,"seen":{"engine":11}},"limit":1000}']);
  wire.message("status.c1.tool", status("tool", 12));
  assert.deepEqual(texts, ["engine 11", "tool 12"]);
  assert.deepEqual(states.map(([state, reason]) => `${state}${reason === undefined ? "" : `: ${reason.kind}`}`), [
    "catching up", "live", "waiting: limited", "live", "catching up", "live",
  ]);
  subscription.unsubscribe();
});
