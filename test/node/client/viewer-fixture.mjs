// What the tests of a run's viewers share: a conversation of alice and bob, a worker that does only
// what a test tells it, and a socket for alice that can lose or delay messages.
import { after, before } from "node:test";
import { WebSocket } from "ws";
import { runsOf } from "../../../client/dist/runs.js";
import { runCodeOf } from "../../../client/dist/runs/codes.js";
import { createPublisher } from "../../../client/dist/server.js";
import { Units } from "../../../client/dist/shared/units.js";
import { Site } from "../../../client/dist/stores/site.js";
import { until } from "../until.mjs";
import { Server } from "./statuswire.mjs";

/** Waits until the condition holds. A failure shows its code. */
export const eventually = (holds) => until(holds, `${holds}`);

export const idsOf = ({ runs }) => runs.map(({ id }) => id).join();

/** All tests of a file are the same two users. */
const roomySettings = "limits { subscription_changes: 10000, grant_changes: 10000, operations: 10000 }\nruns { open: 1000 }\n";

/** The sockets of one client. */
class Tap {
  /** What the client has sent. */
  sent = [];
  #sockets = new Set();
  #lost;
  #held = new Map(); // deliveries, by category
  #isOffline = false;

  constructor() {
    const open = (url) => this.#open(url);
    this.WebSocket = function Tapped(url) {
      return open(url);
    };
  }

  #open(url) {
    const real = new WebSocket(url);
    const outer = { send: (text) => (this.sent.push(text), real.send(text)), close: () => real.close() };
    const units = new Units();
    this.#sockets.add(real);
    real.on("error", () => {});
    real.on("open", () => (this.#isOffline ? real.terminate() : outer.onopen?.()));
    real.on("close", (code, reason) => outer.onclose?.({ code, reason: `${reason}` }));
    real.on("message", (frame) => {
      if (real.readyState !== WebSocket.OPEN) return;
      for (const { line, body = "" } of units.push(new Uint8Array(frame))) {
        const bytes = Buffer.concat([Buffer.from(`${line}\r\n`), Buffer.from(body)]);
        this.#pass(`${bytes}`, () => outer.onmessage?.({ data: new Uint8Array(bytes).buffer }));
      }
    });
    return outer;
  }

  #pass(text, deliver) {
    const queue = this.#held.get(/^HMSG status\.[^.]+\.(\w+)/.exec(text)?.[1]);
    if (this.#lost !== undefined && text.includes(this.#lost)) this.#lost = undefined;
    else if (queue) queue.push(deliver);
    else deliver();
  }

  count(text) {
    return this.sent.filter((one) => one.includes(text)).length;
  }

  /** The next message that contains this text is lost. */
  lose(text) {
    this.#lost = text;
  }

  /** Delays the live statuses of a category. The function that it returns waits for one, and delivers all. */
  hold(category) {
    const queue = [];
    this.#held.set(category, queue);
    return async () => {
      await eventually(() => queue.length > 0);
      this.#held.delete(category);
      for (const deliver of queue) deliver();
    };
  }

  cut() {
    for (const socket of this.#sockets) socket.terminate();
    this.#sockets.clear();
  }

  async whileOffline(act) {
    this.#isOffline = true;
    this.cut();
    await act();
    this.#isOffline = false;
  }
}

/** Sends a service's requests about one conversation, as docs/reference/worker-protocol.md describes them. */
function serviceOf(nc, conversation) {
  let claims = 0;
  async function send(category, body) {
    const reply = (await nc.request(`status.${conversation}.${category}`, JSON.stringify(body), { timeout: 60_000 })).json();
    if (reply.error?.err_code) throw Object.assign(new Error(reply.error.description), { code: runCodeOf(reply.error.err_code) });
    return reply;
  }
  async function start(run, options = {}) {
    const worker = options.attempt === undefined ? undefined : `worker-${++claims}`;
    const { attempt } = await send("_run", { op: "start", run, timeout: "1h", worker, ...options });
    const write = (category, fields) => send(category, { run, attempt, ...fields });
    return {
      append: (part, text, category = "engine") => write(category, { append: part, text }),
      replace: (part, text) => write("engine", { append: part, text, replace: true }),
      publish: (category, text, more) => write(category, { text, ...more }),
      ask: (question, text, more) => write("_run", { op: "ask", question, text, ...more }),
      withdraw: (question) => write("_run", { op: "withdraw", question }),
      pointOfNoReturn: () => write("_run", { op: "update", cancelable: false }),
      release: () => write("_run", { op: "release", worker, keep_timeout: true }),
      /** The first claim sets the run's timeout, here to the shortest. */
      timeOut: () => start(run, { attempt, timeout: "1s" }),
      end: (state, outcome) => write("_run", { op: "end", state, ...outcome }),
      get: () => send("_run", { op: "get", run, parts: false }),
    };
  }
  return {
    start,
    startAndEnd: async (run, state, options) => (await start(run, options)).end(state),
    queue: (run, options) => send("_run", { op: "start", run, queued: true, ...options }),
    publish: (category, text, more) => send(category, { text, ...more }),
  };
}

/** Starts a server for the file's tests. Returns the function with which each of them begins. */
export function viewersOn(settings = "") {
  let server;
  let nc;
  let manager;
  let count = 0;
  before(async () => {
    server = await Server.start(undefined, roomySettings + settings);
    nc = await server.service();
    const token = await server.run("key", "create", "manager", "--role", "service", "--bearer", "--manage-conversations");
    manager = createPublisher({ url: server.http, token });
  });
  after(() => server.close());

  async function newConversation(members = ["alice", "bob"]) {
    const c = `c${++count}`;
    await server.putConversation(c, "owner", members);
    return { c, service: serviceOf(nc, c), deleteRun: (id) => manager.deleteRun(c, id) };
  }

  return async (t) => {
    const connect = async (user, options) =>
      server.connect(t, { token: await server.sign(user, 3_600), timeoutMillis: 100_000, reconnect: { firstMillis: 5, lastMillis: 20 }, ...options });
    const conversation = await newConversation();
    const tap = new Tap();
    const client = await connect("alice", { WebSocket: tap.WebSocket });
    const requests = []; // alice's, about runs
    const request = client.request;
    client.request = (subject, payload, signal) => {
      if (subject.endsWith(".run")) requests.push(JSON.parse(payload));
      return request(subject, payload, signal);
    };
    const mount = (store) => {
      t.after(store.subscribe(() => {}));
      return store.get;
    };
    return { ...conversation, server, newConversation, connect, tap, client, requests, mount, runs: runsOf(client, conversation.c), site: new Site({ client }) };
  };
}

/** Callbacks for a follower, which build the parts from nothing else. */
export function consumer() {
  const parts = {};
  const history = [];
  return {
    parts,
    history,
    onText: (part, text) => void history.push((parts[part] = (parts[part] ?? "") + text)),
    onReset: (part) => void delete parts[part],
  };
}
