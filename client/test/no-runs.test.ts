// The in-memory server has no runs. A test that needs them must fail at once, and learn what to use.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Chat } from "@ai-sdk/react";
import { StatuswireAgent } from "../src/ag-ui.ts";
import { shareChat } from "../src/ai/shared.ts";
import { createClient } from "../src/mod.ts";
import { runsOf } from "../src/runs.ts";
import { runListOf, runOf } from "../src/stores/runs.ts";
import { Site } from "../src/stores/site.ts";
import { createTestServer } from "../src/testing.ts";
import { until } from "./until.ts";

const mayHang = { timeout: 20_000 };
const remedy = /startServer from @statuswire\/client\/testing\/node/;

function begin(t: TestContext) {
  const server = createTestServer();
  server.createConversation("c", ["alice"]);
  const client = createClient(server.optionsFor("alice"));
  t.after(() => client.close());
  return { server, client, runs: runsOf(client, "c") };
}

test("the methods for runs do not compile, and throw", (t) => {
  const { server } = begin(t);
  for (const name of ["startRun", "queueRun", "endRun", "deleteRun"] as const) {
    // @ts-expect-error -- the type has none of them
    assert.throws(() => server[name]("c", "r"), remedy);
  }
});

test("each request about runs is rejected", mayHang, async (t) => {
  const { runs } = begin(t);
  const requests = [runs.get("r"), runs.list(), runs.cancel("r"), runs.answer("r", "q", "yes")];
  await Promise.all(requests.map((request) => assert.rejects(request, { message: remedy, retryable: false })));
});

test("followers, lists and the stores behind the hooks end with the reason", mayHang, async (t) => {
  const { client, runs } = begin(t);
  for (const { closed } of [runs.follow("r"), runs.watch()]) assert.match(`${(await closed)?.message}`, remedy);
  const site = new Site({ client });
  for (const store of [runOf(site, "c", "r"), runListOf(site, "c", {})]) {
    t.after(store.subscribe(() => {}));
    await until(() => store.get().state === "ended");
    assert.match(`${store.get().reason?.message}`, remedy);
  }
});

test("a shared chat and an agent report the reason", mayHang, async (t) => {
  const { client } = begin(t);
  const shared = shareChat(Chat, { client, id: "c", send: async () => {} });
  t.after(() => shared.close());
  await until(() => shared.chat.error !== undefined);
  assert.match(`${shared.chat.error?.message}`, remedy);
  t.mock.method(console, "error", () => {}); // AG-UI logs what it throws
  await assert.rejects(new StatuswireAgent({ client, threadId: "c", send: async () => {} }).runAgent(), remedy);
});
