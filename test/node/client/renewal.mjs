// An open page while its application shares a conversation, revokes tokens or changes its secret.
import assert from "node:assert/strict";
import { generateKeyPairSync, sign as signBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { runsOf } from "../../../client/dist/runs.js";
import { pagesOf } from "../../../client/dist/stores/pages.js";
import { Site } from "../../../client/dist/stores/site.js";
import { MAY_HANG, until } from "../until.mjs";
import { collect, Events, Server } from "./statuswire.mjs";
import { newTab, transports } from "./transports.mjs";

const secret = "a secret of the application, for this test only";
const directory = mkdtempSync(join(tmpdir(), "statuswire-secret-"));
const [secretFile, nextSecretFile] = [join(directory, "secret"), join(directory, "next")];

let server, builtIn, publish;
let users = 0;
before(async () => {
  for (const file of [secretFile, nextSecretFile]) writeFileSync(file, secret, { mode: 0o600 });
  const issuer = `{ issuer: app, algorithms: HS256, secret_files: ["${secretFile}", "${nextSecretFile}"] }`;
  const config = `token { issuers: [${issuer}] }\n`;
  [server, builtIn] = await Promise.all([
    Server.start(undefined, `${config}directory { kind: token, claim: rooms }\n`),
    Server.start(undefined, config),
  ]);
  publish = await server.publisher();
});
after(async () => {
  await Promise.all([server.close(), builtIn.close()]);
  rmSync(directory, { recursive: true });
});

/** A user's page. Its tokens have no `jti`, so that those of one second are identical, and no claim while it has no rooms. */
async function open(t, transport = transports["a WebSocket"], { to = server, user = `user${users++}`, rooms = [], ...options } = {}) {
  const { port, Socket } = await transport(t, to.port);
  const page = { user, rooms, secret, calls: [], events: new Events(), servers: `ws://127.0.0.1:${port}` };
  page.sign = () => {
    const iat = Math.floor(Date.now() / 1_000);
    const claims = { iss: "app", iat, exp: iat + 600, jti: undefined, rooms: page.rooms.length > 0 ? [...page.rooms] : undefined };
    return to.sign(user, 0, claims, page.secret);
  };
  page.token = page.sign;
  page.share = (name) => (page.rooms.push(`${user}-${name}`), page.client.conversation(`${user}-${name}`));
  const token = () => (page.calls.push(performance.now()), page.token());
  page.client = await to.connect(t, { servers: page.servers, WebSocket: Socket, token, onEvent: page.events.add, ...options });
  return page;
}

/** Subscribes, and returns a function that checks that a new status arrives. */
async function follow(conversation) {
  const { statuses } = collect(await conversation.subscribe());
  return async () => {
    const count = statuses.length;
    await publish(conversation.id, "info", "news");
    await until(() => statuses.length === count + 1, `a status of ${conversation.id}`);
  };
}

const revoke = ({ user }) => server.run("token", "revoke", "--user", user);

for (const [name, transport] of Object.entries(transports)) {
  describe(`over ${name}`, { concurrency: true }, () => {
    test("a newly shared conversation opens, and its operations share one token", MAY_HANG, async (t) => {
      const page = await open(t, transport);
      const shared = page.share("a");
      const [isLive] = await Promise.all([
        follow(shared), shared.join(), shared.presence(), shared.history().next(), runsOf(page.client, shared.id).list(),
      ]);
      await isLive();
      assert.equal(page.calls.length, 2);
      const isSecondLive = await follow(page.share("b"));
      await Promise.all([isLive(), isSecondLive()]);
      assert.deepEqual([page.calls.length, page.events.count("disconnected")], [3, 0]);
    });

    test("another user's conversation is refused after one new token, at a bounded rate", MAY_HANG, async (t) => {
      const page = await open(t, transport);
      const theirs = page.client.conversation("theirs");
      await assert.rejects(theirs.subscribe(), { kind: "not_theirs" });
      await assert.rejects(theirs.join(), { kind: "not_theirs" });
      assert.equal(page.calls.length, 3);
      assert.ok(page.calls[2] - page.calls[1] > 1_900, `${page.calls}`);
    });

    test("with a directory, a refusal asks for no token", MAY_HANG, async (t) => {
      const page = await open(t, transport, { to: builtIn });
      await assert.rejects(page.client.conversation("theirs").subscribe(), { kind: "not_theirs" });
      await assert.rejects(page.client.conversation("theirs").join(), { kind: "not_theirs" });
      assert.equal(page.calls.length, 1);
    });

    test("renewToken applies the new token to what is open, and rejects with the cause", MAY_HANG, async (t) => {
      const page = await open(t, transport);
      const [kept, removed] = [page.share("kept"), page.share("removed")];
      const [isLive, subscription, feed] = await Promise.all([follow(kept), removed.subscribe(), page.client.latest()]);
      page.rooms.pop();
      const added = page.share("added");
      await page.client.renewToken();
      assert.equal((await subscription.closed).name, "AccessError");
      await until(() => feed.conversations.has(added.id), "the feed to list the new conversation");
      page.token = () => server.sign(page.user, -60, { iss: "app" }, secret);
      await assert.rejects(page.client.renewToken(), { kind: "token_expired" });
      await isLive();
    });

    test("the page outlasts the revoked second", MAY_HANG, async (t) => {
      const page = await open(t, transport);
      const isLive = await follow(page.share("a"));
      // The application's clock lags, so that several new tokens count as revoked.
      const claims = { iss: "app", rooms: page.rooms, iat: Math.floor(Date.now() / 1_000) - 1 };
      const late = await Promise.all([1, 2, 3].map(() => server.sign(page.user, 600, claims, secret)));
      page.token = () => late.pop() ?? page.sign();
      await revoke(page);
      await until(() => late.length === 0 && page.client.state !== "reconnecting", "the next login");
      await isLive();
    });

    test("the same revoked token ends the page", MAY_HANG, async (t) => {
      const page = await open(t, transport);
      await follow(page.share("a"));
      const cached = await page.sign();
      page.token = () => cached;
      await revoke(page);
      assert.equal((await page.client.closed).kind, "token_revoked");
      assert.ok(page.calls.length <= 5, `${page.calls.length} calls`);
    });
  });
}

describe("renewals", { concurrency: true }, () => {
  test("a page that loads in the revoked second logs in", MAY_HANG, async (t) => {
    const user = "reloading";
    const tokens = [await server.sign(user, 600, { iss: "app", iat: Math.floor(Date.now() / 1_000) }, secret)];
    await revoke({ user });
    const sign = () => server.sign(user, 600, { iss: "app", iat: Math.floor(Date.now() / 1_000), jti: undefined }, secret);
    await server.connect(t, { token: () => tokens.pop() ?? sign() });
  });

  test("a page waits until the server has the application's new secret", MAY_HANG, async (t) => {
    const page = await open(t);
    const isLive = await follow(page.share("a"));
    page.secret = `${secret}, second edition`;
    await revoke(page);
    await until(() => page.events.list.filter(({ error }) => error?.kind === "token_signature").length >= 2, "two rejections");
    assert.equal(page.client.state, "reconnecting");
    const renewed = page.client.renewToken();
    writeFileSync(nextSecretFile, page.secret);
    await renewed;
    await isLive();
  });

  test("a slow reply of the token route does not replace a newer token", MAY_HANG, async (t) => {
    const page = await open(t);
    let release;
    page.token = () => page.sign().then((older) => new Promise((resolve) => (release = () => resolve(older))));
    page.share("a");
    const slow = page.client.renewToken();
    await until(() => release, "the first request");
    page.token = page.sign;
    const isLive = await follow(page.share("b"));
    release();
    await slow;
    await isLive();
    assert.equal(page.events.count("token"), 1);
  });

  test("a tab that shares its connection opens a new conversation, and the other tab goes on", MAY_HANG, async (t) => {
    const options = () => ({ user: "tabs", rooms: ["tabs-old"] });
    const tab = (_, port) => ({ port, Socket: newTab() });
    const [one, other] = [await open(t, tab, options()), await open(t, tab, options())];
    const isOldLive = await follow(other.client.conversation("tabs-old"));
    const shared = one.share("new");
    const [isLive] = await Promise.all([follow(shared), shared.join()]);
    await Promise.all([isLive(), isOldLive()]);
    assert.deepEqual([one.events.count("disconnected"), other.events.count("disconnected")], [1, 0]);
    await other.share("third").join();
  });

  test("requests that wait for a reply while their tab moves to another connection are answered", MAY_HANG, async (t) => {
    let first;
    class Unanswered extends WebSocket {
      send(text) {
        first ??= this;
        if (this !== first || !text.startsWith("PUB edge.")) super.send(text);
      }
    }
    const tab = (_, port) => ({ port, Socket: newTab(Unanswered) });
    const options = () => ({ user: "moving", rooms: ["moving-old"] });
    const [one] = [await open(t, tab, options()), await open(t, tab, options())];
    const requests = [one.client.conversation("moving-old"), one.share("new")].flatMap((conversation) => [
      conversation.join(), conversation.presence(), conversation.history().next(), runsOf(one.client, conversation.id).list(),
    ]);
    const results = await Promise.allSettled([one.client.renewToken(), ...requests]);
    assert.deepEqual(results.map(({ reason }) => reason?.message), results.map(() => undefined));
    assert.equal(one.events.count("disconnected"), 1);
  });

  test("a refusal stands, and ends nothing else, if the token function hangs or returns null", MAY_HANG, async (t) => {
    const page = await open(t);
    const isLive = await follow(page.share("a"));
    for (const token of [() => null, () => new Promise(() => {})]) {
      page.token = token;
      await assert.rejects(page.client.conversation("theirs").subscribe({ signal: AbortSignal.timeout(40_000) }), { kind: "not_theirs" });
      await isLive();
    }
  });

  test("a fixed token cannot be renewed, and null ends the client", MAY_HANG, async (t) => {
    const page = await open(t);
    const fixed = await server.connect(t, { token: await page.sign() });
    await assert.rejects(fixed.renewToken(), { kind: "bad_request", message: /needs a function/ });
    await assert.rejects(fixed.conversation("theirs").subscribe(), { kind: "not_theirs" });
    page.token = () => null;
    await assert.rejects(page.client.renewToken(), { kind: "logged_out" });
    assert.equal(page.client.state, "refused");
  });
});

describe("a new token that the server does not check at once", { concurrency: true }, () => {
  /** Opens a page with a `network`. Its `intercept` gets the requests that hand in a token, and `loginDelayMillis` slows a reconnect. */
  async function openIntercepted(t, options) {
    const network = {};
    let sid;
    class Socket extends WebSocket {
      send(text) {
        network.cut = () => this.terminate();
        sid = /^SUB _INBOX\S+ (\d+)/.exec(text)?.[1] ?? sid;
        if (text.startsWith("CONNECT") && network.loginDelayMillis) this.#delay(network.loginDelayMillis);
        const [, inbox] = /^PUB gateway\.token (\S+)/.exec(text) ?? [];
        if (!inbox || !network.intercept) return super.send(text);
        const reply = (body) => this.emit("message", Buffer.from(`MSG ${inbox} ${sid} ${body.length}\r\n${body}\r\n`), true);
        network.intercept({ reply, forward: () => super.send(text) });
      }

      #delay(millis) {
        this.pause();
        setTimeout(() => this.resume(), millis);
      }
    }
    const page = await open(t, (_, port) => ({ port, Socket }), options);
    return Object.assign(page, { network });
  }

  const failWith = (error) => ({ reply }) => queueMicrotask(() => reply(JSON.stringify({ error })));
  const unavailable = failWith({ code: 503, err_code: 20030, description: "the service is not available", reason: "unavailable" });
  const failures = {
    "a limit": failWith({ code: 429, description: "more than 120 grant changes", reason: "too_many_grant_changes", retry_after: 1 }),
    "a timeout": () => {},
  };

  for (const [name, failure] of Object.entries(failures)) {
    test(`after ${name}, a request can be retried, and a subscription begins by itself`, MAY_HANG, async (t) => {
      const page = await openIntercepted(t, { timeoutMillis: 6_000 });
      page.network.intercept = failure;
      const shared = page.share("a");
      const reasons = [];
      const subscribed = shared.subscribe({ onState: (_, reason) => reason && reasons.push(reason.kind) });
      const watched = shared.presence();
      await assert.rejects(shared.join(), { kind: "unavailable", retryable: true, message: /^cannot check the new token: / });
      await until(() => reasons.length > 0, "the subscription to wait");
      assert.deepEqual(reasons, ["unavailable"]);
      page.network.intercept = undefined;
      const { statuses } = collect(await subscribed);
      await publish(shared.id, "info", "news");
      await until(() => statuses.length === 1, "a status");
      await Promise.all([watched, shared.join()]);
    });
  }

  test("a check that takes longer than the token function may is waited for", MAY_HANG, async (t) => {
    const page = await openIntercepted(t, { timeoutMillis: 60_000 });
    await follow(page.share("first"));
    page.network.intercept = ({ forward }) => setTimeout(forward, 5_500);
    const shared = page.share("a");
    const [isLive] = await Promise.all([follow(shared), shared.join()]);
    await isLive();
  });

  test("a long reconnect before the reply is waited for", MAY_HANG, async (t) => {
    const page = await openIntercepted(t, { timeoutMillis: 60_000 });
    await follow(page.share("first"));
    page.network.intercept = () => {
      page.network.intercept = undefined;
      page.network.loginDelayMillis = 5_500;
      page.network.cut();
    };
    const isLive = await follow(page.share("a"));
    await isLive();
  });

  test("the token function is called again if it failed together with the connection", MAY_HANG, async (t) => {
    const page = await openIntercepted(t);
    page.token = async () => {
      page.token = () => new Promise((resolve) => setTimeout(resolve, 500)).then(page.sign);
      page.network.cut();
      await page.events.atLeast(1, "disconnected");
      throw new Error("the network is gone");
    };
    const isLive = await follow(page.share("a"));
    await isLive();
  });

  test("a refusal stands if the token has the same claims", MAY_HANG, async (t) => {
    const page = await openIntercepted(t);
    page.network.intercept = unavailable;
    page.token = () => server.sign(page.user, 900, { iss: "app", rooms: undefined }, secret);
    await assert.rejects(page.client.conversation("theirs").subscribe(), { kind: "not_theirs" });
    await assert.rejects(page.client.conversation("theirs").join(), { kind: "not_theirs" });
    assert.equal(page.events.count("token failed"), 2);
  });

  test("a refusal stands if the token is rejected, closes each connection, or cannot be had", MAY_HANG, async (t) => {
    const page = await openIntercepted(t);
    const shared = page.share("a");
    page.secret = `${secret}, but another`;
    await assert.rejects(shared.subscribe(), { kind: "not_theirs" });
    page.secret = secret;
    page.token = () => server.sign(page.user, 900, { iss: "app", rooms: page.rooms, nbf: Math.floor(Date.now() / 1_000) + 600 }, secret);
    await assert.rejects(shared.subscribe(), { kind: "not_theirs" });
    page.token = page.sign;
    page.network.intercept = failWith({ code: 429, description: "too many failed logins", reason: "too_many_failed_logins", retry_after: 60 });
    await assert.rejects(shared.subscribe(), { kind: "not_theirs" });
    page.network.intercept = () => page.network.cut();
    await assert.rejects(shared.subscribe(), { kind: "not_theirs" });
    page.token = () => Promise.reject(new Error("the route is gone"));
    await assert.rejects(shared.subscribe(), { kind: "not_theirs" });
  });
});

