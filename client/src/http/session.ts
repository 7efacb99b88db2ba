// The server's end of a client's socket, where there is none: what the client sends is
// asked for over HTTP, and the answers come as it knows them.

import { identityOf } from "../identity.ts";
import { feedCategories } from "../peer/latest.ts";
import { operationsOf } from "../peer/operations.ts";
import { info, message, ok, pong, refusal, type Sent } from "../peer/units.ts";
import { fieldsOf, isObject, parseJson } from "../status.ts";
import { expiryOf } from "../token.ts";
import { type HistoryMemory, historyOf } from "./history.ts";
import { HttpFeed } from "./latest.ts";
import { bodyOf } from "./lines.ts";
import { HttpRequests, type Refused } from "./requests.ts";
import { Polls } from "./polls.ts";
import { runRouteOf } from "./runs.ts";
import { EventStream, type Following, type Streamed } from "./stream.ts";

/** The client's side. */
export interface Client {
  deliver(bytes: Uint8Array): void;
  end(code: number, reason: string): void;
}

/** What outlives a session. */
export interface Memory extends HistoryMemory {
  /** What a login was refused for: the next one asks it first, as a login alone asks nothing. */
  suspect: string | undefined;
  /** What is between lets an answer through only when it has ended: there are no streams. */
  isHeldBack: boolean;
  /** How long a stream may take to begin. */
  readonly patienceMillis: number;
}

/** How often it is looked who is present: nothing tells of changes over HTTP. */
const presenceMillis = 20_000;

/** A stream that is well says something every 25 s at least. */
const silenceMillis = 40_000;
const silenceCheckMillis = 2_000;

const grantExpired = 20202;

const connectionLimits = ["too_many_connections_per_user", "too_many_connections_per_address", "too_many_upgrades_per_address"];

export class HttpSession {
  readonly #client: Client;
  readonly #memory: Memory;
  readonly #ending = new AbortController();
  readonly #requests: HttpRequests;
  readonly #subjects = new Map<string, string>(); // by sid
  readonly #streams = new Map<string, Following>(); // by conversation
  readonly #feeds = new Map<string, HttpFeed>(); // latest feeds, by sid
  readonly #watches = new Map<string, ReturnType<typeof setInterval>>(); // of who is present, by conversation
  readonly #silenceCheck = setInterval(() => this.#endIfSilent(), silenceCheckMillis);
  #done: Promise<unknown> = Promise.resolve(); // what was sent before has taken effect

  constructor(address: string, client: Client, memory: Memory) {
    this.#client = client;
    this.#memory = memory;
    this.#requests = new HttpRequests(address, this.#ending.signal, () => this.greet());
  }

  /** Only the first INFO makes the client log in. `login_pending` is no field of the server. */
  greet(): void {
    const { hasLoggedIn, hasTokenAccess, accessClaim } = this.#requests;
    this.#deliver(info("", { login_pending: !hasLoggedIn, token_access: hasTokenAccess, access_claim: accessClaim }));
  }

  receive(text: string): void {
    for (const { name, words, rest, payload } of operationsOf(text)) {
      const [first = "", second = ""] = words;
      if (name === "CONNECT") this.#after(this.#logIn(parseJson(rest)));
      if (name === "SUB") this.#subscribe(first, second);
      if (name === "UNSUB") this.#unsubscribe(first);
      if (name === "PUB") this.#answer(first, second, payload).catch(() => this.#end(1006, ""));
      if (name === "PING") void this.#done.then(() => this.#pong());
    }
  }

