// `@statuswire/client/testing` beside the real server: the same session, line by line
// and through the client, with both.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import WebSocket from "ws";
import { createClient } from "../../../client/dist/mod.js";
import { Parser } from "../../../client/dist/nats/parser.js";
import { createTestServer } from "../../../client/dist/testing.js";
import { accessInToken, applyAccess } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";
import { Proxy } from "./proxy.mjs";
import { Server } from "./statuswire.mjs";

/** The real server with the conversation `demo`, of which alice is. */
async function real(t) {
  const server = await Server.start(t);
  const network = await Proxy.start(t, server.port);
  await server.conversations.create("demo", "owner", "--member", "alice");
  const publish = await server.publisher();
  return {
    options: { servers: network.ws, token: server.tokensOf("alice"), WebSocket, reconnect: { firstMillis: 10, lastMillis: 100 } },
    publish,
    async whileCut(act) {
      network.refuse(true);
      network.cut();
      await act();
      network.refuse(false);
    },
    async removeMember(client) {
      await server.conversations.removeMember("demo", "alice");
      await applyAccess(client);
    },
  };
}

/** The one in memory, the same way. */
async function inMemory() {
  const server = createTestServer();
  server.createConversation("demo", ["owner", "alice"]);
  return {
    options: server.optionsFor("alice"),
    publish: async (...status) => server.publish(...status),
    whileCut: (act) => (server.cut(), act()),
    removeMember: async () => server.removeMember("demo", "alice"),
  };
}

/** What differs from one run to the next. */
const varying = /^(version|epoch|since|timestamp|expires|expires_in|operations|subscription_changes|grant_changes|Status-Epoch|Nats-Time-Stamp)$/;
const settled = (text) => JSON.parse(text, (name, value) => (varying.test(name) ? typeof value : value));

/** Speaks the protocol itself: sends lines, waits until they took effect and so many messages have come. */
class Talk {
  #parser = new Parser();
  #events = [];
  #socket;

  static async open({ servers, WebSocket: Socket }) {
    const talk = new Talk();
    const socket = (talk.#socket = new Socket(servers));
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }) => talk.#events.push(...talk.#parser.push(new Uint8Array(data)));
    socket.onclose = ({ code, reason }) => talk.#events.push({ type: "closed", code, reason });
    await until(() => talk.#events.length > 0, "the greeting");
    return talk;
  }

