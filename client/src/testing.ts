// A server in memory, for an application's own tests. It speaks the protocol of the
// real one, with which it is compared by the same session against both.
//
// It has statuses and simulated failures, and gains no features. Tests of runs, and of anything
// newer, use the real server through node-testing.ts.

import { checkCategories } from "./checks.ts";
import type { ClientOptions, WebSocketConstructor } from "./options.ts";
import { isConversationId } from "./status.ts";
import { Crowd } from "./testing/crowd.ts";
import type { PublishOptions } from "./testing/options.ts";
import { runMethods } from "./testing/runs.ts";
import { blockedReason, type House, type Room, Session } from "./testing/session.ts";
import { MemorySocket } from "./testing/socket.ts";
import { Stream } from "./testing/stream.ts";

export type { PublishOptions };

export interface TestServer {
  /**
   * What `createClient` or a provider takes to connect as this user, and to come back
   * at once. A `token` of your own may take the place of the one in it: a JWT, of which
   * only `sub` and `exp` are looked at, or a user's name.
   */
  optionsFor(user: string): ClientOptions;
  /** Makes a conversation that these users may follow. Categories: as the real server's, unless some are named. */
  createConversation(id: string, users: readonly string[], categories?: readonly string[]): void;
  /** Sets the title that the latest feed reports. An empty one removes it. */
  setTitle(conversation: string, title: string): void;
  addMember(conversation: string, user: string): void;
  /** Takes a user's access; subscriptions end with an AccessError. */
  removeMember(conversation: string, user: string): void;
  /** Publishes as a service does; answers the sequence. Throws an error for what the real server refuses. */
  publish(conversation: string, category: string, text: string, options?: PublishOptions): number;
  /** Every connection is lost, as when the network fails. Clients come back. */
  cut(): void;
  /** Ends all connections, and takes none until `start`. */
  stop(): void;
  start(): void;
  /** Refuses the user's tokens: a client ends, and its state is `refused`. */
  block(user: string): void;
  /** New subscriptions meet a limit for so many seconds. They wait, and begin by themselves. */
  limit(seconds: number): void;
  /** All statuses are too old, and dropped. Who was away is told that some are missing. */
  expire(): void;
  /** Begins anew with no statuses, as a server does that has lost its data. */
  reset(): void;
}

const standard = ["engine", "tool", "workflow", "progress", "error", "info"];

/** A port to which nothing connects, and no request goes out: a page that asks there is told so at once. */
const address = "ws://127.0.0.1:9";

/** Makes a server for the tests of an application. It needs no network, no process and no timer. */
export function createTestServer(): TestServer {
  const server = new MemoryServer();
  return {
    ...runMethods,
    optionsFor: (user) => ({ servers: address, token: user, WebSocket: server.WebSocket, reconnect: { firstMillis: 10, lastMillis: 100 } }),
    createConversation: (id, users, categories = standard) => server.createConversation(id, users, categories),
    setTitle: (conversation, title) => server.setTitle(conversation, title),
    addMember: (conversation, user) => server.addMember(conversation, user),
    removeMember: (conversation, user) => server.removeMember(conversation, user),
    publish: (conversation, category, text, options = {}) => server.publish(conversation, category, text, options),
    cut: () => server.endAll(1006, ""),
    stop: () => server.stop(),
    start: () => server.start(),
    block: (user) => server.block(user),
    limit: (seconds) => server.limit(seconds),
    expire: () => server.stream.drop(),
    reset: () => server.reset(),
  };
}

class MemoryServer implements House {
  readonly rooms = new Map<string, Room>();
  readonly blocked = new Set<string>();
  readonly WebSocket: WebSocketConstructor;
  readonly #sessions = new Set<Session>();
  readonly #moved = new Set<string>(); // conversations
  #isRunning = true;
  stream = new Stream();
  limitedUntil = 0;

  constructor() {
    const accept = (socket: MemorySocket): Session | undefined => this.#accept(socket);
    this.WebSocket = class extends MemorySocket {
      constructor() {
        super(accept);
      }
    };
  }

  #accept(socket: MemorySocket): Session | undefined {
    if (!this.#isRunning) return undefined;
    const session = new Session(this, socket);
    this.#sessions.add(session);
    return session;
  }

  left(session: Session): void {
    this.#sessions.delete(session);
  }

