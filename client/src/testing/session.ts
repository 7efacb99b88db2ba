// One connection at its server's end: what the client sends, and what it gets for it.

import { notGranted, publishAdvice, subscribeAdvice } from "./advice.ts";
import { claimsOf, expiryOf } from "../token.ts";
import { untag } from "../refusal.ts";
import { isObject, parseJson } from "../status.ts";
import { version } from "../nats/operations.ts";
import { feedCategories, FeedChanges } from "../peer/latest.ts";
import { operationsOf } from "../peer/operations.ts";
import { info, message, ok, pong, refusal, type Sent } from "../peer/units.ts";
import type { Crowd } from "./crowd.ts";
import { previewOf } from "./preview.ts";
import { runsRefusal } from "./runs.ts";
import type { MemorySocket, Peer } from "./socket.ts";
import type { Query, Stored, Stream } from "./stream.ts";

export interface Room {
  readonly users: Set<string>;
  readonly categories: readonly string[];
  readonly crowd: Crowd;
  title: string;
}

/** What all connections share. */
export interface House {
  readonly rooms: ReadonlyMap<string, Room>;
  readonly stream: Stream;
  readonly blocked: ReadonlySet<string>;
  /** Until then subscriptions are refused for their number, by this machine's clock. */
  readonly limitedUntil: number;
  /** Somebody listens to this conversation, or no longer. */
  moved(conversation: string): void;
  left(session: Session): void;
}

interface Subscription {
  readonly subject: string;
  delivered: number;
  /** Of a latest feed. */
  readonly changes?: FeedChanges;
}

const hourMillis = 3_600_000;
const tooManyChanges = (seconds: number): string =>
  `more than 30 subscription changes within a minute: try again in ${seconds} s [too_many_subscription_changes retry_after=${seconds}]`;
const notTheirs = (conversation: string): string => `[not_theirs] conversation ${JSON.stringify(conversation)} is not found or not yours`;

export class Session implements Peer {
  readonly #house: House;
  readonly #socket: MemorySocket;
  readonly #subscriptions = new Map<string, Subscription>(); // by sid
  #isVerbose = false;
  user: string | undefined;

  constructor(house: House, socket: MemorySocket) {
    this.#house = house;
    this.#socket = socket;
    socket.deliver(info(version, { sub_after: true }));
  }

  receive(text: string): void {
    for (const { name, words, rest, payload } of operationsOf(text)) {
      if (name === "CONNECT") this.#login(parseJson(rest));
      if (this.user === undefined) continue;
      if (name === "PING") this.#socket.deliver(pong);
      if (name === "SUB" && words[2] === "AFTER") this.#subscribeAfter(words[0] ?? "", words[1] ?? "");
      else if (name === "SUB") this.#subscribe(words[0] ?? "", words.at(-1) ?? "");
      if (name === "UNSUB") this.#unsubscribe(words[0] ?? "");
      if (name === "PUB") this.#answer(words[0] ?? "", words[1] ?? "", payload);
    }
  }

