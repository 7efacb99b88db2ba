// The code of docs/how-to/migrate-from-phoenix.md, with the unmodified npm phoenix clients.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual, promisify } from "node:util";
import { Server } from "../../node/client/statuswire.mjs";
import { MAY_HANG, until } from "../../node/until.mjs";
import { launch } from "../chromium.mjs";

const guide = await readFile(new URL("../../../docs/how-to/migrate-from-phoenix.md", import.meta.url), "utf8");
const blocks = (language) => [...guide.matchAll(/^```(\w*)\n(.*?)^```$/gms)].filter((block) => block[1] === language).map((block) => block[2]);
const moduleURL = (source) => `data:text/javascript;base64,${Buffer.from(source).toString("base64")}`;

globalThis.self = globalThis; // where the client looks for WebSocket
globalThis.WebSocket = createRequire(new URL("../../node/", import.meta.url))("ws");

/** A front end made of the guide's code. Its exports take and return JSON. */
async function frontEnd(version, edit = (code) => code) {
  const client = moduleURL(await readFile(new URL(`../node_modules/phoenix-${version}/priv/static/phoenix.mjs`, import.meta.url)));
  let code = edit(blocks("js").join("\n")).replace('"phoenix"', JSON.stringify(client));
  if (version === "1.7") code = code.replace("authToken: currentToken", /`(params: .*?)`/.exec(guide)[1]);
  return moduleURL(`${code}
    import { Presence } from ${JSON.stringify(client)};
    const seen = { followed: [], classic: [], gaps: 0, expiries: 0, closes: [], available: null, remounted: [] };
    let socket, token, followed, classic, presence;
    export const setToken = (value) => void (token = value);
    export function start({ url, own, shared }) {
      socket = connect(url, () => token);
      socket.onClose(({ code }) => seen.closes.push(code));
      socket.onClose(({ reason }) => reason.includes("expired") && seen.expiries++);
      followed = follow(socket, shared, ["tool", "info"], (status) => seen.followed.push(status.text), () => seen.gaps++, () => {});
      presence = new Presence(followed);
      classic = socket.channel("status:" + own, {});
      classic.on("status_update", (status) => seen.classic.push(status));
      classic.join().receive("ok", (reply) => (seen.available = reply.available_categories));
    }
    export const push = ([event, payload]) => new Promise((resolve) => {
      const sent = classic.push(event, payload);
      for (const outcome of ["ok", "error", "timeout"]) sent.receive(outcome, (response) => resolve({ [outcome]: response }));
    });
    export function remount(conversation) {
      const mount = () => socket.channel("status:" + conversation, { categories: ["tool"], snapshot: true });
      const first = mount();
      first.join();
      first.leave();
      const second = mount();
      second.on("status_update", (status) => seen.remounted.push(status.text));
      return new Promise((resolve) => second.join().receive("ok", () => resolve()));
    }
    export const state = () => ({ ...seen, once: seen.classic.slice(1).map(({ text }) => text), states: [followed.state, classic.state], present: presence.list((user) => user).sort(), open: socket.isConnected() });
    export const stop = () => socket.disconnect();
  `);
}

const runtimes = {
  async Node(url) {
    const app = await import(url);
    return async (name, argument) => app[name](argument);
  },
  async Chromium(url, browser, server) {
    const page = await browser.newPage();
    await page.goto(`${server.http}/readyz`);
    await page.evaluate(async (source) => void (window.app = await import(source)), url);
    return (name, argument) => page.evaluate((call) => window.app[call.name](call.argument), { name, argument });
  },
};

