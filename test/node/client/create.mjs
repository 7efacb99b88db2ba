import assert from "node:assert/strict";
import { connect as connectService } from "@nats-io/transport-node";
import { wsconnect } from "@nats-io/nats-core";
import { after, before, describe, test } from "node:test";
import WebSocket from "ws";
import { connect, createClient, LimitError } from "../../../client/dist/mod.js";
import { Proxy as Network } from "./proxy.mjs";
import { collect, Events, Server } from "./statuswire.mjs";
import { MAY_HANG, until } from "../until.mjs";

describe("a client that connects by itself", () => {
  let server;
  let publish;
  let alice;
  before(async () => {
    server = await Server.start(undefined, "limits { subscription_changes: 10000 }\n");
    publish = await server.publisher();
    alice = await server.newUser("alice");
  });
  after(() => server.close());

  /** Made at once; it ends with the test. */
  function create(t, options) {
    const client = createClient({ servers: server.ws, WebSocket, reconnect: { firstMillis: 100, lastMillis: 500 }, ...options });
    t.after(() => client.close());
    return client;
  }

  test("what is subscribed to before there is a connection begins with it", async (t) => {
    const c = await server.newConversation(alice.user);
    const client = create(t, { token: alice.token });
    assert.deepEqual([client.state, client.reason], ["connecting", undefined]);
    const { statuses } = collect(await client.conversation(c).subscribe());
    await client.connected;
    assert.equal(client.state, "connected");
    await publish(c, "engine", "live");
    await until(() => statuses.length === 1, "a status");
  });

  test("it says why there is no connection, and waits for the next one", async (t) => {
    const network = await Network.start(t, server.port);
    const events = new Events();
    network.refuse(true);
    const client = create(t, { servers: network.ws, token: alice.token, onEvent: events.add });
    await events.atLeast(1, "reconnecting");
    assert.deepEqual([client.state, client.reason.kind], ["connecting", "connect_failed"]);
    assert.equal(client.reason.message, `cannot connect to ${network.ws}/: the server is unreachable`);
    network.refuse(false);
    await client.connected;
    assert.equal(client.reason, undefined);
    const lost = new Promise((resolve) => client.on(({ type }) => type === "disconnected" && resolve()));
    network.cut();
    await lost; // not by polling: it may be back within a millisecond
    assert.deepEqual([client.state, client.reason.kind], ["reconnecting", "connection_lost"]);
    await client.connected;
    assert.equal(client.state, "connected");
    await client.close();
    assert.equal(client.state, "closed");
    await assert.rejects(client.connected, { kind: "closed" });
  });

  test("who does not wait for the first connection waits for the next one", async (t) => {
    const network = await Network.start(t, server.port);
    const events = new Events();
    const client = create(t, { servers: network.ws, token: alice.token, waitOnFirstConnect: false, onEvent: events.add });
    await client.connected;
    network.cut();
    await events.atLeast(2, "connected");
  });

  test("a browser that has no network says so: offline, until there is one", async (t) => {
    const network = await Network.start(t, server.port);
    const events = new Events();
    const window = new EventTarget();
    const globals = { navigator: { onLine: true }, addEventListener: window.addEventListener.bind(window), removeEventListener: window.removeEventListener.bind(window) };
    for (const [name, value] of Object.entries(globals)) Object.defineProperty(globalThis, name, { value, configurable: true });
    t.after(() => Object.keys(globals).forEach((name) => Reflect.deleteProperty(globalThis, name)));
    const never = 1e9; // neither a ping nor a retry helps
    const client = create(t, { servers: network.ws, token: alice.token, onEvent: events.add, pingIntervalMillis: never, reconnect: { firstMillis: never, lastMillis: never } });
    await client.connected;
    network.silence();
    network.refuse(true);
    globals.navigator.onLine = false;
    window.dispatchEvent(new Event("offline"));
    await events.atLeast(1, "disconnected");
    assert.deepEqual([client.state, client.reason.message], ["offline", "this device has no network"]);
    await events.atLeast(1, "reconnecting");
    network.refuse(false);
    globals.navigator.onLine = true;
    window.dispatchEvent(new Event("online"));
    await events.atLeast(2, "connected");
  });

  test("an address with too many connections is told the limit and the seconds, and waits them", MAY_HANG, async (t) => {
    const small = await Server.start(t, "limits { connections_per_address: 4 }\n");
    const { token } = await small.newUser();
    const others = [];
    const events = new Events();
    await until(async () => {
      const client = create(t, { servers: small.ws, token, onEvent: events.add });
      others.push(client);
      await Promise.race([client.connected, events.atLeast(1, "reconnecting")]);
      return events.count("reconnecting") > 0;
    }, "a connection too many");
    const [{ error, delayMillis }] = events.list.filter(({ type }) => type === "reconnecting");
    assert.ok(error instanceof LimitError, String(error));
    assert.deepEqual([error.limit, error.retryAfterMillis], ["connections_per_address", 5_000]);
    assert.ok(delayMillis >= 5_000, `${delayMillis}`);
    await others[0].close();
    await others.at(-1).connected;
  });

  test("an application that has nobody logged in ends it at once, and says so", async (t) => {
    const client = create(t, { token: () => null });
    await assert.rejects(client.connected, { name: "AuthenticationError", kind: "logged_out" });
    assert.deepEqual([client.state, client.reason.kind, (await client.closed).kind], ["refused", "logged_out", "logged_out"]);
    await assert.rejects(client.conversation("c1").subscribe(), { kind: "logged_out" });
    await assert.rejects(connect({ servers: server.ws, WebSocket, token: async () => null }), { kind: "logged_out" });
    const tokens = [await server.sign(alice.user, 6)];
    const leaving = create(t, { token: () => tokens.shift() ?? null });
    await leaving.connected;
    assert.equal((await leaving.closed).kind, "logged_out"); // when the token was to be renewed
  });

  test("what is ended before it has begun is no uncaught error when nobody waits", async (t) => {
    const uncaught = [];
    const note = (error) => uncaught.push(error);
    process.on("unhandledRejection", note);
    t.after(() => process.off("unhandledRejection", note));
    const network = await Network.start(t, server.port);
    network.refuse(true);
    const client = create(t, { servers: network.ws, token: alice.token });
    const leaving = new AbortController();
    for (const begin of ["subscribe", "presence"]) void client.conversation("c1")[begin]({ signal: leaving.signal });
    void connect({ servers: network.ws, WebSocket, token: alice.token, signal: leaving.signal });
    void client.conversation("c1").subscribe();
    await new Promise(setImmediate);
    leaving.abort();
    await new Promise(setImmediate);
    await client.close();
    for (let i = 0; i < 5; i++) await new Promise(setImmediate);
    assert.deepEqual(uncaught, []);
  });

  test("it works behind a proxy that takes every object apart, as Vue's do", async (t) => {
    /** Each object that is read comes as a proxy of its own, and `this` is one. */
    const reactive = (target) =>
      new Proxy(target, {
        get(object, name, receiver) {
          const value = Reflect.get(object, name, receiver);
          return value !== null && typeof value === "object" && !(value instanceof Promise) ? reactive(value) : value;
        },
      });
    const c = await server.newConversation(alice.user);
    const client = reactive(create(t, { token: alice.token }));
    await client.connected;
    assert.equal(client.state, "connected");
    const conversation = reactive(client.conversation(c));
    const subscription = reactive(await conversation.subscribe(["engine"]));
    const presence = reactive(await conversation.presence());
    await publish(c, "engine", "live");
    for await (const { text } of subscription) {
      assert.equal(text, "live");
      break;
    }
    assert.deepEqual([subscription.state, subscription.categories.length, presence.members.length], ["ended", 1, 1]);
    presence.unsubscribe();
    await until(async () => (await client.subscriptions()).limits.categories.used === 0, "the subscriptions to end at the server");
    await client.close();
  });

  test("it works where signals say no reason and throw nothing, as in React Native", async (t) => {
    const { prototype } = AbortSignal;
    for (const name of ["reason", "throwIfAborted"]) {
      const descriptor = Object.getOwnPropertyDescriptor(prototype, name);
      Reflect.deleteProperty(prototype, name);
      t.after(() => Object.defineProperty(prototype, name, descriptor));
    }
    const c = await server.newConversation(alice.user);
    const client = create(t, { token: async () => alice.token });
    const [gone, leaving] = [new AbortController(), new AbortController()];
    gone.abort();
    await assert.rejects(client.conversation(c).subscribe({ signal: gone.signal }), { name: "ClosedError", kind: "closed" });
    await assert.rejects(client.conversation(c).history({ signal: gone.signal }).next(), { kind: "closed" });
    await assert.rejects(connect({ servers: server.ws, WebSocket, token: alice.token, signal: gone.signal }), { kind: "closed" });
    const subscription = await client.conversation(c).subscribe({ signal: leaving.signal });
    leaving.abort();
    assert.equal(await subscription.closed, undefined);
    await client.close();
    await assert.rejects(client.conversation(c).subscribe(), { kind: "closed" });
    await assert.rejects(client.subscriptions(), { kind: "closed" });
  });

  test("a category that the conversation does not have is refused, with those that it has", async (t) => {
    const c = await server.newConversation(alice.user);
    const client = create(t, { token: alice.token });
    await assert.rejects(client.conversation(c).subscribe(["engine", "enginee"]), { kind: "bad_category", message: /no category "enginee": it has engine, tool/ });
    await until(async () => (await client.subscriptions()).subscriptions.every(({ subject }) => !subject.startsWith("status.")), "the SUBs to end");
  });

  test("a service's connection in the same process comes back as before", MAY_HANG, async (t) => {
    const network = await Network.start(t, server.natsPort);
    const service = await connectService({ servers: network.ws.replace("ws:", "nats:"), ...(await server.serviceKey()), reconnectTimeWait: 50 });
    t.after(() => service.close());
    const client = create(t, { token: alice.token });
    await client.connected;
    const types = [];
    void (async () => {
      for await (const { type } of service.status()) types.push(type);
    })();
    network.cut();
    await until(() => types.includes("reconnect"), () => `the service to come back; there is ${types}`);
    await service.flush();
  });

  test("a connection of nats-core that is handed in is used, followed over its reconnects, and left open", MAY_HANG, async (t) => {
    const { WebSocket: own } = globalThis;
    globalThis.WebSocket = WebSocket;
    t.after(() => (globalThis.WebSocket = own));
    const network = await Network.start(t, server.port);
    const connection = await wsconnect({ servers: network.ws, token: alice.token, maxReconnectAttempts: -1, reconnectTimeWait: 50 });
    t.after(() => connection.close());
    const [c, strange] = [await server.newConversation(alice.user), await server.newConversation((await server.newUser("bob")).user)];
    const events = new Events();
    const client = createClient({ connection, onEvent: events.add });
    const { statuses } = collect(await client.conversation(c).subscribe(["engine"]));
    await publish(c, "engine", "1");
    await until(() => statuses.length === 1, "a status");
    await assert.rejects(client.conversation(strange).subscribe(), { kind: "not_theirs" });
    await assert.rejects(client.conversation(strange).join(), { kind: "not_theirs" });
    assert.equal((await client.conversation(c).presence()).members.length, 1);
    network.refuse(true);
    network.cut();
    await events.atLeast(1, "disconnected");
    for (const text of ["2", "3"]) await publish(c, "engine", text);
    network.refuse(false);
    await events.atLeast(2, "connected");
    await publish(c, "engine", "4");
    await until(() => statuses.length >= 4, () => `all; there is ${statuses.map(({ text }) => text)}`);
    assert.deepEqual(statuses.map(({ text }) => text), ["1", "2", "3", "4"]);
    assert.equal(await client.probe(), true);
    await client.close();
    assert.deepEqual([client.state, connection.isClosed()], ["closed", false]);
    await connection.flush();
  });
});
