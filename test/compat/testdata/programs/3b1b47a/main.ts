// This program was written against 3b1b47a. It gives the hooks its own Client.
import assert from "node:assert/strict";
import { type Client, createClient } from "@statuswire/client";
import { createTestServer } from "@statuswire/client/testing";
import { createStatuswire, useStatuses } from "@statuswire/client/vue";
import { createApp, watchEffect } from "vue";

const server = createTestServer();
server.createConversation("tenant-c1", ["alice"]);
server.publish("tenant-c1", "tool", "Reading");
const inner = createClient(server.optionsFor("alice"));
const client: Client = {
  state: inner.state,
  reason: inner.reason,
  connected: inner.connected,
  closed: inner.closed,
  on: (listener) => inner.on(listener),
  conversation: (id) => inner.conversation(`tenant-${id}`),
  subscriptions: () => inner.subscriptions(),
  probe: () => inner.probe(),
  close: () => inner.close(),
  [Symbol.asyncDispose]: () => inner.close(),
};

const app = createApp({}).use(createStatuswire({ client }));
Object.assign(globalThis, { document: new EventTarget() }); // without one, hooks render as on a server
const timeline = app.runWithContext(() => useStatuses("c1"));
await new Promise<void>((resolve) => watchEffect(() => (timeline.value.statuses.length > 0 || timeline.value.reason) && resolve()));
assert.deepEqual(timeline.value.statuses.map(({ text }) => text), ["Reading"]);
await client.close();
console.log("ok");
