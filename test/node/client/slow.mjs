// A slow link is not a dead one. Each transfer here takes longer than the client's timeouts.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { runsOf } from "../../../client/dist/runs.js";
import { MAY_HANG, until } from "../until.mjs";
import { startRun } from "../worker.mjs";
import { startSlowLink } from "./slow-link.mjs";
import { collect, Events, Server } from "./statuswire.mjs";
import { newTab, transports } from "./transports.mjs";

const timers = { pingIntervalMillis: 1_000, timeoutMillis: 5_000 };
const fromStart = { from: { after: 0, seen: {} } };
const log = "x".repeat(50_000);
const users = Array.from({ length: 30 }, (_, n) => `user${n}`);
const members = users.flatMap((user) => ["--member", user]);
const sequences = [];
let server, publish, long, wide, jobs;

before(async () => {
  server = await Server.start(undefined, "keepalive { ping_interval: 2s, pong_timeout: 10s }\n");
  publish = await server.publisher();
  [long, wide, jobs] = await Promise.all([1, 2, 3].map(() => server.newConversation("owner", ...members)));
  const add = (c, category, bytes) => publish(c, category, "status", { metadata: { padding: "x".repeat(bytes) } });
  for (let n = 0; n < 150; n++) sequences.push(await add(long, n % 2 ? "tool" : "info", 2_000));
  for (const category of ["engine", "tool", "info", "error", "progress"]) await add(wide, category, 60_000);
  const service = await server.service();
  for (const [id, pieces] of [["r", 10], ["short", 3]]) {
    const worker = await startRun(service, jobs, id);
    for (let n = 0; n < pieces; n++) await worker.append("log", log);
  }
});
after(() => server.close());

async function open(t, transport, bytesPerSecond = 24_000) {
  const { port, Socket } = await transport(t, server.port);
  const link = await startSlowLink(t, port, bytesPerSecond);
  const events = new Events();
  const options = { ...timers, servers: link.ws, token: await server.sign(users.pop(), 600), onEvent: events.add };
  const client = await server.connect(t, { ...options, WebSocket: Socket });
  return { client, link, events, openTab: () => server.connect(t, { ...options, WebSocket: newTab() }) };
}

async function hasAll(statuses) {
  await until(() => statuses.length >= sequences.length, () => `all statuses; there are ${statuses.length}`);
  assert.deepEqual(statuses.map(({ sequence }) => sequence), sequences);
}

/** Cuts the link whenever so many more bytes have passed. */
function cutEvery(t, link, bytes) {
  const timer = setInterval(() => {
    if (link.bytes < bytes) return;
    link.bytes = 0;
    link.cut();
  }, 25);
  t.after(() => clearInterval(timer));
}

describe("on a slow link", { concurrency: true }, () => {
  for (const [name, transport] of Object.entries(transports)) {
    test(`over ${name}, missed statuses appear as they arrive, and a request waits behind them`, MAY_HANG, async (t) => {
      const { client, link, events } = await open(t, transport);
      const { statuses } = collect(await client.conversation(long).subscribe(fromStart));
      assert.ok(link.bytes < 300_000, `the first status came after ${link.bytes} bytes`);
      const [isAlive] = await Promise.all([client.probe(), runsOf(client, jobs).list(), hasAll(statuses)]);
      assert.equal(isAlive, true);
      assert.equal(events.count("disconnected"), 0);
    });

    test(`over ${name}, subscriptions that missed the same statuses download them once`, MAY_HANG, async (t) => {
      const c = await server.newConversation("owner", ...members);
      const { client, link } = await open(t, transport, 200_000);
      const readers = [];
      for (let n = 0; n < 3; n++) {
        readers.push(collect(await client.conversation(c).subscribe()));
        await publish(c, "info", "gives the next one another place");
      }
      const haveAll = (missed) => readers.every(({ statuses }, n) => statuses.length === 3 - n + missed);
      await until(() => haveAll(0), () => "the live statuses");
      link.refuse(true);
      link.cut();
      for (let n = 0; n < 150; n++) await publish(c, "tool", "x".repeat(2_000));
      link.bytes = 0;
      link.refuse(false);
      await until(() => haveAll(150), () => "the missed statuses");
      assert.ok(link.bytes < 2 * 150 * 2_000, `the link carried ${link.bytes} bytes`);
    });

    test(`over ${name}, one large reply arrives`, MAY_HANG, async (t) => {
      const { client, events } = await open(t, transport);
      const { snapshot } = await client.conversation(wide).join();
      assert.equal(snapshot.statuses.length, 5);
      assert.equal(events.count("disconnected"), 0);
    });

    test(`over ${name}, a subscription and a history keep what arrived before a cut`, MAY_HANG, async (t) => {
      const { client, link } = await open(t, transport, 100_000);
      cutEvery(t, link, 120_000);
      await hasAll(collect(await client.conversation(long).subscribe(fromStart)).statuses);
      await hasAll(collect(client.conversation(long).history({ last: sequences.length })).statuses);
    });
  }

  test("a run's follower keeps the text that arrived before a cut", MAY_HANG, async (t) => {
    const { client, link } = await open(t, transports["a WebSocket"], 100_000);
    cutEvery(t, link, 300_000);
    let text = "";
    runsOf(client, jobs).follow("r", { onText: (_, more) => (text += more) });
    await until(() => text === log.repeat(10), () => `the text; there are ${text.length} characters`);
  });

  test("replies that together overflow the server's queue all arrive", MAY_HANG, async (t) => {
    const { client } = await open(t, transports["a WebSocket"], 150_000);
    let characters = 0;
    for (let n = 0; n < 12; n++) runsOf(client, jobs).follow("short", { onText: (_, text) => (characters += text.length) });
    await until(() => characters === 12 * 3 * log.length, () => `all texts; there are ${characters} characters`);
  });

  test("a tab opens behind another tab's download", MAY_HANG, async (t) => {
    const { client, events, openTab } = await open(t, transports["a shared connection"]);
    const { statuses } = collect(await client.conversation(long).subscribe(fromStart));
    await Promise.all([openTab(), hasAll(statuses)]);
    assert.equal(events.count("reconnecting"), 0);
  });

  test("a connection that dies during a download is replaced", MAY_HANG, async (t) => {
    const { client, link } = await open(t, transports["a WebSocket"]);
    const { statuses } = collect(await client.conversation(long).subscribe(fromStart));
    link.silence();
    await assert.rejects(client.subscriptions(), { retryable: true });
    await hasAll(statuses);
  });

  test("a tab does not return to a dead connection that another tab still holds", MAY_HANG, async (t) => {
    const link = await startSlowLink(t, server.port, 24_000);
    const events = new Events();
    const options = { servers: link.ws, token: await server.sign(users.pop(), 600) };
    await server.connect(t, { ...options, WebSocket: newTab(), pingIntervalMillis: 600_000 });
    await server.connect(t, { ...options, WebSocket: newTab(), ...timers, onEvent: events.add });
    link.silence();
    await events.atLeast(2, "connected");
  });
});
