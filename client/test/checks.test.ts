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
    ["engine", {}, /categories is "engine": expected an array of names/],
    [["Engine"], {}, /"Engine" is not a valid category/],
    [[5], {}, /5 is not a valid category/],
    [undefined, { from: { foo: 1 } }, /from is {"foo":1}: expected the `place` of a subscription/],
    [undefined, { from: "x" }, /from is "x"/],
    [undefined, { from: { after: -1, seen: {} } }, /from is/],
    [undefined, { from: { after: 1, seen: { engine: "2" } } }, /from is/],
    [undefined, { queue: 1 }, /queue is 1: expected a number of at least 100/],
    [undefined, { queue: NaN }, /queue is NaN/],
    [undefined, { onStatus: "draw" }, /onStatus is "draw": expected a function/],
    [undefined, { signal: 10n }, /signal is bigint: expected an AbortSignal/],
  ];
  for (const [categories, options, message] of cases) {
    assert.throws(() => new StatusSubscription(context, "c1", odd(categories), odd<SubscribeOptions>(options)), { name: "RequestError", message });
  }
  assert.throws(() => new PresenceWatch(context, "c1", odd({ onChange: 1 })), { name: "RequestError", message: /onChange/ });
});

test("a history that makes no sense as well", async () => {
  const cases: [unknown, RegExp][] = [
    [{ since: new Date(NaN) }, /since is null: expected a valid Date/],
    [{ since: "yesterday" }, /since is "yesterday"/],
    [{ after: NaN }, /after is NaN: expected/],
    [{ after: { foo: 1 } }, /after is {"foo":1}/],
    [{ minPriority: "loud" }, /minPriority is "loud": expected one of low, normal, high, urgent/],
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
    [{ ...options, servers: undefined }, /server undefined is not a URL/],
    [{ ...options, token: 5 }, /token is 5: expected a string or a function/],
    [{ ...options, onEvent: {} }, /onEvent is {}/],
    [{ ...options, timeoutMillis: "10" }, /timeoutMillis is "10"/],
    [{ connection: {} }, /connection is {}: expected a @nats-io\/nats-core connection/],
  ];
  for (const [given, message] of cases) assert.throws(() => createClient(odd(given)), { name: "RequestError", message });
});
