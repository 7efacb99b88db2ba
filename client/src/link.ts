// Whether there is a connection, and who is told when it comes and goes. Where the
// connections come from is a matter of the source: dialer.ts opens them, adopted.ts
// follows one of the application's.
//
//   connecting ──▶ connected ──▶ reconnecting ──▶ connected …
//        └──────────────┴──────────────┴──▶ closed, or refused
//
// `offline` is connecting or reconnecting while the browser has no network.

import { type Deferred, deferred, unlessAborted, within } from "./deferred.ts";
import { ClosedError, ConnectionError, type StatuswireError } from "./errors.ts";
import type { ClientEvent, ClientState, Listeners } from "./events.ts";
import type { Wire } from "./nats/wire.ts";

/** Who has something to do when the connection comes and goes. */
export interface Attached {
  connected(wire: Wire): void;
  disconnected(): void;
  /** There will be none any more: the application has closed the client, or it gave up. */
  shut(error: StatuswireError | undefined): void;
}

/** Where the connections come from. It hands them to the link. */
export interface Source {
  /** Tells nobody anything before it has returned. */
  start(): void;
  /** Looks whether the connection lives, or has the next one come sooner; answers whether it does. */
  probe(): Promise<boolean>;
  stop(): void;
}

export class Link {
  readonly #events: Listeners<ClientEvent>;
  readonly #attached: Attached[] = [];
  readonly #closed = deferred<StatuswireError | undefined>();
  readonly #ending = new AbortController();
  readonly #waiting = new Set<Deferred<Wire>>();
  readonly #offline = new ConnectionError("offline", "this device has no network");
  #coming = deferred<void>(); // the next connection
  #state: "connecting" | "connected" | "reconnecting" | "refused" | "closed" = "connecting";
  #reason: StatuswireError | undefined;
  #wire: Wire | undefined;
  #source: Source | undefined;

  constructor(events: Listeners<ClientEvent>) {
    this.#events = events;
  }

  get state(): ClientState {
    const isWaiting = this.#state === "connecting" || this.#state === "reconnecting";
    return isWaiting && globalThis.navigator?.onLine === false ? "offline" : this.#state;
  }

  /** Why there is no connection just now; undefined while there is one, and before the first has failed. */
  get reason(): StatuswireError | undefined {
    return this.state === "offline" ? this.#offline : this.#reason;
  }

  /** The connection, if there is one just now. */
  get wire(): Wire | undefined {
    return this.#wire;
  }

  get isClosed(): boolean {
    return this.#state === "closed" || this.#state === "refused";
  }

  /** There was none yet. */
  get isFirst(): boolean {
    return this.#state === "connecting";
  }

  /** Resolves when there is a connection; rejects when there will be none any more. */
  get connected(): Promise<void> {
    return this.#coming.promise;
  }

  get closed(): Promise<StatuswireError | undefined> {
    return this.#closed.promise;
  }

  /** Goes off at the end: who waits often waits by this, as each wait by a promise stays with it. */
  get ending(): AbortSignal {
    return this.#ending.signal;
  }

  throwIfClosed(): void {
    if (this.isClosed) throw this.#reason ?? new ClosedError("the client is closed");
  }

  /** Waits for the next connection. */
  async next(timeoutMillis: number, signal?: AbortSignal): Promise<Wire> {
    const waiting = deferred<Wire>();
    this.#waiting.add(waiting);
    try {
      const late = (): Error => new ConnectionError("connection_lost", `no connection within ${timeoutMillis} ms`);
      return await within(unlessAborted(waiting.promise, signal), timeoutMillis, late);
    } finally {
      this.#waiting.delete(waiting);
    }
  }

  /** Told in the order of attaching. */
  attach(attached: Attached): void {
    this.#attached.push(attached);
  }

  begin(source: Source): void {
    this.#source = source;
    source.start();
  }

  // By the source.

  up(wire: Wire): void {
    if (this.isClosed) return; // just now
    const again = !this.isFirst;
    this.#wire = wire;
    this.#state = "connected";
    this.#reason = undefined;
    for (const attached of this.#attached) attached.connected(wire);
    for (const waiting of this.#waiting) waiting.resolve(wire);
    this.#coming.resolve();
    this.#events.tell({ type: "connected", again });
  }

  down(error: StatuswireError): void {
    if (this.isClosed) return;
    this.#wire = undefined;
    this.#state = "reconnecting";
    this.#reason = error;
    this.#coming = deferred();
    for (const attached of this.#attached) attached.disconnected();
    this.#events.tell({ type: "disconnected", error });
  }

  /** The next attempt is so far away, as the last one has come to nothing. */
  waits(attempt: number, delayMillis: number, error: StatuswireError): void {
    this.#reason = error;
    this.#events.tell({ type: "reconnecting", attempt, delayMillis, error });
  }

  /** Ends it for good: with an error when it is not the application that wants it. */
  close(error?: StatuswireError): void {
    if (this.isClosed) return;
    this.#state = !error ? "closed" : "refused";
    this.#reason = error;
    this.#wire = undefined;
    const reason = error ?? new ClosedError("the client was closed");
    this.#ending.abort(reason);
    this.#source?.stop();
    for (const attached of this.#attached) attached.shut(error);
    for (const waiting of this.#waiting) waiting.reject(reason);
    this.#coming.reject(reason);
    this.#coming = deferred(); // for who asks later
    this.#coming.reject(reason);
    this.#events.tell({ type: "closed", error });
    this.#closed.resolve(error);
  }
}