  async say(lines, messages = 0) {
    this.#socket.send([...lines, "PING", ""].join("\r\n"));
    const count = (type) => this.#events.filter((event) => event.type === type && !isPresence(event)).length;
    await until(() => count("closed") > 0 || (count("pong") > 0 && count("message") >= messages), () => `${messages} answers to ${lines}; there is ${JSON.stringify(this.#events)}`);
    return this.#events.splice(0).filter((event) => !isPresence(event)).map(heard).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  }

  close() {
    this.#socket.close();
  }
}

/** Who subscribes may have missed that they have come themselves: the lists are compared through the client. */
const isPresence = ({ message }) => message?.subject === "presence.demo";

function heard(event) {
  // The server in memory stores members, so its greeting never says that tokens give access.
  if (event.type === "info" && accessInToken) {
    const { tokenAccess: _isSet, accessClaim: _name, ...common } = event;
    return common;
  }
  if (event.type !== "message") return event;
  const { subject, headers } = event.message;
  const text = event.message.string();
  const names = headers?.keys().map((name) => [name, varying.test(name) ? "" : headers.get(name)]);
  return { sid: event.sid, subject, code: headers?.code, names, payload: text && settled(text) };
}

test("the test that the README shows passes", async () => {
  const folder = fileURLToPath(new URL("../../../client", import.meta.url)); // where the package's own name leads to itself
  const [, snippet] = /```js\n(import [^`]*createTestServer[^`]*)```/.exec(await readFile(`${folder}/README.md`, "utf8")) ?? [];
  const { NODE_TEST_CONTEXT, ...env } = process.env; // it would take its results for a part of this test's
  const { stdout } = await promisify(execFile)("node", ["--input-type=module", "-e", snippet], { cwd: folder, env, timeout: 60_000 });
  assert.match(stdout, /^(#|ℹ) pass 1$/m);
});

describe("the server in memory speaks as the real one", { concurrency: false }, () => {
  /** Runs it with both, and compares what they answer, step by step. */
  async function compare(t, session) {
    const [one, other] = [await session(await real(t)), await session(await inMemory())];
    assert.ok(one.length > 3);
    for (const [i, step] of one.entries()) assert.deepEqual(other[i], step, `step ${i}`);
    assert.equal(other.length, one.length);
  }

  const ask = (subject, reply, payload = "") => [`PUB ${subject} _INBOX.a.${reply} ${payload.length}`, payload];

  test("line by line", MAY_HANG, (t) =>
    compare(t, async ({ options, publish }) => {
      const told = [];
      await publish("demo", "engine", "before: é😀 it's");
      await publish("demo", "engine", "with everything", { metadata: { step: 1, of: [2] }, priority: "low", id: "one" });
      const talk = await Talk.open(options);
      const current = typeof options.token === "function" ? await options.token() : options.token;
      const login = (token) => `CONNECT ${JSON.stringify({ auth_token: token, headers: true, no_responders: true, verbose: false })}`;
      told.push(await talk.say([login(current), "SUB _INBOX.a.* 1"]));
      told.push(await talk.say(["SUB status.demo.* 2", "SUB presence.demo 3"]));
      told.push(await talk.say(["SUB status.nobodys.* 4", "SUB orders 5", "SUB status.demo 6", "SUB presence.nobodys 7"]));
      told.push(await talk.say(["SUB $KV.a 11", "SUB > 12", "SUB status.> 13", ...ask("$JS.API.INFO", 11), ...ask("orders", 12)]));
      await publish("demo", "engine", "live", { id: "two" });
      await publish("demo", "tool", "live");
      told.push(await talk.say([], 2));
      told.push(await talk.say(ask("edge.demo.join", 1), 1));
      told.push(await talk.say(ask("edge.demo.presence", 2), 1));
      told.push(await talk.say(ask("edge.demo.history", 3, '{"limit":2}'), 3));
      told.push(await talk.say(ask("edge.demo.history", 4, '{"after":1,"seen":{"engine":2},"min_priority":"normal"}'), 3));
      told.push(await talk.say(ask("edge.demo.history", 5, '{"after":99}'), 1));
      told.push(await talk.say(ask("edge.demo.history", 6, '{"epoch":"another"}'), 1));
      told.push(await talk.say([...ask("edge.nobodys.join", 7), ...ask("status.demo.engine", 8, "{}")]));
      told.push(await talk.say(["UNSUB 3", "SUB status.demo.tool 8", ...ask("gateway.subscriptions", 9)], 1));
      told.push(await talk.say(["UNSUB 2", "UNSUB 8", ...ask("gateway.token", 10, current)], 1));
      told.push(await talk.say(['SUB status.demo.* 9 AFTER {"epoch":"another"}', 'SUB status.nobodys.* 10 AFTER {"epoch":"another"}']));
      talk.close();
      const refused = await Talk.open(options);
      told.push(await refused.say([login("")]));
      return told;
    }));

  test("through the client, with a network that fails and access that ends", MAY_HANG, (t) =>
    compare(t, async ({ options, publish, whileCut, removeMember }) => {
      const told = [];
      const tell = (status) => told.push(settled(JSON.stringify(status)));
      const failure = ({ name, kind, message, retryable }) => [name, kind, message, retryable];
      const client = createClient(options);
      const conversation = client.conversation("demo");
      await publish("demo", "engine", "before");
      const subscription = await conversation.subscribe({ snapshot: true, onStatus: tell, onEnd: (error) => told.push(failure(error)) });
      await publish("demo", "tool", "live", { metadata: { step: 1 } });
      await until(() => told.length === 2, () => `two statuses; there is ${JSON.stringify(told)}`);
      await whileCut(() => publish("demo", "info", "meanwhile", { priority: "urgent" }));
      await until(() => told.length === 3, "what came meanwhile");
      await subscription.setCategories(["engine"]);
      await publish("demo", "info", "filtered out");
      await publish("demo", "engine", "after the filter");
      await until(() => told.length === 4, "the last one");
      const presence = await conversation.presence();
      const another = createClient(options);
      await another.conversation("demo").subscribe();
      await until(() => presence.members[0]?.connections >= 2, "the other connection"); // one that was cut may count a while longer
      told.push(presence.members.map(({ user }) => user));
      await another.close();
      for await (const status of conversation.history({ after: 2 })) tell(status);
      for await (const status of conversation.history({ last: 2, maxAgeMillis: 600_000 })) tell(status);
      const wrong = [() => client.conversation("nobodys").subscribe(), () => conversation.subscribe(["enginee"]), () => conversation.history({ after: 99 }).next()];
      for (const act of wrong) told.push(await act().then(() => "no error", failure));
      const count = told.length;
      await removeMember(client);
      await until(() => told.length > count, "the end of the access");
      await client.close();
      return told;
    }));
});