/** Each returns a token per user, signed with app.secret in the folder. */
const signers = {
  async elixir(users, folder) {
    const script = `${blocks("elixir")[0]}\nfor user <- ${JSON.stringify(users)}, do: IO.puts(MyApp.StatusToken.sign(user))`;
    const { stdout } = await promisify(execFile)("elixir", ["-e", script], { cwd: folder });
    return stdout.trim().split("\n");
  },
  async node(users, folder, seconds = 3600) {
    const secret = (await readFile(join(folder, "app.secret"), "utf8")).trim();
    return users.map((sub) => {
      const parts = [{ alg: "HS256", typ: "JWT" }, { sub, exp: Math.floor(Date.now() / 1000) + seconds }];
      const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
    });
  },
};

test("front ends written for a Phoenix Channel", { timeout: 600_000 }, async (t) => {
  const folder = await mkdtemp(join(tmpdir(), "statuswire-phoenix-"));
  t.after(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "app.secret"), `${randomBytes(48).toString("base64")}\n`, { mode: 0o600 });
  const config = blocks("")[0]
    .replace('"app.secret"', JSON.stringify(join(folder, "app.secret")))
    .replace("enabled: true", "enabled: true, query_token: true");
  const users = ["node-1.7", "node-1.8", "chromium-1.7", "chromium-1.8", "sse"];
  const [server, browser, signed] = await Promise.all([
    Server.start(t, `${config}compression: true\n`),
    launch().then((launched) => (t.after(() => launched.close()), launched)),
    signers[process.env.TOKEN_SIGNER ?? "node"](users, folder),
  ]);
  const tokens = Object.fromEntries(signed.map((token, i) => [users[i], token]));
  const shared = await server.newConversation("sse", ...users.slice(0, -1).flatMap((user) => ["--member", user]));
  const publish = await server.publisher();

  const apps = [];
  for (const [runtime, load] of Object.entries(runtimes)) {
    for (const version of ["1.7", "1.8"]) {
      const user = `${runtime.toLowerCase()}-${version}`;
      const app = { user, own: await server.newConversation(user), call: await load(await frontEnd(version), browser, server) };
      await app.call("setToken", tokens[user]);
      await app.call("start", { url: `ws://127.0.0.1:${server.port}/socket`, own: app.own, shared });
      if (runtime === "Node") t.after(() => app.call("stop"));
      apps.push(app);
    }
  }
  const each = (step) => Promise.all(apps.map(step));
  const expect = (field, want) =>
    each(({ user, call }) =>
      until(async () => isDeepStrictEqual((await call("state"))[field], want), async () => `${user}: ${field} ${JSON.stringify(await call("state"))}`, MAY_HANG.timeout));

  await t.test("join, subscribe, list and unsubscribe", async () => {
    await expect("states", ["joined", "joined"]);
    await expect("available", ["engine", "tool", "workflow", "progress", "error", "info"]);
    await each(async ({ call, own }) => {
      const push = (event, payload = {}) => call("push", [event, payload]);
      assert.deepEqual(await push("subscribe_categories", { categories: ["tool", "info"] }), { ok: { subscribed: ["tool", "info"] } });
      assert.equal((await push("subscribe_categories", { categories: ["engine", "nope"] })).error.reason, "invalid_categories");
      assert.deepEqual(await push("get_subscriptions"), { ok: { subscribed_categories: ["tool", "info"] } });
      assert.deepEqual(await push("unsubscribe_categories", { categories: ["info"] }), { ok: { subscribed: ["tool"] } });
      const text = "Größe: step done. ".repeat(100); // is compressed
      await publish(own, "info", "unwanted");
      await publish(own, "tool", text);
      await until(async () => (await call("state")).classic.length > 0, "a status");
      const [{ timestamp, event_id: id, ...rest }] = (await call("state")).classic;
      assert.deepEqual(rest, { category: "tool", text, metadata: {}, history_start: true });
      assert.match(timestamp, /^\d{4}-.*Z$/);
      assert.match(id, /^\d+-/);
    });
  });

  await t.test("presence includes users on other transports", async () => {
    await expect("present", users.slice(0, -1).toSorted());
    const leave = new AbortController();
    const events = await fetch(`${server.http}/v1/conversations/${shared}/events`, { headers: { authorization: `Bearer ${tokens.sse}` }, signal: leave.signal });
    assert.equal(events.status, 200);
    await expect("present", users.toSorted());
    leave.abort();
  });

  const texts = [];
  const once = []; // for the channels that have subscribed once
  async function publishToOwn(send) {
    const text = String(once.length);
    once.push(text);
    await each(({ own }) => Promise.all([send(own, "info", "unwanted"), send(own, "tool", text)]));
  }

  // Without a token the clients stay away, so these statuses can only arrive by a replay.
  async function restart(signal, missed) {
    await each(({ call }) => call("setToken", ""));
    await server.kill(signal);
    await server.launch();
    const send = await server.publisher();
    for (let i = 0; i < missed; i++) {
      texts.push(`${signal} ${i}`);
      await send(shared, i % 2 ? "tool" : "info", texts.at(-1));
      await send(shared, "engine", "unwanted");
    }
    await publishToOwn(send);
    await each(({ call, user }) => call("setToken", tokens[user]));
    await expect("followed", texts);
    texts.push(`live after ${signal}`);
    await send(shared, "tool", texts.at(-1));
    await expect("followed", texts);
  }

  await t.test("a restart before the first status loses nothing", async () => {
    await restart("SIGTERM", 20);
    await expect("once", once);
    await each(async ({ call }) => assert.equal((await call("state")).closes[0], 1012));
    await expect("present", users.slice(0, -1).toSorted());
  });

  await t.test("a page that subscribes once gets every status across three token renewals", async () => {
    const send = await server.publisher();
    const renew = () => each(async ({ call, user }) => call("setToken", (await signers.node([user], folder, 2))[0]));
    const allExpired = async (times) => (await each(({ call }) => call("state"))).every(({ expiries }) => expiries >= times);
    await renew();
    await each(({ user }) => server.run("session", "kick", "--user", user));
    await until(async () => {
      await renew();
      await publishToOwn(send);
      return allExpired(3);
    }, "three expired tokens", MAY_HANG.timeout);
    await each(({ call, user }) => call("setToken", tokens[user]));
    await publishToOwn(send);
    await expect("once", once);
  });

  await t.test("a crash loses and repeats nothing", async () => {
    await restart("SIGKILL", 5);
    await expect("gaps", 0);
  });

  await t.test("a page that subscribes once loses nothing in a crash", () =>
    each(({ call }) => until(async () => isDeepStrictEqual([...new Set((await call("state")).once)], once), "every status", MAY_HANG.timeout)));

  await t.test("a remounted channel gets only its own snapshot", async () => {
    const conversation = await server.newConversation("sse", ...apps.flatMap(({ user }) => ["--member", user]));
    const send = await server.publisher();
    await send(conversation, "tool", "snapshot");
    await each(({ call }) => call("remount", conversation));
    await send(conversation, "tool", "live");
    await expect("remounted", ["snapshot", "live"]);
  });

  await t.test("lost access closes one channel", async () => {
    await expect("states", ["joined", "joined"]);
    await server.run("conversation", "delete", shared);
    await expect("states", ["closed", "joined"]);
    await expect("open", true);
  });
});

for (const version of ["1.7", "1.8"]) {
  test(`client ${version} connects again if its handshake gets no reply`, MAY_HANG, async (t) => {
    const connections = [];
    const silent = createServer((connection) => connections.push(connection.on("error", () => {})));
    await new Promise((resolve) => silent.listen(0, "127.0.0.1", resolve));
    const app = await import(await frontEnd(version, (code) => code.replaceAll("20_000", "200")));
    t.after(() => {
      app.stop();
      for (const connection of connections) connection.destroy();
      silent.close();
    });
    app.setToken("token");
    app.start({ url: `ws://127.0.0.1:${silent.address().port}/socket`, own: "c1", shared: "c2" });
    await until(() => connections.length > 1, "a second connection");
  });
}