  left(): void {
    this.#house.left(this);
    for (const { subject } of this.#subscriptions.values()) this.#house.moved(conversationOf(subject));
    this.#subscriptions.clear();
  }

  /** Ends it as the server does, or with 1006 as the network does. */
  end(code: number, reason: string): void {
    this.#socket.end(code, reason);
    this.left();
  }

  refuseLogin(reason: string): void {
    this.#socket.deliver(refusal(`Authorization Violation: ${reason}`));
    this.end(1008, `authorization violation [${untag(reason).code}]`);
  }

  listensTo(conversation: string): boolean {
    return [...this.#subscriptions.values()].some(({ subject }) => conversationOf(subject) === conversation);
  }

  /** Sends it to each subscription that covers its subject. */
  send(sent: Sent): void {
    for (const [sid, subscription] of this.#subscriptions) {
      const { subject } = subscription;
      if (subject !== sent.subject && subject !== sent.subject.replace(/[^.]+$/, "*")) continue;
      subscription.delivered++;
      this.#socket.deliver(message(sid, sent));
    }
  }

  /** Sends each latest feed what has changed, without the real server's conflation and limit. */
  updateFeeds(): void {
    for (const { subject, changes } of this.#subscriptions.values()) {
      if (changes === undefined) continue;
      changes.restart();
      for (const [conversation, { categories, title }] of this.#house.rooms) {
        if (!this.#mayEnter(conversation)) continue;
        const wanted = feedCategories(subject);
        const stored = (wanted.length > 0 ? wanted : categories).flatMap((category) => this.#house.stream.newest(conversation, category) ?? []);
        const [last] = stored.sort((a, b) => b.sequence - a.sequence);
        const event = last ? { type: "status", conversation, seq: last.sequence, subject: subjectOf(last), status: last.body } : { type: "empty", conversation };
        changes.take(JSON.stringify({ ...event, title: title || undefined, preview: previewOf(this.#house.stream.of(conversation)) }));
      }
      changes.take(JSON.stringify({ type: "ready", conversation: null, truncated: false, limit: 200 }));
    }
  }

  /** Ends subscriptions of a conversation, all or those of statuses. */
  revoke(conversation: string, reason: (subject: string) => string, what = /^/): void {
    for (const [sid, { subject }] of [...this.#subscriptions]) {
      if (conversationOf(subject) !== conversation || !what.test(subject)) continue;
      this.#subscriptions.delete(sid);
      this.#refuse("Subscription", subject, reason(subject));
    }
    this.#house.moved(conversation);
  }

  #login(fields: unknown): void {
    const { auth_token: token, verbose } = isObject(fields) ? fields : {};
    const refused = this.#refusalOf(token);
    if (refused !== undefined) {
      this.refuseLogin(refused);
      return;
    }
    this.user = userOf(token as string);
    this.#isVerbose = verbose === true;
    this.#confirm();
  }

  #refusalOf(token: unknown): string | undefined {
    if (typeof token !== "string" || token === "") return "no token: put your application's token into the connection's token option [no_token]";
    if ((expiryOf(token) ?? Infinity) <= Date.now()) return "token expired: get a fresh one [token_expired]";
    return this.#house.blocked.has(userOf(token)) ? blockedReason : undefined;
  }

  /** Behaves as a server whose replay cache does not cover the position, so the client reads the history. */
  #subscribeAfter(subject: string, sid: string): void {
    this.#subscribe(subject, sid);
    if (this.#subscriptions.has(sid)) this.#socket.deliver(message(sid, { subject, headers: {}, status: " 409 Not Resumed", payload: "" }));
  }

  #subscribe(subject: string, sid: string): void {
    this.#confirm();
    const [, kind, conversation = "", category] = /^(status|presence)\.([^.]+)(?:\.([^.]+))?$/.exec(subject) ?? [];
    if (subject.startsWith("_INBOX.")) {
      this.#subscriptions.set(sid, { subject, delivered: 0 });
      return;
    }
    if (subject.startsWith("latest.@")) {
      this.#subscriptions.set(sid, { subject, delivered: 0, changes: new FeedChanges((payload) => this.send({ subject, payload })) });
      this.updateFeeds();
      return;
    }
    if ((kind === "status") !== (category !== undefined) || kind === undefined) {
      this.#refuse("Subscription", subject, notGranted(subscribeAdvice(subject)));
      return;
    }
    const waitMillis = this.#house.limitedUntil - Date.now();
    if (!this.#mayEnter(conversation)) this.#refuse("Subscription", subject, notTheirs(conversation));
    else if (waitMillis > 0) this.#refuse("Subscription", subject, tooManyChanges(Math.ceil(waitMillis / 1_000)));
    else this.#subscriptions.set(sid, { subject, delivered: 0 });
    this.#house.moved(conversation);
  }

  #unsubscribe(sid: string): void {
    this.#confirm();
    const { subject = "" } = this.#subscriptions.get(sid) ?? {};
    this.#subscriptions.delete(sid);
    this.#house.moved(conversationOf(subject));
  }

  // Requests.

  #answer(subject: string, reply: string, payload: string): void {
    this.#confirm();
    const [, conversation = "", what] = /^edge\.([^.]+)\.(join|history|presence|run)$/.exec(subject) ?? [];
    const room = this.#house.rooms.get(conversation);
    if (subject === "gateway.subscriptions") this.#say(reply, this.#usage());
    else if (subject === "gateway.token") this.#say(reply, this.#renew(payload));
    else if (what === undefined) this.#refuse("Publish", subject, notGranted(publishAdvice(subject)));
    else if (what === "run") this.#say(reply, runsRefusal);
    else if (room === undefined || !this.#mayEnter(conversation)) this.#refuse("Publish", subject, notTheirs(conversation));
    else if (what === "join") this.#say(reply, this.#join(conversation, room));
    else if (what === "presence") this.#say(reply, { conversation, users: room.crowd.members.length, members: room.crowd.members });
    else this.#history(conversation, reply, (parseJson(payload) ?? {}) as Query);
  }

  #join(conversation: string, { categories, crowd }: Room): object {
    const { stream } = this.#house;
    const last = categories.flatMap((category) => stream.newest(conversation, category) ?? []).sort((a, b) => a.sequence - b.sequence);
    const statuses = last.map((one) => ({ seq: one.sequence, subject: subjectOf(one), status: one.body }));
    const limits = { categories: 600, changes_per_minute: 30, subscriptions: 256, payload_bytes: 65_536, categories_per_conversation: 10 };
    return { conversation, categories, limits, presence: crowd.members, epoch: stream.epoch, snapshot: { up_to_seq: stream.last, statuses } };
  }

  #history(conversation: string, reply: string, query: Query): void {
    const { stream } = this.#house;
    if (!stream.has(query)) {
      const whose = query.epoch === undefined || query.epoch === stream.epoch ? "above the stream's last sequence, so its data was reset" : "from another epoch, so the server's data was reset";
      const description = `the position is ${whose}: discard all positions and start over`;
      const headers = { "Nats-Service-Error": description, "Nats-Service-Error-Code": "409" };
      this.send({ subject: reply, headers, payload: JSON.stringify({ error: { code: 409, err_code: 20121, description } }) });
      return;
    }
    const { statuses, nextAfter, more, older, truncated } = stream.find(conversation, query);
    const gap = truncated === undefined ? {} : { "Status-Truncated": `${truncated}` };
    const notices = older ? { ...gap, "Status-Older": "true" } : gap;
    for (const [i, one] of statuses.entries()) {
      const headers = { ...one.headers, "Nats-Subject": subjectOf(one), "Nats-Time-Stamp": one.storedAt.toISOString(), ...(i === 0 ? { ...notices, "Status-Epoch": stream.epoch } : {}) };
      this.send({ subject: reply, headers, payload: JSON.stringify(one.body) });
    }
    const headers = { "Status-Count": `${statuses.length}`, "Status-Epoch": stream.epoch, "Status-Next-After": `${nextAfter}`, ...(more ? { "Status-More": "true" } : {}), ...notices };
    this.send({ subject: reply, headers, status: " 204 EOB", payload: "" });
  }

  #renew(token: string): object {
    const refused = this.#refusalOf(token) ?? (userOf(token) === this.user ? undefined : "the fresh token is another user's: open another connection for that user [token_other_user]");
    if (refused !== undefined) {
      const { message, code } = untag(refused);
      return { error: { code: 401, err_code: 20201, description: message, reason: code } };
    }
    const ends = expiryOf(token) ?? Date.now() + hourMillis;
    return { expires: new Date(ends).toISOString(), expires_in: Math.floor((ends - Date.now()) / 1_000) };
  }

  #usage(): object {
    const subscriptions = [...this.#subscriptions].map(([sid, { subject, delivered }]) => ({ subject, sid, delivered }));
    const covered = new Set(subscriptions.flatMap(({ subject }) => {
      const { categories = [] } = (subject.startsWith("status.") && this.#house.rooms.get(conversationOf(subject))) || {};
      return subject.endsWith(".*") ? categories.map((name) => subject.replace("*", name)) : categories.length > 0 ? [subject] : [];
    }));
    const conversations = [...covered].map(conversationOf);
    const fullest = Math.max(0, ...conversations.map((one) => conversations.filter((other) => other === one).length));
    const usage = (limit: number, used: number): object => ({ limit, used, left: limit - used });
    return {
      subscriptions: subscriptions.sort((a, b) => (a.subject < b.subject ? -1 : 1)),
      limits: {
        categories: usage(600, covered.size),
        categories_per_conversation: usage(10, fullest),
        subscriptions: usage(256, subscriptions.length),
        operations: usage(100, 0),
        subscription_changes: usage(30, 0),
        grant_changes: usage(120, 0),
      },
    };
  }

  #say(reply: string, answer: object): void {
    this.send({ subject: reply, payload: JSON.stringify(answer) });
  }

  #refuse(what: "Subscription" | "Publish", subject: string, reason: string): void {
    this.#socket.deliver(refusal(`Permissions Violation for ${what} to "${subject}": ${reason}`));
  }

  #mayEnter(conversation: string): boolean {
    return this.user !== undefined && this.#house.rooms.get(conversation)?.users.has(this.user) === true;
  }

  #confirm(): void {
    if (this.#isVerbose) this.#socket.deliver(ok);
  }
}

export const blockedReason = "user blocked: contact the operator of this service [user_blocked]";

/** Of a JWT its subject; any other token is the user's name. */
function userOf(token: string): string {
  const subject = claimsOf(token)?.sub;
  return typeof subject === "string" ? subject : token;
}

const subjectOf = ({ conversation, category }: Stored): string => `status.${conversation}.${category}`;

/** "" for an inbox. */
const conversationOf = (subject: string): string => /^(?:status|presence)\.([^.]+)/.exec(subject)?.[1] ?? "";