  /** Tells who is present, of many at once one time. */
  moved(conversation: string): void {
    this.#moved.add(conversation);
    void Promise.resolve().then(() => {
      if (!this.#moved.delete(conversation)) return;
      const users = [...this.#sessions].flatMap((session) => (session.listensTo(conversation) ? [session.user as string] : []));
      const change = this.rooms.get(conversation)?.crowd.update(users);
      if (change !== undefined) this.#send({ subject: `presence.${conversation}`, payload: JSON.stringify(change) });
    });
  }

  #send(sent: Parameters<Session["send"]>[0]): void {
    for (const session of this.#sessions) session.send(sent);
  }

  createConversation(id: string, users: readonly string[], categories: readonly string[]): void {
    if (!isConversationId(id)) throw new Error(`${JSON.stringify(id)} is not a valid conversation id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`);
    if (this.rooms.has(id)) throw new Error(`conversation ${JSON.stringify(id)} already exists`);
    checkCategories(categories);
    this.rooms.set(id, { users: new Set(users), categories: [...categories], crowd: new Crowd(), title: "" });
    this.updateFeeds();
  }

  setTitle(conversation: string, title: string): void {
    this.roomOf(conversation).title = title;
    this.updateFeeds();
  }

  addMember(conversation: string, user: string): void {
    this.roomOf(conversation).users.add(user);
    this.updateFeeds();
  }

  updateFeeds(): void {
    for (const session of this.#sessions) session.updateFeeds();
  }

  roomOf(conversation: string): Room {
    const room = this.rooms.get(conversation);
    if (room === undefined) throw new Error(`unknown conversation ${JSON.stringify(conversation)}: create it first`);
    return room;
  }

  removeMember(conversation: string, user: string): void {
    this.roomOf(conversation).users.delete(user);
    const reason = (): string => `your access to conversation ${JSON.stringify(conversation)} has ended [access_ended]: the subscription has ended`;
    for (const session of this.#sessions) if (session.user === user) session.revoke(conversation, reason);
    this.updateFeeds();
  }

  publish(conversation: string, category: string, text: string, { metadata, priority, id, timestamp = new Date(), headers = {} }: PublishOptions): number {
    const { categories } = this.roomOf(conversation);
    if (!categories.includes(category)) {
      throw new Error(`unknown category ${JSON.stringify(category)}: conversation ${JSON.stringify(conversation)} has ${categories.join(", ")}`);
    }
    const name = `${conversation}.${category}.${id}`;
    const first = id === undefined ? undefined : this.stream.named(name);
    if (first !== undefined) return first.sequence;
    const stored = this.stream.add({
      conversation,
      category,
      // As JSON has it, so that nothing is shared with who has published.
      body: JSON.parse(JSON.stringify({ category, timestamp, text, metadata, priority, id })) as Record<string, unknown>,
      headers: {
        ...headers,
        ...(id === undefined ? {} : { "Nats-Msg-Id": name, "Status-Id": id }),
        ...(priority === undefined ? {} : { "Status-Priority": priority }),
      },
    });
    const last = this.stream.newest(conversation, category, stored.sequence)?.sequence ?? 0;
    this.#send({ subject: `status.${conversation}.${category}`, headers: { ...stored.headers, "Nats-Last-Sequence": `${last}` }, payload: JSON.stringify(stored.body) });
    this.updateFeeds();
    return stored.sequence;
  }

  endAll(code: number, reason: string): void {
    for (const session of [...this.#sessions]) session.end(code, reason);
  }

  stop(): void {
    this.#isRunning = false;
    this.endAll(1001, "server is stopping: reconnect [server_stopping]");
  }

  start(): void {
    this.#isRunning = true;
  }

  block(user: string): void {
    this.blocked.add(user);
    for (const session of [...this.#sessions]) if (session.user === user) session.refuseLogin(blockedReason);
  }

  limit(seconds: number): void {
    this.limitedUntil = Date.now() + seconds * 1_000;
  }

  reset(): void {
    this.stream = new Stream();
    const reason = (subject: string): string => `statuses of ${JSON.stringify(subject)} are missing, as the server's data was reset: subscribe again and read the history [stream_reset]`;
    for (const session of this.#sessions) for (const conversation of this.rooms.keys()) session.revoke(conversation, reason, /^status/);
    this.updateFeeds();
  }
}
