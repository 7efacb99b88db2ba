// Next.js fails a build whose components read the clock or randomness, and a server has no `location`.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createElement, useState } from "react";
import { renderToString } from "react-dom/server";
import { StatuswireAgent } from "../src/ag-ui.ts";
import { chatTransport } from "../src/ai.ts";
import { createDevtools } from "../src/devtools.ts";
import { httpFallback } from "../src/http.ts";
import { connect, createClient } from "../src/mod.ts";
import * as react from "../src/react.ts";
import * as reactAi from "../src/react/ai.ts";
import * as reactRuns from "../src/react/runs.ts";
import { runsOf } from "../src/runs.ts";
import { sharedWebSocket } from "../src/shared.ts";

const refuse = (): never => assert.fail("the server called the application");
const options = { servers: "/ws", token: refuse };

/** Returns what `act` has read of all that a prerender must not. */
function readsOf(t: TestContext, act: () => void): string[] {
  const spies = {
    "Date.now": t.mock.method(Date, "now"),
    "Math.random": t.mock.method(Math, "random"),
    getRandomValues: t.mock.method(crypto, "getRandomValues"),
    randomUUID: t.mock.method(crypto, "randomUUID"),
  };
  const reads: string[] = [];
  const RealDate = Date;
  globalThis.Date = new Proxy(RealDate, {
    construct(target, values: []) {
      if (values.length === 0) reads.push("new Date");
      return new target(...values);
    },
  });
  Object.defineProperty(globalThis, "location", { get: () => void reads.push("location"), configurable: true });
  try {
    act();
  } finally {
    globalThis.Date = RealDate;
    Reflect.deleteProperty(globalThis, "location");
    t.mock.restoreAll();
  }
  const called = Object.entries(spies).filter(([, spy]) => spy.mock.callCount() > 0);
  return [...reads, ...called.map(([name]) => name)];
}

const argumentsByHook: Record<string, unknown[]> = {
  useConnection: [],
  useConversations: [],
  useHistory: ["c", { since: new Date(0) }],
  useRun: ["c", "r"],
  useRuns: ["c", { states: ["running", "waiting"] }],
  useSharedChat: [{ id: "c", send: refuse }],
};

test("no React hook reads the clock, randomness or the location on a server", (t) => {
  const hooks = Object.entries({ ...react, ...reactRuns, ...reactAi }).filter(([name]) => name.startsWith("use"));
  assert.ok(hooks.length >= 11);
  for (const provided of [options, { client: createClient(options) }]) {
    for (const [name, hook] of hooks) {
      const Page = () => {
        Reflect.apply(hook, undefined, argumentsByHook[name] ?? ["c"]);
        return createElement(react.StatuswireDevtools);
      };
      const page = createElement(react.StatuswireProvider, provided, createElement(Page));
      assert.deepEqual(
        readsOf(t, () => renderToString(page)),
        [],
        name,
      );
    }
  }
});

test("a component can make a client for a path, and all that takes one, on a server", (t) => {
  function make(): void {
    for (const WebSocket of [httpFallback(), sharedWebSocket(), createDevtools().WebSocket]) {
      const client = createClient({ ...options, WebSocket });
      runsOf(client, "c");
      chatTransport({ client, send: refuse });
      assert.ok(new StatuswireAgent({ client, threadId: "c", send: refuse }));
    }
  }
  const Page = () => void useState(make);
  const reads = readsOf(t, () => renderToString(createElement(Page)));
  // Only the absence of `location` tells a client that there is no page.
  assert.deepEqual(new Set(reads), new Set(["location"]));
});

test("without a page, a client for a path asks for no token, and tells whoever waits for it", async () => {
  const refusal = { kind: "bad_request", message: /needs a page/ };
  await assert.rejects(connect(options), refusal);
  await assert.rejects(createClient(options).conversation("c").subscribe(), refusal);
});
