// `@statuswire/client/http` behind a proxy that lets no WebSocket through.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import WebSocket from "ws";
import { createClient } from "../../../client/dist/mod.js";
import { httpFallback } from "../../../client/dist/http.js";
import { applyAccess } from "../directory.mjs";
import { MAY_HANG, sleep, until } from "../until.mjs";
import { startProxy } from "./http-proxy.mjs";
import { Proxy } from "./proxy.mjs";
import { Events, Server } from "./statuswire.mjs";

describe("where no WebSocket passes", () => {
  let server;
  let publish;
  let alice;
  before(async () => {
    server = await Server.start(undefined, "limits { subscription_changes: 10000 }\n");
    publish = await server.publisher();
    alice = await server.newUser("alice");
  });
  after(() => server.close());

  async function open(t, token, { patienceMillis = 60_000, servers, ...kind } = {}) {
    const proxy = await startProxy(t, server.port, kind);
    const events = new Events();
    const client = createClient({
      servers: servers ?? proxy.ws,
      token,
      WebSocket: httpFallback({ WebSocket, patienceMillis }),
      reconnect: { firstMillis: 100, lastMillis: 500 },
      onEvent: events.add,
    });
    t.after(() => client.close());
    return { client, proxy, events };
  }

  test("statuses come over HTTP, once and in order, also after the network has failed", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    const { client, proxy, events } = await open(t, alice.token);
    await publish(c, "engine", "before");
    const texts = [];
    const subscription = await client.conversation(c).subscribe({ snapshot: true, onStatus: ({ text }) => texts.push(text) });
    const has = (...all) => until(() => texts.length >= all.length, () => `${all}; there is ${texts}`).then(() => assert.deepEqual(texts, all));
    await publish(c, "tool", "é", { metadata: { step: 1 }, id: "one" });
    await has("before", "é");
    await subscription.setCategories(["info"]);
    await publish(c, "tool", "left out for a while");
    await publish(c, "info", "of the filter");
    await has("before", "é", "of the filter");
    proxy.cut();
    await publish(c, "info", "meanwhile");
    await has("before", "é", "of the filter", "meanwhile");
    await subscription.setCategories();
    await has("before", "é", "of the filter", "meanwhile", "left out for a while");
    await publish(c, "engine", "live again");
    await has("before", "é", "of the filter", "meanwhile", "left out for a while", "live again");
    assert.equal(proxy.upgrades, 1);
    assert.ok(events.count("connected") >= 2);
  });

  test("they come too where a proxy holds an answer back until it has ended", MAY_HANG, async (t) => {
    const c = await server.newConversation("carol");
    const { client } = await open(t, server.tokensOf("carol"), { holdsBack: true, patienceMillis: 500 });
    const texts = [];
    const has = (...all) => until(() => texts.length >= all.length, () => `${all}; there is ${texts}`).then(() => assert.deepEqual(texts, all));
    await publish(c, "engine", "before");
    const subscription = await client.conversation(c).subscribe(["engine", "tool"], { snapshot: true, onStatus: ({ text }) => texts.push(text) });
    for (const text of ["one", "two"]) await publish(c, "tool", text);
    await has("before", "one", "two");
    await subscription.setCategories(["info"]);
    await publish(c, "tool", "left out for a while");
    await publish(c, "info", "of the filter");
    await has("before", "one", "two", "of the filter");
    await subscription.setCategories();
    await has("before", "one", "two", "of the filter", "left out for a while");
    await server.conversations.delete(c);
    await applyAccess(client);
    assert.equal((await subscription.closed)?.name, "AccessError");
  });

  for (const holdsBack of [false, true]) {
    test(`restarts of the server are no reset, ${holdsBack ? "with polls" : "with a stream"}`, MAY_HANG, async (t) => {
      const own = await Server.start(t);
      const { user, token } = await own.newUser();
      const c = await own.newConversation(user);
      const proxy = await startProxy(t, own.port, { holdsBack });
      const { client } = await open(t, token, { servers: proxy.ws, patienceMillis: holdsBack ? 500 : 60_000 });
      const story = [];
      await client.conversation(c).subscribe({ onStatus: ({ text }) => void story.push(text), onTruncated: ({ reason }) => void story.push(reason) });
      const texts = ["one", "two", "three"];
      for (const text of texts) {
        if (story.length > 0) {
          await own.kill("SIGTERM");
          await own.launch();
        }
        await own.run("publish", c, "engine", text);
        await until(() => story.includes(text), () => `${text}; there is ${story}`);
      }
      assert.deepEqual(story, texts);
    });
  }

  test("the latest feed is polled where responses are buffered", MAY_HANG, async (t) => {
    const [kept, deleted] = await server.newConversations("dan", 2);
    const { client } = await open(t, server.tokensOf("dan"), { holdsBack: true, patienceMillis: 500 });
    const feed = await client.latest();
    assert.equal(feed.conversations.size, 2);
    await publish(kept, "engine", "polled");
    await server.conversations.delete(deleted);
    await applyAccess(client);
    await until(() => feed.conversations.size === 1 && feed.conversations.get(kept)?.text === "polled", "the next poll");
  });

  test("they come too where a WebSocket opens, and nothing comes by it", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    const { client, proxy } = await open(t, alice.token, { isMute: true, patienceMillis: 500 });
    await publish(c, "engine", "by another way");
    const subscription = await client.conversation(c).subscribe({ snapshot: true });
    for await (const { text } of subscription) {
      assert.equal(text, "by another way");
      break;
    }
    assert.equal(proxy.upgrades, 1);
  });

  test("a network that fell silent while the machine slept is noticed when it wakes up", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    const company = await startProxy(t, server.port);
    const network = await Proxy.start(t, new URL(company.ws).port);
    const { client } = await open(t, alice.token, { servers: network.ws });
    const texts = [];
    await client.conversation(c).subscribe({ onStatus: ({ text }) => texts.push(text) });
    network.silence();
    await publish(c, "info", "while it slept");
    const { now } = Date;
    t.mock.method(Date, "now", () => now() + 300_000);
    assert.equal(await client.probe(), false);
    await until(() => texts.length > 0, "what came meanwhile");
    assert.deepEqual(texts, ["while it slept"]);
  });

  test("a login that ends is renewed, and nothing is missing", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    let asked = 0;
    const { client } = await open(t, () => server.sign(alice.user, ++asked < 4 ? 4 : 600));
    const texts = [];
    await client.conversation(c).subscribe({ onStatus: ({ text }) => texts.push(text) });
    const published = [];
    while (asked < 4) {
      published.push(`${published.length}`);
      await publish(c, "info", published.at(-1));
      await sleep(100);
    }
    await until(() => texts.length >= published.length, () => `${published}; there is ${texts}`);
    assert.deepEqual(texts, published);
  });

  for (const [name, offMillis] of [["ahead", 3_600_000], ["behind", -3_600_000]]) {
    test(`a clock that is an hour ${name} takes the token's remaining time from the server`, MAY_HANG, async (t) => {
      const token = await server.sign(alice.user, 600);
      const { now } = Date;
      t.mock.method(Date, "now", () => now() + offMillis);
      const proxy = await startProxy(t, server.port);
      const socket = new (httpFallback({ WebSocket }))(proxy.ws);
      t.after(() => socket.close());
      let received = "";
      socket.onmessage = ({ data }) => (received += Buffer.from(data));
      await until(() => received.startsWith("INFO"), "the greeting");
      socket.send(`CONNECT ${JSON.stringify({ auth_token: token })}\r\nSUB _INBOX.a 1\r\nPUB gateway.token _INBOX.a ${token.length}\r\n${token}\r\n`);
      await until(() => received.includes("expires"), () => `the reply; there is ${received}`);
      const seconds = Number(/"expires_in":(-?\d+)/.exec(received)?.[1]);
      assert.ok(seconds > 500 && seconds <= 600, received);
    });
  }

  test("a login that ends before the first status loses nothing", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    let isPublished = false;
    const { client } = await open(t, () => server.sign(alice.user, isPublished ? 600 : 4));
    const texts = [];
    await client.conversation(c).subscribe({ onStatus: ({ text }) => texts.push(text) });
    const { fetch } = globalThis;
    t.mock.method(globalThis, "fetch", async (url, init) => {
      if (url.includes(`${c}/events`) && !isPublished) {
        isPublished = true;
        await publish(c, "info", "between two streams");
      }
      return fetch(url, init);
    });
    await until(() => texts.length > 0, "the status");
    assert.deepEqual(texts, ["between two streams"]);
  });

  test("histories and who is present are there too", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    for (let i = 1; i <= 5; i++) await publish(c, i % 2 ? "engine" : "tool", `${i}`, { priority: i > 2 ? "high" : "low" });
    const { client } = await open(t, alice.token);
    const conversation = client.conversation(c);
    const texts = [];
    for await (const { text } of conversation.history({ minPriority: "high", categories: ["engine"] })) texts.push(text);
    assert.deepEqual(texts, ["3", "5"]);
    const last = [];
    for await (const { text } of conversation.history({ last: 2, maxAgeMillis: 600_000 })) last.push(text);
    for await (const { text } of conversation.history({ last: 2, after: { after: 0, seen: { engine: (await conversation.join()).snapshot.upTo } } })) last.push(text);
    assert.deepEqual(last, ["4", "5", "2", "4"]);
    await conversation.subscribe();
    const presence = await conversation.presence();
    assert.deepEqual(presence.members.map(({ user }) => user), [alice.user]);
    assert.deepEqual((await conversation.join()).snapshot.statuses.map(({ text }) => text), ["4", "5"]);
  });

  test("a proxy's error page does not end a subscription that is catching up", MAY_HANG, async (t) => {
    const c = await server.newConversation(alice.user);
    await publish(c, "info", "missed");
    const { client } = await open(t, alice.token);
    const failures = [502, 429];
    const { fetch } = globalThis;
    t.mock.method(globalThis, "fetch", async (url, init) => {
      const status = url.includes("/history") && failures.shift();
      return status ? new Response("<h1>Error</h1>", { status }) : fetch(url, init);
    });
    const texts = [];
    await client.conversation(c).subscribe({ from: { after: 0, seen: {} }, onStatus: ({ text }) => texts.push(text) });
    assert.deepEqual([texts, failures], [["missed"], []]);
  });

  test("what is refused is refused in the same words", MAY_HANG, async (t) => {
    const { client } = await open(t, server.tokensOf(alice.user));
    await assert.rejects(client.conversation("nobodys").subscribe(), { name: "AccessError", kind: "not_theirs" });
    await assert.rejects(client.conversation("nobodys").history().next(), { name: "AccessError", kind: "not_theirs" });
    const c = await server.newConversation("bob", "--member", alice.user);
    await applyAccess(client);
    const subscription = await client.conversation(c).subscribe();
    await server.conversations.removeMember(c, alice.user);
    await applyAccess(client);
    assert.equal((await subscription.closed)?.name, "AccessError");
    const expired = await open(t, await server.sign(alice.user, -60));
    void expired.client.conversation(c).subscribe().catch(() => {});
    assert.equal((await expired.client.closed).kind, "token_expired");
  });
});
