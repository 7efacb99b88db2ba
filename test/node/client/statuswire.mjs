// A server of a test's own, that it may kill and start again, and what a test of
// the client needs beside it. The client is the one that was built into client/dist.
import { execFile, spawn } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { readdir, readFile, rm, stat, truncate } from "node:fs/promises";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { jetstream } from "@nats-io/jetstream";
import { connect as connectService, nkeyAuthenticator } from "@nats-io/transport-node";
import WebSocket from "ws";
import * as statuswire from "../../../client/dist/mod.js";
import { accessInToken, Conversations, directoryConfig } from "../directory.mjs";
import { RETRY_LOGIN, until } from "../until.mjs";
import { freePort } from "./port.mjs";

const bin = process.env.STATUSWIRE_BIN;
if (!bin) throw new Error("STATUSWIRE_BIN is not set: run these tests by `make check-e2e`");

// With a fixed HTTP port, the server would bind the default ports. A later setting replaces these.
const freeListeners = 'metrics: "127.0.0.1:0"\nadmin_http: "127.0.0.1:0"\n';

const unique = () => randomBytes(4).toString("hex");

export class Server {
  #data = mkdtempSync(join(tmpdir(), "statuswire-client-"));
  #config;
  #flags;
  #process;
  #log = "";
  #ports;
  #endpoints;
  #services = [];
  conversations = new Conversations((...args) => this.run(...args));

