// The one connection of a user, for the sockets of many tabs.

import { moveReason } from "../nats/wire.ts";
import { Pacer } from "../pacer.ts";
import { isLoginRefusal, refusedSubject } from "../refusal.ts";
import { Away, awayOf, awaySubject } from "./away.ts";
import { TrunkLogin } from "./login.ts";
import { type Unit, Units } from "./units.ts";

/** How a trunk speaks to its sockets. */
export interface Outlet {
  unit(sockets: readonly string[], unit: Unit, subject?: string): void;
  end(sockets: readonly string[], code: number, reason: string, alone: boolean): void;
  hasTrunkFor(token: string): boolean;
}

interface Feed {
  readonly sid: number;
  readonly sockets: Set<string>;
}

/** What one connection has no room for, and another one may have. */
const isFull = / \[too_many_(categories|subscriptions)\]'$/;

/** Tells a client that data is arriving, although none of it is complete or meant for that client. */
const signOfLife: Unit = { line: "+OK", body: undefined };
const signOfLifeMillis = 100;

export class Trunk {
  readonly login: TrunkLogin;
  readonly sockets = new Set<string>();
  readonly #connection: WebSocket;
  readonly #outlet: Outlet;
  readonly #ended: () => void;
  readonly #feeds = new Map<string, Feed>(); // by the subject that was subscribed to
  readonly #subjects = new Map<string, string>(); // by sid
  readonly #pings: string[][] = []; // who has asked, in order
  readonly #pacer = new Pacer(); // those of the tabs know nothing of each other
  readonly #away = new Away();
  readonly #queue: string[]; // to be sent
  #isSending = true; // not before the server has greeted
  /** The last INFO. Its sockets were greeted without it. */
  #info: Unit | undefined;
  #lastSid = 0;
  readonly #units = new Units();
  readonly #unanswered = new Set<string>(); // sockets that have sent a ping since the last frame
  #signedAt = -Infinity;

  /** Logs in by this line. */
  constructor(connection: WebSocket, connect: string, token: string, outlet: Outlet, ended: () => void) {
    this.login = new TrunkLogin(token);
    this.#connection = connection;
    this.#outlet = outlet;
    this.#ended = ended;
    this.#queue = [connect];
    connection.binaryType = "arraybuffer";
    connection.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      this.#showLife();
      for (const unit of this.#units.push(new Uint8Array(data))) this.#receive(unit);
    };
    connection.onerror = () => {};
    connection.onclose = ({ code, reason }: CloseEvent) => {
      outlet.end([...this.sockets], code, reason, false);
      ended();
    };
  }

  join(socket: string, token: string): void {
    this.sockets.add(socket);
    this.login.join(socket, token);
    if (this.#info) this.#outlet.unit([socket], this.#info);
  }

  #showLife(): void {
    this.#unanswered.clear();
    if (performance.now() - this.#signedAt < signOfLifeMillis) return;
    this.#signedAt = performance.now();
    this.#outlet.unit([...this.sockets], signOfLife);
  }

  /** Whole operations of one socket, without a CONNECT. */
  take(socket: string, lines: string[]): void {
    for (let line = lines.shift(); line !== undefined && this.sockets.has(socket); line = lines.shift()) {
      const [operation, subject = ""] = line.split(" ");
      if (operation === "SUB") this.#subscribe(socket, subject);
      else if (operation === "UNSUB") this.#unsubscribe(socket, subject);
      else if (operation === "PUB") this.#publish(socket, line, lines.shift() ?? "");
      else if (operation === "PING") this.#ping(socket);
    }
    this.#sendAway();
  }

  #publish(socket: string, line: string, payload: string): void {
    const [, subject, reply] = line.split(" ");
    if (subject === "gateway.token") return this.#renew(socket, line, payload);
    const away = subject === awaySubject && awayOf(payload);
    if (!away) return this.#send(`${line}\r\n${payload}`);
    this.#away.report(socket, away);
    this.#sendAway(reply);
  }

  /** A token with another identity must not reach the other tabs. Its client logs in again, with a fresh token. */
  #renew(socket: string, line: string, token: string): void {
    const mustMove = !this.login.isEquivalent(token) && (this.sockets.size > 1 || this.#outlet.hasTrunkFor(token));
    if (mustMove) return this.#dismiss(socket, 1000, moveReason);
    this.login.renew(socket, token);
    this.#send(`${line}\r\n${token}`);
  }