  stop(): void {
    this.#ending.abort();
    clearInterval(this.#silenceCheck);
    for (const stream of [...this.#streams.values(), ...this.#feeds.values()]) stream.stop();
    for (const timer of this.#watches.values()) clearInterval(timer);
  }

  /** Nobody tells of a network that has fallen silent, or has changed while the machine slept: then there is no answer. */
  #endIfSilent(): void {
    const isSilent = [...this.#streams.values(), ...this.#feeds.values()].some(({ heardAt }) => Math.abs(Date.now() - heardAt) > silenceMillis);
    if (isSilent) this.#end(1006, "");
  }

  #pong(): void {
    this.#endIfSilent();
    this.#deliver(pong);
  }

  #after(act: Promise<unknown>): void {
    this.#done = Promise.all([this.#done, act]);
  }

  #deliver(bytes: Uint8Array): void {
    if (!this.#ending.signal.aborted) this.#client.deliver(bytes);
  }

  #end(code: number, reason: string): void {
    if (this.#ending.signal.aborted) return;
    this.stop();
    this.#client.end(code, reason);
  }

  async #logIn(fields: unknown): Promise<void> {
    const token = isObject(fields) ? fields.auth_token : undefined;
    this.#requests.token = typeof token === "string" ? token : undefined;
    const { suspect } = this.#memory;
    if (suspect === undefined) return;
    if (await this.#ask(suspect)) this.#memory.suspect = undefined;
  }

  /** Asks for something. What ends the login, or finds no server, ends the session. */
  async #ask(path: string): Promise<Response | Refused | undefined> {
    const answer = await this.#requests.get(path).catch(() => undefined);
    if (answer === undefined) this.#end(1006, "");
    else if (!(answer instanceof Response) && this.#isEnd(answer, path)) return undefined;
    return answer;
  }

  /** Ends the session for what is refused to the login, or for the number of connections. */
  #isEnd({ code, errCode, reason = "", tagged }: Refused, path: string): boolean {
    if (code === 429 && connectionLimits.includes(reason)) {
      this.#end(1013, tagged);
      return true;
    }
    if (code !== 401) return false;
    this.#memory.suspect = path;
    const hasExpiredSince = reason === "token_expired" && this.#requests.hasLoggedIn;
    if (errCode === grantExpired || hasExpiredSince) {
      this.#end(1000, "grant expired: reconnect with a fresh token [expired]");
      return true;
    }
    this.#deliver(refusal(`Authorization Violation: ${tagged}`));
    this.#end(1008, "authorization violation");
    return true;
  }

  // Subscriptions.

  #subscribe(subject: string, sid: string): void {
    this.#subjects.set(sid, subject);
    const [kind, conversation = ""] = subject.split(".");
    if (kind === "latest") this.#followLatest(subject, sid);
    if (kind === "status") this.#after(this.#show(conversation));
    if (kind !== "presence" || this.#watches.has(conversation)) return;
    this.#watches.set(conversation, setInterval(() => void this.#watch(conversation), presenceMillis));
  }

  #unsubscribe(sid: string): void {
    const [kind, conversation = ""] = (this.#subjects.get(sid) ?? "").split(".");
    this.#subjects.delete(sid);
    this.#feeds.get(sid)?.stop();
    this.#feeds.delete(sid);
    if (kind === "status") void this.#show(conversation);
    if (kind !== "presence") return;
    clearInterval(this.#watches.get(conversation));
    this.#watches.delete(conversation);
  }

  #followLatest(subject: string, sid: string): void {
    const refused = (why: Refused): void => {
      this.#unsubscribe(sid);
      if (this.#isEnd(why, "../latest?follow=false")) return;
      const reason = why.code === 404 && why.reason === undefined ? "a proxy does not forward /v1/latest [not_granted]" : why.tagged;
      if (why.code === 503) this.#end(1013, reason);
      else this.#deliver(refusal(`Permissions Violation for Subscription to "${subject}": ${reason}`));
    };
    const takers = { event: (payload: string): void => this.#send({ subject, payload }), refused, lost: (): void => this.#end(1006, "") };
    this.#feeds.set(sid, new HttpFeed(this.#requests, feedCategories(subject), this.#memory, takers));
  }

  /** Has the stream of a conversation bring what is subscribed to, when the script that changes it has ended. */
  async #show(conversation: string): Promise<void> {
    await Promise.resolve();
    const prefix = `status.${conversation}.`;
    const categories = [...this.#subjects.values()].filter((subject) => subject.startsWith(prefix)).map((subject) => subject.slice(prefix.length));
    let stream = this.#streams.get(conversation);
    if (categories.length === 0) {
      stream?.stop();
      this.#streams.delete(conversation);
      return;
    }
    const takers = {
      status: (status: Streamed): void => this.#tell(conversation, status),
      deleted: (upTo: string): void => this.#tellDeletion(prefix, upTo),
      progress: (): void => this.#deliver(ok),
      refused: (why: Refused): void => this.#refused(conversation, why),
      lost: (): void => this.#end(1006, ""),
    };
    const { isHeldBack, patienceMillis } = this.#memory;
    stream ??= isHeldBack ? new Polls(this.#requests, conversation, takers) : new EventStream(this.#requests, conversation, takers, patienceMillis);
    this.#streams.set(conversation, stream);
    const wanted = categories.includes("*") ? undefined : categories;
    if ((await stream.show(wanted)) || this.#streams.get(conversation) !== stream) return;
    stream.stop();
    this.#streams.delete(conversation);
    this.#memory.isHeldBack = true;
    await this.#show(conversation);
  }

  #tell(conversation: string, { category, sequence, payload, truncated }: Streamed): void {
    const headers = { "Nats-Sequence": sequence, ...(truncated === undefined ? {} : { "Status-Truncated": truncated }) };
    this.#send({ subject: `status.${conversation}.${category}`, headers, payload });
  }

  #tellDeletion(prefix: string, upTo: string): void {
    for (const [sid, subject] of this.#subjects) {
      if (subject.startsWith(prefix)) this.#deliver(message(sid, { subject, headers: { "Status-Deleted": upTo }, payload: "" }));
    }
  }

  #refused(conversation: string, why: Refused): void {
    this.#streams.delete(conversation);
    if (this.#isEnd(why, `${conversation}/history?limit=1`)) return;
    if (why.code === 503) {
      this.#end(1013, why.tagged);
      return;
    }
    for (const [sid, subject] of [...this.#subjects]) {
      if (!subject.startsWith(`status.${conversation}.`)) continue;
      this.#subjects.delete(sid);
      this.#deliver(refusal(`Permissions Violation for Subscription to "${subject}": ${why.tagged}`));
    }
  }

  async #watch(conversation: string): Promise<void> {
    const answer = await this.#ask(conversation);
    if (!(answer instanceof Response)) return;
    const { presence } = (await answer.json().catch(() => ({}))) as { presence?: unknown };
    this.#send({ subject: `presence.${conversation}`, payload: JSON.stringify({ version: Date.now(), after: 0, reset: true, joins: presence, leaves: [] }) });
  }

  /** To each subscription that covers the subject. */
  #send(sent: Sent): void {
    const wildcard = sent.subject.replace(/[^.]+$/, "*");
    for (const [sid, subject] of this.#subjects) if (subject === sent.subject || subject === wildcard) this.#deliver(message(sid, sent));
  }

  // Requests.

  async #answer(subject: string, reply: string, payload: string): Promise<void> {
    const say = (text: string): void => this.#send({ subject: reply, payload: text });
    const [, conversation = "", what] = /^edge\.([^.]+)\.(join|presence|history|run)$/.exec(subject) ?? [];
    if (subject === "gateway.token") say(JSON.stringify(await this.#renew(payload)));
    else if (subject === "gateway.subscriptions") say(JSON.stringify({ subscriptions: [...this.#subjects].map(([sid, of]) => ({ subject: of, sid })), limits: {} }));
    else if (what === "history") await this.#history(conversation, reply, parseJson(payload));
    else if (what === "run") say(await this.#run(conversation, payload, reply));
    else if (what !== undefined) {
      const text = await this.#read(reply, conversation);
      const { presence: members, presence_truncated: truncated, error } = (parseJson(text) ?? {}) as Record<string, unknown>;
      say(what === "join" || error !== undefined ? text : JSON.stringify({ members, truncated }));
    }
  }

  #run(conversation: string, payload: string, reply: string): Promise<string> {
    const { path, body } = runRouteOf(payload);
    return this.#read(reply, `${conversation}/${path}`, body);
  }

  /** The body of an answer or a refusal. Its progress is reported to `reply`, so that the request does not time out. */
  async #read(reply: string, path: string, body = ""): Promise<string> {
    const answer = await this.#requests.get(path, { body });
    if (answer instanceof Response) return bodyOf(answer, () => this.#send({ subject: reply, headers: {}, status: " 100 Continue", payload: "" }));
    this.#isEnd(answer, `${path.split("/")[0]}/history?limit=1`);
    return answer.text;
  }

  /** The next requests have this token, and so have the streams that are opened by then. */
  async #renew(token: string): Promise<object> {
    const { token: old = "" } = this.#requests;
    const ends = expiryOf(token);
    const left = ends === undefined ? undefined : await this.#requests.leftUntil(ends);
    const isNewAccess = this.#requests.hasTokenAccess && token !== old;
    const refused = isNewAccess && (await this.#refusalOf(token));
    if (refused) return fieldsOf(parseJson(refused.text));
    this.#requests.token = token;
    // A stream keeps the access of the token that opened it.
    const hasOtherClaims = isNewAccess && identityOf(token) !== identityOf(old);
    if (hasOtherClaims) for (const stream of this.#streams.values()) stream.reopen();
    // With the same claims, a later token has the ids that were deleted since the old one.
    if (isNewAccess) for (const feed of this.#feeds.values()) feed.reopen();
    if (ends === undefined) return { user_unchecked: true };
    return { user_unchecked: true, expires: new Date(ends).toISOString(), expires_in: left === undefined ? undefined : Math.floor(left / 1_000) };
  }

  /** Has the server check a token, by the one request that needs no conversation. */
  async #refusalOf(token: string): Promise<Refused | undefined> {
    const answer = await this.#requests.get("../latest?follow=false&categories=error", { token });
    if (!(answer instanceof Response)) return answer.code === 401 || answer.code === 503 ? answer : undefined;
    void answer.body?.cancel().catch(() => {});
    return undefined;
  }

  async #history(conversation: string, reply: string, query: unknown): Promise<void> {
    const read = (parameters: URLSearchParams): Promise<string> => this.#read(reply, `${conversation}/history?${parameters}`);
    for await (const sent of historyOf(fieldsOf(query), this.#memory, read)) this.#send({ subject: reply, ...sent });
  }
}
