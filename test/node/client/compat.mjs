// Run by test/compat: the client in STATUSWIRE_CLIENT against the server in STATUSWIRE_BIN,
// which are of different releases.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { WebSocket } from "ws";
import { Proxy } from "./proxy.mjs";
import { collect, Events, Server } from "./statuswire.mjs";
import { until } from "../until.mjs";

const statuswire = await import(pathToFileURL(process.env.STATUSWIRE_CLIENT));
const texts = (statuses) => statuses.map(({ text }) => text);
const refusal = (name, kind, more = {}) => ({ name, kind, ...more });

describe("a client and a server of different releases", { timeout: 180_000 }, () => {
  let server;
  let publish;
  before(async () => {
    server = await Server.start(undefined, "limits { connections_per_user: 2, categories: 3 }\n");
    publish = await server.publisher(30_000);
  });
  after(() => server.close());

  async function connect(t, options) {
    const client = await statuswire.connect({ servers: server.ws, WebSocket, timeoutMillis: 60_000, reconnect: { firstMillis: 50, lastMillis: 200 }, ...options });
    t.after(() => client.close());
    return client;
  }

  /** A new user with a new conversation, connected. */
  async function owner(t, options) {
    const { user, token } = await server.newUser();
    const id = await server.newConversation(user);
    const client = await connect(t, { token, ...options });
    return { user, token, id, client, conversation: client.conversation(id) };
  }

  test("subscribe, with a snapshot", async (t) => {
    const { id, conversation } = await owner(t);
    await publish(id, "engine", "before");
    const { statuses } = collect(await conversation.subscribe(["engine", "tool"], { snapshot: true }));
    await publish(id, "info", "another category");
    const sequence = await publish(id, "tool", "after", { priority: "high", id: "s1", metadata: { step: 2 } });
    await until(() => statuses.length === 2, "two statuses");
    assert.deepEqual(texts(statuses), ["before", "after"]);
    assert.equal(statuses[0].snapshot, true);
    const live = statuses[1];
    assert.deepEqual([live.conversation, live.category, live.priority, live.id, live.metadata, live.sequence], [id, "tool", "high", "s1", { step: 2 }, sequence]);
    assert.ok(live.timestamp instanceof Date);
  });

  test("history", async (t) => {
    const { id, conversation } = await owner(t);
    const first = await publish(id, "engine", "one");
    await publish(id, "tool", "two");
    await publish(id, "engine", "three", { priority: "urgent" });
    for (const [options, expected] of [
      [undefined, ["one", "two", "three"]],
      [{ categories: ["tool"] }, ["two"]],
      [{ after: first }, ["two", "three"]],
      [{ minPriority: "high" }, ["three"]],
      [{ since: new Date(0), limit: 1 }, ["one"]],
    ]) {
      const { statuses, end } = collect(conversation.history(options));
      assert.ifError(await end);
      assert.deepEqual(texts(statuses), expected, JSON.stringify(options));
    }
  });

  test("resume after a lost connection, and from a saved place", async (t) => {
    const proxy = await Proxy.start(t, server.port);
    const events = new Events();
    const { id, conversation } = await owner(t, { servers: proxy.ws, onEvent: events.add });
    const subscription = await conversation.subscribe(["engine"]);
    const { statuses } = collect(subscription);
    await publish(id, "engine", "one");
    await until(() => statuses.length === 1, "the first status");
    const from = JSON.parse(JSON.stringify(subscription.place));
    proxy.refuse(true);
    proxy.cut();
    await events.atLeast(1, "disconnected");
    await publish(id, "engine", "two");
    proxy.refuse(false);
    await events.atLeast(2, "connected");
    await publish(id, "engine", "three");
    await until(() => texts(statuses).includes("three"), "the last status");
    assert.deepEqual(texts(statuses), ["one", "two", "three"]);

    const again = collect(await conversation.subscribe(["engine"], { from }));
    await until(() => texts(again.statuses).includes("three"), "the statuses after the place");
    assert.deepEqual(texts(again.statuses), ["two", "three"]);
  });

  test("presence and join", async (t) => {
    const { user, id, conversation } = await owner(t);
    await conversation.subscribe(["engine"]);
    const presence = await conversation.presence();
    const guest = await server.newUser("guest");
    await server.run("conversation", "add", id, "--member", guest.user);
    await (await connect(t, guest)).conversation(id).subscribe(["engine"]);
    await until(() => presence.members.length === 2, "two members");
    assert.deepEqual(presence.members.map((member) => member.user).toSorted(), [guest.user, user]);
    assert.ok((await conversation.join()).categories.includes("engine"));
  });

  test("refused logins", async (t) => {
    const token = await server.sign("alice", 60);
    for (const [bad, kind] of [
      ["nonsense", "token_malformed"],
      [`${token.slice(0, token.lastIndexOf("."))}.${"A".repeat(43)}`, "token_signature"],
      [await server.sign("alice", -60), "token_expired"],
      [await server.sign("", 60), "token_no_user"],
      [await server.sign("a\nb", 60), "token_bad_user"],
    ]) {
      await assert.rejects(connect(t, { token: bad }), refusal("AuthenticationError", kind));
    }
  });

  test("refused requests, and limits", async (t) => {
    const { user, token, client, conversation } = await owner(t);
    const foreign = client.conversation(await server.newConversation("somebody"));
    for (const request of [() => foreign.subscribe(), () => foreign.presence(), () => foreign.join(), () => foreign.history().next()]) {
      await assert.rejects(request, refusal("AccessError", "not_theirs", { retryable: false }));
    }
    await assert.rejects(conversation.history({ after: 1_000_000 }).next(), refusal("RequestError", "ahead_of_stream"));

    await conversation.subscribe(["engine", "tool"]);
    const second = client.conversation(await server.newConversation(user));
    await assert.rejects(second.subscribe(["engine", "tool"]), refusal("LimitError", "limited", { limit: "categories" }));
    await connect(t, { token });
    await assert.rejects(connect(t, { token, waitOnFirstConnect: false }), refusal("LimitError", "limited", { limit: "connections_per_user" }));
  });

  test("lost access, and a kick", async (t) => {
    const events = new Events();
    const { user, client } = await owner(t, { onEvent: events.add });
    const shared = await server.newConversation("somebody", "--member", user);
    const { end } = collect(await client.conversation(shared).subscribe(["engine"]));
    await server.run("conversation", "remove", shared, "--member", user);
    assert.equal((await end).kind, "access_ended");

    await server.run("session", "kick", "--user", user);
    const [{ error }] = await events.atLeast(1, "disconnected");
    assert.equal(error.kind, "ended_by_operator");
    await events.atLeast(2, "connected");
  });

  test("a shutdown", async (t) => {
    const events = new Events();
    await owner(t, { onEvent: events.add });
    await server.kill("SIGTERM");
    const [{ error }] = await events.atLeast(1, "disconnected");
    assert.deepEqual([error.kind, error.retryable], ["server_stopping", true]);
  });
});
