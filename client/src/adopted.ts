// A connection of nats-core that the application has opened, and keeps: it comes back
// by itself, has its own token, and is not closed with the client. Each time that it
// comes back it counts as another one, so that nothing that was missed is overlooked.

import { type Deferred, deferred } from "./deferred.ts";
import { ConnectionError, messageOf, StatuswireError } from "./errors.ts";
import type { Link, Source } from "./link.ts";
import { Inbox } from "./nats/inbox.ts";
import type { Message } from "./nats/message.ts";
import { isAlive, type OnError, type OnMessage, type Wire } from "./nats/wire.ts";
import { permissionError, refusedSubject } from "./refusal.ts";

/** As much of a `NatsConnection` of @nats-io/nats-core as is needed. */
export interface CoreConnection {
  subscribe(subject: string, options: { callback: (error: Error | null, message: Message) => void }): { unsubscribe(): void };
  publish(subject: string, payload: string, options: { reply: string }): void;
  flush(): Promise<void>;
  status(): AsyncIterable<{ readonly type: string }>;
  closed(): Promise<Error | void>;
  isClosed(): boolean;
}

/** How long an answer may take that says whether it lives. What follows is nats-core's. */
const patienceMillis = 4_000;

export class Adopted implements Source {
  readonly #core: CoreConnection;
  readonly #link: Link;
  #wire: CoreWire | undefined;

  constructor(core: CoreConnection, link: Link) {
    this.#core = core;
    this.#link = link;
  }

  start(): void {
    void this.#follow();
    void this.#core.closed().then((error) => {
      this.#down(error ?? undefined);
      this.#link.close(lost(error ?? undefined));
    });
    void Promise.resolve().then(() => {
      if (!this.#core.isClosed()) this.#again();
    });
  }

  stop(): void {
    this.#wire?.end(lost());
    this.#wire = undefined;
  }

  async probe(): Promise<boolean> {
    return !!this.#wire && isAlive(this.#wire, patienceMillis);
  }

  async #follow(): Promise<void> {
    for await (const status of this.#core.status()) {
      if (this.#link.isClosed) return;
      if (status.type === "disconnect") this.#down();
      else if (status.type === "reconnect") this.#again();
      else if ("error" in status) this.#wire?.refused(messageOf(status.error));
    }
  }

  #again(): void {
    this.#down(); // if it was lost already when it was handed in
    if (this.#link.isClosed) return;
    this.#wire = new CoreWire(this.#core);
    this.#link.up(this.#wire);
  }

  #down(cause?: Error): void {
    if (!this.#wire) return;
    const error = lost(cause);
    this.#wire.end(error);
    this.#wire = undefined;
    this.#link.down(error);
  }
}

/** The connection from one reconnect to the next. */
class CoreWire implements Wire {
  readonly #core: CoreConnection;
  readonly #inbox: Inbox;
  readonly #subscribed = new Set<{ unsubscribe(): void }>();
  readonly #flushes = new Set<Deferred<void>>();
  isClosed = false;
  receivedAt = 0;

  constructor(core: CoreConnection) {
    this.#core = core;
    this.#inbox = new Inbox(
      (...of) => this.subscribe(...of),
      (subject, payload, reply) => core.publish(subject, payload, { reply }),
    );
  }

  subscribe(subject: string, onMessage: OnMessage, onError: OnError): () => void {
    const subscribed = this.#core.subscribe(subject, {
      callback: (error, message) => {
        if (this.isClosed) return;
        this.receivedAt = performance.now();
        if (error === null) onMessage(message);
        else onError(permissionError(error.message));
      },
    });
    this.#subscribed.add(subscribed);
    return () => {
      if (this.#subscribed.delete(subscribed)) subscribed.unsubscribe();
    };
  }

  ask(subject: string, payload: string, onMessage: OnMessage, onError: OnError): () => void {
    return this.#inbox.ask(subject, payload, onMessage, onError);
  }

  flush(): Promise<void> {
    const answer = deferred<void>();
    this.#flushes.add(answer);
    void this.#core.flush().then(answer.resolve, answer.reject).finally(() => this.#flushes.delete(answer));
    return answer.promise;
  }

  /** An error of the connection: of a request, perhaps. */
  refused(text: string): void {
    const refused = refusedSubject(text);
    if (refused?.isRequest) this.#inbox.end(permissionError(text), refused.subject);
  }

  /** Leaves nothing behind: nats-core would subscribe again by itself. */
  end(error: StatuswireError): void {
    this.isClosed = true;
    for (const subscribed of this.#subscribed) subscribed.unsubscribe();
    for (const answer of this.#flushes) answer.reject(error);
    this.#inbox.end(error);
  }
}

const lost = (cause?: Error): ConnectionError =>
  new ConnectionError("connection_lost", cause === undefined ? "the connection was lost" : `the connection was lost: ${cause.message}`, { cause });
