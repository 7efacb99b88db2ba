// The client's own connection: one WebSocket, from its opening to its end. It logs
// in, answers the server's pings, and knows who has subscribed to what. It does not
// come back: each attempt is another one.

import { type Deferred, deferred } from "../deferred.ts";
import { ConnectionError } from "../errors.ts";
import { isLoginRefusal, permissionError, refusedSubject } from "../refusal.ts";
import { Inbox } from "./inbox.ts";
import { connect, type Login, ping, pong, publish, subscribe, unsubscribe } from "./operations.ts";
import { type Event, Parser } from "./parser.ts";
import { moveReason, type OnError, type OnMessage, type Wire } from "./wire.ts";

/** How a connection has ended. */
export interface Ended {
  /** Close code of the WebSocket: RFC 6455, section 7.4.1. */
  readonly code: number;
  readonly reason: string;
  /** The last -ERR that named no subscription and no request, if there was one. */
  readonly line: string;
}

interface Subscribed {
  readonly subject: string;
  readonly onMessage: OnMessage;
  readonly onError: OnError;
}

/** No close frame came. */
const abnormal = 1006;

export class Connection implements Wire {
  readonly #socket: WebSocket;
  readonly #login: Login;
  readonly #parser = new Parser();
  readonly #subscribed = new Map<number, Subscribed>(); // by sid
  readonly #pongs: Deferred<void>[] = []; // in the order of the pings
  readonly #ready = deferred<Ended | undefined>();
  readonly #ended = deferred<Ended>();
  readonly #inbox = new Inbox(
    (...of) => this.subscribe(...of),
    (subject, payload, reply) => this.#send(publish(subject, reply, payload)),
  );
  #lastSid = 0;
  #isGreeted = false;
  #line = "";
  /** The socket has opened: what is there speaks WebSocket. */
  hasOpened = false;
  isClosed = false;
  hasMoved = false;
  canResume = false;
  hasTokenAccess = false;
  accessClaim: string | undefined;
  /** Over HTTP, the server first sees the token with a request. */
  isLoginPending = false;
  receivedAt = 0;

  constructor(socket: WebSocket, login: Login) {
    this.#socket = socket;
    this.#login = login;
    socket.binaryType = "arraybuffer";
    socket.onopen = () => {
      this.hasOpened = true;
    };
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => this.#receive(new Uint8Array(data));
    // A close follows, but for a socket that the page's Content-Security-Policy forbids.
    socket.onerror = () => {
      if (!this.hasOpened) this.#end(abnormal, "");
    };
    socket.onclose = ({ code, reason }: CloseEvent) => this.#end(code, reason);
  }

  /** Resolves when the server has let the client in, or with how it ended before. */
  get ready(): Promise<Ended | undefined> {
    return this.#ready.promise;
  }

  get ended(): Promise<Ended> {
    return this.#ended.promise;
  }

  subscribe(subject: string, onMessage: OnMessage, onError: OnError, after?: string): () => void {
    const sid = ++this.#lastSid;
    this.#subscribed.set(sid, { subject, onMessage, onError });
    this.#send(subscribe(subject, sid, after));
    return () => {
      if (this.#subscribed.delete(sid)) this.#send(unsubscribe(sid));
    };
  }

  ask(subject: string, payload: string, onMessage: OnMessage, onError: OnError): () => void {
    return this.#inbox.ask(subject, payload, onMessage, onError);
  }

  flush(): Promise<void> {
    const answer = deferred<void>();
    if (this.isClosed) answer.reject(lost());
    else this.#pongs.push(answer);
    this.#send(ping);
    return answer.promise;
  }

  /**
   * Ends it at once. The close of a dead network's socket would take the browser up
   * to half a minute, and nobody could reconnect meanwhile.
   */
  abandon(reason: string): void {
    this.#end(abnormal, reason);
  }

  #send(text: string): void {
    if (!this.isClosed) this.#socket.send(text);
  }

  #receive(bytes: Uint8Array): void {
    this.receivedAt = performance.now();
    let events: Event[];
    try {
      events = this.#parser.push(bytes);
    } catch (error) {
      this.#end(abnormal, `the server does not speak NATS: ${(error as Error).message}`);
      return;
    }
    for (const event of events) this.#handle(event);
  }

  #handle(event: Event): void {
    if (this.isClosed) return; // by what came before in the same frame
    switch (event.type) {
      case "info":
        // The HTTP fallback and a shared connection learn these later, and send another INFO.
        this.hasTokenAccess = event.tokenAccess;
        this.accessClaim = event.accessClaim;
        this.isLoginPending = event.loginPending;
        if (this.#isGreeted) break;
        this.#isGreeted = true;
        this.canResume = event.subAfter;
        this.#send(connect(this.#login));
        void this.flush().then(() => this.#ready.resolve(undefined), () => {});
        break;
      case "ping":
        this.#send(pong);
        break;
      case "pong":
        this.#pongs.shift()?.resolve();
        break;
      case "message":
        this.#subscribed.get(event.sid)?.onMessage(event.message);
        break;
      case "error":
        this.#refused(event.text);
        break;
    }
  }

  #refused(text: string): void {
    const refused = refusedSubject(text);
    if (!refused) {
      this.#line = text;
      if (isLoginRefusal(text)) this.#end(abnormal, "");
      return;
    }
    const error = permissionError(text);
    if (refused.isRequest) this.#inbox.end(error, refused.subject);
    for (const [sid, { subject, onError }] of [...this.#subscribed]) {
      if (refused.isRequest || subject !== refused.subject) continue;
      this.#subscribed.delete(sid);
      onError(error);
    }
  }

  #end(code: number, reason: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.hasMoved = reason === moveReason;
    const socket = this.#socket;
    socket.onopen = socket.onmessage = socket.onclose = null;
    try {
      socket.close();
    } catch {
      // It was not even open.
    }
    this.#subscribed.clear();
    for (const answer of this.#pongs.splice(0)) answer.reject(lost());
    this.#inbox.end(lost());
    const ended = { code, reason, line: this.#line };
    this.#ready.resolve(ended);
    this.#ended.resolve(ended);
  }
}

const lost = (): ConnectionError => new ConnectionError("connection_lost", "the connection was lost before the reply arrived");