  /** Starts one, with more flags of `serve` if any; it ends with the test, or with the file when `t` is left out. */
  static async start(t, config = "", ...flags) {
    const server = new Server();
    server.#flags = flags;
    server.#config = join(server.#data, "statuswire.conf");
    writeFileSync(server.#config, freeListeners + directoryConfig + config);
    await server.launch();
    t?.after(() => server.close());
    return server;
  }

  /** Starts the process, at the addresses of the last time. */
  async launch() {
    const endpoints = join(this.#data, "endpoints.json");
    await rm(endpoints, { force: true });
    this.#ports ??= [await freePort(), await freePort()];
    const [listen, natsListen] = this.#ports.map((port) => `127.0.0.1:${port}`);
    const args = ["serve", "--data", this.#data, "--http", listen, "--nats-listen", natsListen, "--config", this.#config, ...this.#flags];
    this.#process = spawn(bin, args, { stdio: ["ignore", "ignore", "pipe"] });
    this.#process.stderr.on("data", (piece) => (this.#log += piece));
    await until(async () => {
      if (this.#process.exitCode !== null) throw new Error(`the server ended:\n${this.#log}`);
      this.#endpoints = JSON.parse(await readFile(endpoints, "utf8").catch(() => "null")) ?? this.#endpoints;
      return this.#endpoints !== undefined && (await fetch(`${this.#endpoints.http}/readyz`).then(({ ok }) => ok, () => false));
    }, "the server to be ready", 90_000);
    // nats.js discards what is published while it is disconnected.
    for (const nc of this.#services) {
      await until(() => nc.rtt().then(() => true, () => nc.isClosed()), "a service to reconnect");
    }
  }

  get ws() {
    return this.#endpoints.ws;
  }

  get http() {
    return this.#endpoints.http;
  }

  /** Its figures, for who has set `metrics: http`. */
  async metrics() {
    return (await fetch(`${this.#endpoints.http}/metrics`)).text();
  }

  /** What it has refused so far, by the same figures. */
  async refusals() {
    const counted = (await this.metrics()).match(/^statuswire_refusals_total\{.*$/gm);
    return counted.filter((line) => !line.endsWith(" 0"));
  }

  get port() {
    return Number(new URL(this.#endpoints.http).port);
  }

  get natsPort() {
    return Number(new URL(this.#endpoints.nats).port);
  }

  get data() {
    return this.#data;
  }

  /** kill -9, or another signal; waits for the end. */
  async kill(signal = "SIGKILL") {
    const ended = new Promise((resolve) => this.#process.once("exit", resolve));
    this.#process.kill(signal);
    await ended;
  }

  /** Removes a stream's files; the process must not run. */
  async forget(stream) {
    const paths = (await readdir(this.#data, { recursive: true })).filter((path) => path.endsWith(`streams/${stream}`));
    if (paths.length !== 1) throw new Error(`the files of ${stream} are not in one place: ${paths}`);
    await rm(join(this.#data, paths[0]), { recursive: true });
  }

  /** Returns a function that cuts the status stream back to what it has now. */
  async losingLaterStatuses() {
    const block = join(this.#data, "streams/jetstream/STATUS/streams/STATUS/msgs/1.blk");
    const { size } = await stat(block);
    return () => truncate(block, size);
  }

  async close() {
    for (const nc of this.#services) await nc.close();
    if (this.#process.exitCode === null && this.#process.signalCode === null) await this.kill();
    rmSync(this.#data, { recursive: true, force: true });
  }

  async run(...args) {
    return (await promisify(execFile)(bin, [...args, "--data", this.#data])).stdout.trim();
  }

  async newUser(name = "user") {
    const user = `${name}-${unique()}`;
    return { user, token: await this.conversations.firstToken(user) };
  }

  newConversation(owner, ...flags) {
    return this.conversations.create(this.conversations.newId(owner), owner, ...flags);
  }

  /** Creates a conversation or replaces its members, as a back end does. It starts no process. */
  async putConversation(id, owner, members = []) {
    if (accessInToken) {
      await this.conversations.create(id, owner, ...members.flatMap((member) => ["--member", member]));
      return;
    }
    const operator = (await readFile(join(this.#data, "keys", "operator.token"), "utf8")).trim();
    const request = { method: "PUT", headers: { Authorization: `Bearer ${operator}` }, body: JSON.stringify({ owner, members }) };
    const response = await fetch(`${this.#endpoints.admin}/v1/admin/conversations/${id}`, request);
    if (!response.ok) throw new Error(await response.text());
  }

  /** So many with one command: as many processes at once would starve the server. */
  async newConversations(owner, count) {
    const ids = Array.from({ length: count }, () => this.conversations.newId(owner));
    if (accessInToken) return Promise.all(ids.map((id) => this.conversations.create(id, owner)));
    const file = join(this.#data, `${ids[0]}.json`);
    writeFileSync(file, JSON.stringify(ids.map((id) => ({ id, owner }))));
    await this.run("conversation", "import", file);
    return ids;
  }

  /** Signs a token as the application would. */
  async sign(user, seconds, claims = {}, secret = undefined) {
    secret ??= (await readFile(join(this.#data, "keys", "token.secret"), "utf8")).trim();
    const part = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");
    const iat = Math.floor(Date.now() / 1000);
    const head = `${part({ alg: "HS256", typ: "JWT" })}.${part({ sub: user, iat, exp: iat + seconds, jti: unique(), ...this.conversations.claimsOf(user), ...claims })}`;
    return `${head}.${createHmac("sha256", secret).update(head).digest("base64url")}`;
  }

  /** Returns a token function, whose tokens have the access that the user has at each call. */
  tokensOf(user) {
    return () => this.sign(user, 3_600);
  }

  /** What a service logs in with, as options of its connection. */
  async serviceKey() {
    const seed = (await readFile(join(this.#data, "keys", "service.nk"), "utf8")).trim();
    return { authenticator: nkeyAuthenticator(new TextEncoder().encode(seed)), ...RETRY_LOGIN };
  }

  async #connectService() {
    const nc = await connectService({ servers: this.#endpoints.nats, ...(await this.serviceKey()), maxReconnectAttempts: -1 });
    this.#services.push(nc);
    return nc;
  }

  /** A service's NATS connection, which closes with the server. */
  service() {
    return this.#connectService();
  }

  /** Publishes; answers the sequence. It is safe to publish again with the same id. */
  async publisher(timeout = 60_000) {
    const js = jetstream(await this.#connectService(), { timeout });
    return async (conversation, category, text, more = {}) => {
      const { seq } = await js.publish(`status.${conversation}.${category}`, JSON.stringify({ text, ...more }));
      return seq;
    };
  }

  /** A client that ends with the test. */
  async connect(t, options) {
    const client = await statuswire.connect({ servers: this.ws, WebSocket, reconnect: { firstMillis: 100, lastMillis: 500 }, ...options });
    t.after(() => client.close());
    return client;
  }
}

/** Everything that a client tells, to be waited for. */
export class Events {
  list = [];
  add = (event) => void this.list.push(event);

  count(type) {
    return this.list.filter((event) => event.type === type).length;
  }

  async atLeast(count, type) {
    await until(() => this.count(type) >= count, () => `${count} times ${type}; there are ${JSON.stringify(this.list)}`);
    return this.list.filter((event) => event.type === type);
  }
}

/** Takes everything of a subscription into a list. */
export function collect(subscription) {
  const statuses = [];
  const end = (async () => {
    for await (const status of subscription) statuses.push(status);
  })().then(
    () => undefined,
    (error) => error,
  );
  return { statuses, end };
}
