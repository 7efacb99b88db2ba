import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { AuthenticationError } from "../../../client/dist/mod.js";
import { collect, Events, Server } from "./statuswire.mjs";
import { accessInToken } from "../directory.mjs";
import { MAY_HANG, until } from "../until.mjs";

// A renewal comes at a random time between two thirds and five sixths of a token's life. With
// tokens of a few seconds, only the early end of that range leaves a slow machine enough time.
const { random } = Math;
Math.random = () => random() / 20;

let server;
let publish;
before(async () => {
  server = await Server.start();
  publish = await server.publisher();
});
after(() => server.close());

describe("tokens that end", { concurrency: true }, () => {
  test("a fresh one is handed in before the end, again and again, and the connection stays", MAY_HANG, async (t) => {
    const { user } = await server.newUser();
    const c = await server.newConversation(user);
    const events = new Events();
    let asked = 0;
    const client = await server.connect(t, {
      onEvent: events.add,
      token: () => {
        asked++;
        return server.sign(user, 9);
      },
    });
    const { statuses } = collect(await client.conversation(c).subscribe());
    const renewed = await events.atLeast(3, "token");
    assert.ok(renewed[2].expires > renewed[0].expires, JSON.stringify(renewed));
    await publish(c, "engine", "long after the first token's end");
    await until(() => statuses.length === 1, "a status");
    assert.ok(asked >= 4, `${asked}`);
    assert.deepEqual(events.list.filter(({ type }) => type !== "token").map(({ type }) => type), ["connected"]);
  });

  test("one that is refused changes nothing until the end; then the client comes back with a good one", MAY_HANG, async (t) => {
    const alice = await server.newUser("alice");
    const c = await server.newConversation(alice.user);
    const events = new Events();
    const next = [() => server.sign(alice.user, 12), () => server.sign(alice.user, -600)];
    const client = await server.connect(t, { onEvent: events.add, token: () => (next.shift() ?? (() => server.sign(alice.user, 60)))() });
    const { statuses } = collect(await client.conversation(c).subscribe());
    const [{ error }] = await events.atLeast(1, "token failed");
    assert.ok(error instanceof AuthenticationError, String(error));
    assert.equal(error.kind, "token_expired");
    await publish(c, "engine", "meanwhile");
    await until(() => statuses.length === 1, "a status");
    // The third one is good: handed in, if there is still time for it, or with the next login.
    await until(() => events.count("token") + events.count("connected") >= 2, () => `the third token; there are ${JSON.stringify(events.list)}`);
    await publish(c, "engine", "afterwards");
    await until(() => statuses.length === 2, "another status");
  });

  test("a fixed one that ends closes the client with the reason", MAY_HANG, async (t) => {
    const { user } = await server.newUser();
    const c = await server.newConversation(user);
    const events = new Events();
    const client = await server.connect(t, { onEvent: events.add, token: await server.sign(user, 15) });
    const { end } = collect(await client.conversation(c).subscribe());
    const reason = await client.closed;
    assert.equal(reason.kind, "token_expired");
    assert.equal(await end, reason);
    assert.equal((await events.atLeast(1, "disconnected"))[0].error.kind, "grant_expired");
    assert.deepEqual((await events.atLeast(1, "closed"))[0].error, reason);
  });

  test("one that holds is used again after a restart, and a fresh one is asked for when it is refused", MAY_HANG, async (t) => {
    const own = await Server.start(t);
    const { user } = await own.newUser();
    const tokens = [];
    const events = new Events();
    await own.connect(t, {
      onEvent: events.add,
      token: async () => {
        tokens.push(await own.sign(user, 600));
        return tokens.at(-1);
      },
    });
    await own.kill("SIGTERM");
    await events.atLeast(3, "reconnecting"); // in vain
    await own.launch();
    await events.atLeast(2, "connected");
    assert.equal(tokens.length, 1);
    const { jti } = JSON.parse(Buffer.from(tokens[0].split(".")[1], "base64url"));
    await own.run("token", "revoke", "--jti", jti);
    await events.atLeast(3, "connected");
    assert.equal(tokens.length, 2);
  });
});

describe("tokens that end, by a wrong clock", () => {
  for (const [clock, wrongSeconds] of [["fast", 3_600], ["slow", -3_600]]) {
    test(`an hour ${clock}: they are renewed in time, and not without end`, MAY_HANG, async (t) => {
      const { user } = await server.newUser();
      const events = new Events();
      const right = Date.now;
      t.after(() => (Date.now = right));
      Date.now = () => right() + wrongSeconds * 1_000;
      const issuedAt = () => (accessInToken ? Math.floor(right() / 1_000) : undefined);
      const began = performance.now();
      await server.connect(t, { onEvent: events.add, token: () => server.sign(user, 10 - wrongSeconds, { iat: issuedAt() }) });
      await events.atLeast(2, "token");
      assert.ok(performance.now() - began > 4_000, "two were handed in at once");
      assert.deepEqual(events.list.map(({ type }) => type), ["connected", "token", "token"]);
    });
  }
});
