// One connection for many tabs. Each client here is a tab's; that real tabs find each
// other is shown in Chromium, in test/node/client/shared.mjs.

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Client, createClient } from "../src/mod.ts";
import type { WebSocketConstructor } from "../src/options.ts";
import { sharedWebSocket } from "../src/shared.ts";
import { createTestServer, type TestServer } from "../src/testing.ts";

/** The browser's locks, as far as they are used. */
class Locks {
  readonly #queues = new Map<string, (() => void)[]>();

  async request(name: string, ...rest: readonly unknown[]): Promise<void> {
    const act = rest.at(-1) as () => unknown;
    const { signal } = (rest.length > 1 ? rest[0] : {}) as { signal?: AbortSignal };
    const queue = this.#queues.get(name) ?? [];
    this.#queues.set(name, queue);
    await new Promise<void>((resolve, reject) => {
      queue.push(resolve);
      if (queue.length === 1) resolve();
      signal?.addEventListener("abort", () => {
        if (queue.indexOf(resolve) > 0) queue.splice(queue.indexOf(resolve), 1);
        reject(new Error("aborted"));
      });
    });
    try {
      await act();
    } finally {
      queue.shift();
      queue[0]?.();
    }
  }
}

interface Site {
  readonly server: TestServer;
  /** How many connections were opened at the server. */
  opened(): number;
  /** Without a user's token the cookie has it. */
  tab(user?: string): Client;
  /** Puts a user's token into the cookie, which goes with each connection that is opened from then on. */
  logIn(user: string): void;
}

function begin(t: TestContext): Site {
  Object.defineProperty(globalThis, "navigator", { value: { locks: new Locks() }, configurable: true });
  t.after(() => Reflect.deleteProperty(globalThis, "navigator"));
  const server = createTestServer();
  for (const id of ["demo", "other"]) server.createConversation(id, ["alice", "bob"]);
  let opened = 0;
  let cookie = "";
  const { WebSocket: Socket, servers, token: _, ...options } = server.optionsFor("");
  const Counted = class extends (Socket as new (url: string) => { send(text: string): void }) {
    readonly #cookie = cookie;
    constructor(url: string) {
      super(url);
      opened++;
    }
    override send(text: string): void {
      super.send(text.includes("auth_token") ? text : text.replace("CONNECT {", `CONNECT {"auth_token":"${this.#cookie}",`));
    }
  };
  const address = `${servers as string}/${Math.random()}`; // a site of its own
  return {
    server,
    opened: () => opened,
    tab(user) {
      const shared: WebSocketConstructor = sharedWebSocket({ WebSocket: Counted, patienceMillis: 60_000 });
      const client = createClient({ ...options, servers: address, ...(user === undefined ? {} : { token: user }), WebSocket: shared });
      t.after(() => client.close());
      return client;
    },
    logIn: (user) => void (cookie = user),
  };
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, 1));
}

test("the tabs of a user share a connection, and each has all that it wants", { timeout: 30_000 }, async (t) => {
  const { server, opened, tab } = begin(t);
  const seen: string[][] = [[], [], []];
  const clients = seen.map(() => tab("alice"));
  for (const [i, client] of clients.entries()) {
    await client.conversation("demo").subscribe(i === 2 ? ["tool"] : undefined, { onStatus: ({ text }) => seen[i]?.push(text) });
  }
  server.publish("demo", "tool", "é");
  server.publish("demo", "info", "two");
  await until(() => seen.flat().length === 5);
  assert.deepEqual(seen, [["é", "two"], ["é", "two"], ["é"]]);
  const history = [];
  for await (const { text } of (clients[1] as Client).conversation("demo").history()) history.push(text);
  assert.deepEqual([history, opened()], [["é", "two"], 1]);
  await assert.rejects((clients[0] as Client).conversation("nobodys").subscribe(), { kind: "not_theirs" });
  await (clients[1] as Client).close();
  server.publish("demo", "tool", "without the second");
  await until(() => seen.flat().length === 7);
  assert.equal(seen[1]?.length, 2);
});

test("a lost connection is lost for all, who come back and miss nothing", { timeout: 30_000 }, async (t) => {
  const { server, opened, tab } = begin(t);
  const seen: string[] = [];
  for (const client of [tab("alice"), tab("alice")]) await client.conversation("demo").subscribe({ onStatus: ({ text }) => seen.push(text) });
  server.cut();
  server.publish("demo", "info", "meanwhile");
  await until(() => seen.length === 2);
  assert.deepEqual([seen, opened()], [["meanwhile", "meanwhile"], 2]);
});

test("another user has another connection", { timeout: 30_000 }, async (t) => {
  const { server, opened, tab } = begin(t);
  const [alice, bob] = [tab("alice"), tab("bob")];
  await Promise.all([alice.connected, bob.connected]);
  server.removeMember("demo", "bob");
  await alice.conversation("demo").subscribe();
  await assert.rejects(bob.conversation("demo").subscribe(), { kind: "not_theirs" });
  server.block("alice");
  assert.equal((await alice.closed)?.kind, "user_blocked");
  assert.deepEqual([bob.state, opened()], ["connected", 2]);
});

test("who is logged in by a cookie sees their own, while a tab of the user before is still open", { timeout: 30_000 }, async (t) => {
  const { server, tab, logIn } = begin(t);
  server.createConversation("diary", ["alice"]);
  logIn("alice");
  await tab().connected;
  logIn("bob");
  const bob = tab();
  await assert.rejects(bob.conversation("diary").subscribe(), { kind: "not_theirs" });
  await bob.conversation("demo").subscribe();
});

test("a server that is away is told as without sharing", { timeout: 30_000 }, async (t) => {
  const { server, tab } = begin(t);
  server.stop();
  const client = tab("alice");
  await until(() => client.reason !== undefined);
  assert.deepEqual([client.state, client.reason?.kind], ["connecting", "connect_failed"]);
  server.start();
  await client.connected;
});

test("a hub that stands still is left for a connection of one's own", { timeout: 30_000 }, async (t) => {
  const { server } = begin(t);
  const options = server.optionsFor("alice");
  const address = `${options.servers as string}/frozen`;
  void navigator.locks.request(`statuswire 2 ${address}`, () => new Promise(() => {}));
  const client = createClient({ ...options, servers: address, WebSocket: sharedWebSocket({ ...options, patienceMillis: 10 } as object) });
  t.after(() => client.close());
  await client.connected;
});

test("a page that may have no locks has a connection of its own", { timeout: 30_000 }, async (t) => {
  const { server, opened, tab } = begin(t);
  t.mock.method(navigator.locks, "request", () => Promise.reject(new Error("a sandbox")));
  const client = tab("alice");
  await client.connected;
  server.cut();
  await until(() => opened() === 2);
  await client.connected;
});

test("a browser that cannot share has what it has", (t) => {
  Object.defineProperty(globalThis, "navigator", { value: {}, configurable: true });
  t.after(() => Reflect.deleteProperty(globalThis, "navigator"));
  const Socket = class {} as WebSocketConstructor;
  assert.equal(sharedWebSocket({ WebSocket: Socket }), Socket);
});
