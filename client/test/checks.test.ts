import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../src/context.ts";
import { type HistoryOptions, readHistory } from "../src/history.ts";
import { createClient, type SubscribeOptions } from "../src/mod.ts";
import { StatusSubscription } from "../src/subscription.ts";
import { PresenceWatch } from "../src/watch.ts";

/** What a page without types might give. */
const odd = <T>(value: unknown): T => value as T;

/** Nothing is to be used of it. */
const context = {} as Context;

test("a subscription that makes no sense is refused with what to do, before anything is sent", () => {
  const cases: [unknown, unknown, RegExp][] = [
    ["engine", {}, /categories is "engine": give a list of names/],
    [["Engine"], {}, /"Engine" is no category/],
    [[5], {}, /5 is no category/],
    [undefined, { from: { foo: 1 } }, /from is {"foo":1}: give the `place` of a subscription/],
    [undefined, { from: "x" }, /from is "x"/],
    [undefined, { from: { after: -1, seen: {} } }, /from is/],
    [undefined, { from: { after: 1, seen: { engine: "2" } } }, /from is/],
    [undefined, { queue: 1 }, /queue is 1: give a number of at least 100/],
    [undefined, { queue: NaN }, /queue is NaN/],
    [undefined, { onStatus: "draw" }, /onStatus is "draw": give a function/],
    [undefined, { signal: 10n }, /signal is bigint: give the signal/],
  ];
  for (const [categories, options, message] of cases) {
    assert.throws(() => new StatusSubscription(context, "c1", odd(categories), odd<SubscribeOptions>(options)), { name: "RequestError", message });
  }
  assert.throws(() => new PresenceWatch(context, "c1", odd({ onChange: 1 })), { name: "RequestError", message: /onChange/ });
});

test("a history that makes no sense as well", async () => {
  const cases: [unknown, RegExp][] = [
    [{ since: new Date(NaN) }, /since is null: give a valid Date/],
    [{ since: "yesterday" }, /since is "yesterday"/],
    [{ after: NaN }, /after is NaN: give/],
    [{ after: { foo: 1 } }, /after is {"foo":1}/],
    [{ minPriority: "loud" }, /minPriority is "loud": give one of low, normal, high, urgent/],
    [{ limit: -1 }, /limit is -1/],
    [{ limit: "10" }, /limit is "10"/],
  ];
  for (const [options, message] of cases) {
    await assert.rejects(readHistory(context, "c1", odd<HistoryOptions>(options)).next(), { name: "RequestError", message });
  }
});

test("a client that makes no sense as well", () => {
  const options = { servers: "ws://a", WebSocket: class {} };
  const cases: [unknown, RegExp][] = [
    [undefined, /no options/],
    [{ ...options, servers: undefined }, /server undefined is no URL/],
    [{ ...options, token: 5 }, /token is 5: give a string, or a function/],
    [{ ...options, onEvent: {} }, /onEvent is {}/],
    [{ ...options, timeoutMillis: "10" }, /timeoutMillis is "10"/],
    [{ connection: {} }, /connection is {}: give a connection of @nats-io\/nats-core/],
  ];
  for (const [given, message] of cases) assert.throws(() => createClient(odd(given)), { name: "RequestError", message });
});