describe("while the provider's new key cannot be fetched", { concurrency: true }, () => {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const keySet = JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "old", alg: "ES256" }] });
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

  function signWith(kid, { user, rooms }) {
    const claims = { iss: "provider", aud: "status", sub: user, iat: Math.floor(Date.now() / 1_000), exp: Math.floor(Date.now() / 1_000) + 600, rooms };
    const head = `${encode({ alg: "ES256", typ: "JWT", kid })}.${encode(claims)}`;
    return `${head}.${signBytes("sha256", Buffer.from(head), { key: privateKey, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
  }

  for (const name of ["a WebSocket", "HTTP"]) {
    test(`over ${name}, the page stays connected, and a shared conversation opens afterwards`, MAY_HANG, async (t) => {
      let isDown = false;
      const provider = createServer((_, response) => (isDown ? response.writeHead(503).end() : response.end(keySet)));
      await once(provider.listen(0, "127.0.0.1"), "listening");
      t.after(() => provider.close());
      const issuer = `{ issuer: provider, audience: status, algorithms: ES256, jwks_url: "http://127.0.0.1:${provider.address().port}/keys" }`;
      const own = await Server.start(t, `token { issuers: [${issuer}] }\ndirectory { kind: token, claim: rooms }\n`);
      await (await own.publisher())("shared", "info", "earlier");
      const { port, Socket } = await transports[name](t, own.port);
      const page = { user: "alice", rooms: ["own"], kid: "old" };
      const events = new Events();
      const client = await own.connect(t, { servers: `ws://127.0.0.1:${port}`, WebSocket: Socket, token: () => signWith(page.kid, page), onEvent: events.add });
      const subscription = await client.conversation("own").subscribe();

      isDown = true;
      Object.assign(page, { rooms: ["own", "shared"], kid: "new" });
      const history = pagesOf(new Site({ client }), "shared", {});
      t.after(history.subscribe(() => {}));
      const subscribed = client.conversation("shared").subscribe();
      await assert.rejects(client.conversation("shared").join(), { kind: "unavailable", retryable: true });
      await until(() => history.get().reason?.kind === "unavailable", "the history to use up its attempts", 90_000);
      assert.deepEqual([subscription.state, events.count("disconnected")], ["live", 0]);

      page.kid = "old";
      await subscribed;
      await until(() => history.get().statuses.length === 1, "the history to load by itself", 90_000);
    });
  }
});