  #dismiss(socket: string, code: number, reason: string): void {
    this.#outlet.unit([socket], signOfLife); // or its client would take the WebSocket for blocked
    this.#outlet.end([socket], code, reason, false);
    this.leave(socket);
  }

  #sendAway(reply?: string): void {
    const publication = this.#away.publication(this.#feeds, reply);
    if (publication !== undefined) this.#send(publication);
  }

  /** A socket has gone. */
  leave(socket: string): void {
    if (!this.sockets.delete(socket)) return;
    this.login.leave(socket);
    // Its client may have found the connection dead, and must not get it again.
    if (this.#unanswered.delete(socket)) this.login.retire();
    for (const subject of [...this.#feeds.keys()]) this.#unsubscribe(socket, subject);
    this.#away.report(socket, []);
    if (this.sockets.size > 0) return this.#sendAway();
    this.#connection.onmessage = this.#connection.onclose = null;
    this.#connection.close();
    this.#ended();
  }

  /** One that was not sent yet does for those who ask now. */
  #ping(socket: string): void {
    this.#unanswered.add(socket);
    if (this.#queue.at(-1) === "PING") {
      this.#pings.at(-1)?.push(socket);
      return;
    }
    this.#pings.push([socket]);
    this.#send("PING");
  }

  #subscribe(socket: string, subject: string): void {
    const feed = this.#feeds.get(subject) ?? { sid: ++this.#lastSid, sockets: new Set() };
    feed.sockets.add(socket);
    this.#away.returned(socket, subject);
    if (this.#feeds.has(subject)) return;
    this.#feeds.set(subject, feed);
    this.#subjects.set(`${feed.sid}`, subject);
    this.#send(`SUB ${subject} ${feed.sid}`);
  }

  #unsubscribe(socket: string, subject: string): void {
    const feed = this.#feeds.get(subject);
    if (feed?.sockets.delete(socket) !== true || feed.sockets.size > 0) return;
    this.#forget(subject, feed);
    this.#send(`UNSUB ${feed.sid}`);
  }

  #forget(subject: string, { sid }: Feed): void {
    this.#feeds.delete(subject);
    this.#subjects.delete(`${sid}`);
  }

  #send(operation: string): void {
    this.#queue.push(operation);
    if (!this.#isSending) void this.#drain();
  }

  async #drain(): Promise<void> {
    this.#isSending = true;
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
      await this.#pacer.take();
      this.#connection.send(`${next}\r\n`);
    }
    this.#isSending = false;
  }

  #receive(unit: Unit): void {
    const [operation, , sid = ""] = unit.line.split(" ");
    if (unit.body !== undefined) {
      const subject = this.#subjects.get(sid);
      if (subject !== undefined) this.#outlet.unit([...(this.#feeds.get(subject)?.sockets ?? [])], unit, subject);
    } else if (operation === "INFO") this.#inform(unit);
    else if (operation === "PING") this.#send("PONG");
    else if (operation === "PONG") this.#outlet.unit(this.#pings.shift() ?? [], unit);
    else if (operation === "-ERR") this.#refused(unit);
  }

  #inform(info: Unit): void {
    if (!this.#info) void this.#drain();
    this.#info = info;
    this.#outlet.unit([...this.sockets], info);
  }

  /** The server has rejected one token. The tabs that have another one try theirs. */
  #rejected(): void {
    this.login.retire();
    for (const socket of this.sockets) if (!this.login.isOwnedBy(socket)) this.#dismiss(socket, 1006, "");
  }

  /** Tells those whom it concerns. One for whom there is no room beside others opens a connection of its own. */
  #refused(unit: Unit): void {
    const text = unit.line.replace(/^-ERR '(.*)'$/, "$1");
    if (isLoginRefusal(text)) this.#rejected();
    const { subject = "", isRequest = true } = refusedSubject(text) ?? {};
    const feed = isRequest ? undefined : this.#feeds.get(subject);
    const sockets = [...(feed?.sockets ?? this.sockets)];
    if (feed !== undefined) this.#forget(subject, feed);
    if (feed === undefined || this.sockets.size === sockets.length || !isFull.test(unit.line)) {
      this.#outlet.unit(sockets, unit);
      return;
    }
    this.#outlet.end(sockets, 1006, "", true);
    for (const socket of sockets) this.leave(socket);
  }
}
