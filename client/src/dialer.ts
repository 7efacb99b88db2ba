// Opens connections: the first one, and the next one whenever there is none.
//
// Each attempt is a connection of its own. So each end has its reason, a socket that
// does not answer is left behind at once instead of being closed politely, requests
// fail when their socket does, and nothing that was written for one socket goes out
// on the next.

import { backoffMillis } from "./backoff.ts";
import type { Credential, Issued } from "./credential.ts";
import { deferred, unlessAborted, within } from "./deferred.ts";
import { AuthenticationError, messageOf, RequestError, type StatuswireError, UnavailableError } from "./errors.ts";
import type { Link, Source } from "./link.ts";
import { Connection, type Ended } from "./nats/connection.ts";
import { isAlive } from "./nats/wire.ts";
import { noPage, type Settings } from "./options.ts";
import { closeError, noAnswer } from "./refusal.ts";
import { isRefused, Rejections } from "./rejections.ts";
import { whyNotOpened, withSlash } from "./upgrade.ts";
import { onWake } from "./wake.ts";

/** A connection that lasted so long was a good one: the next wait is short again. */
const steadyMillis = 10_000;
/** A page that wakes up does not wait for the next attempt, but leaves so much between two. */
const hurryMillis = 1_000;
/** How long a page that wakes up waits for an answer. */
const wakeTimeoutMillis = 4_000;
/** How long a token that is not valid yet is retried before the application is asked for another. */
const earlyTokenMillis = 300_000;

export class Dialer implements Source {
  readonly #settings: Settings;
  readonly #credential: Credential;
  readonly #link: Link;
  #open: Connection | undefined; // or on its way to be
  #probing: Promise<boolean> | undefined; // settles at the latest when its connection ends
  #pinger: ReturnType<typeof setTimeout> | undefined;
  #rejections = new Rejections(false);
  #hurry = (): void => {};
  #endWake = (): void => {};

  constructor(settings: Settings, credential: Credential, link: Link) {
    this.#settings = settings;
    this.#credential = credential;
    this.#link = link;
  }

  start(): void {
    this.#endWake = onWake(() => void this.probe());
    void this.#run();
  }

  stop(): void {
    clearInterval(this.#pinger);
    this.#endWake();
    this.#open?.abandon("the client was closed");
  }

  /** Asks the server for a sign of life, and opens another connection if none comes. False if there is none. */
  async probe(timeoutMillis = wakeTimeoutMillis): Promise<boolean> {
    this.#hurry();
    const open = this.#open;
    if (!open || this.#link.wire !== open) return false;
    const alive = await (this.#probing ??= isAlive(open, timeoutMillis));
    this.#probing = undefined;
    if (!alive) open.abandon(noAnswer);
    return alive;
  }

  async #run(): Promise<void> {
    const urls = [...this.#settings.urls];
    const link = this.#link;
    if (urls.includes(noPage)) {
      await Promise.resolve(); // `start` tells nobody anything
      return link.close(new RequestError("bad_request", "a path needs a page: expected wss://host"));
    }
    let attempt = 0;
    let hasLoggedIn = false;
    for (let turn = 0; !link.isClosed; turn++) {
      const began = performance.now();
      const kept = this.#credential.current;
      let issued: Issued | undefined;
      let failure: StatuswireError;
      try {
        issued = kept ?? (await this.#credential.fresh());
        if (link.isClosed) return;
        this.#rejections.check(issued?.token);
        const open = await this.#dialEitherPath(urls, turn % urls.length, issued?.token);
        this.#credential.keep(issued);
        failure = await this.#follow(open);
        const wasSteady = performance.now() - began >= steadyMillis;
        if (wasSteady) attempt = 0;
        hasLoggedIn ||= !open.isLoginPending || wasSteady || !isRefused(failure);
        this.#rejections = new Rejections(hasLoggedIn);
      } catch (error) {
        failure = error as StatuswireError;
      }
      if (failure.kind === "token_not_yet_valid") {
        // This token will become valid; a fresh one would be just as early.
        if (kept === undefined) this.#credential.keep(issued, Date.now() + earlyTokenMillis);
      } else if (failure instanceof AuthenticationError || failure.kind === "grant_expired") this.#credential.drop();
      const isRejected = isRefused(failure);
      if (isRejected && kept !== undefined) continue; // at once, with a fresh token
      const reason = isRejected ? !this.#credential.isFixed && this.#rejections.add(issued?.token, failure) : failure;
      if (!reason || this.#isFinal(failure)) link.close(failure);
      else if (!link.isClosed) await this.#wait(began, attempt++, reason, isRejected);
    }
  }

  /** Whether only somebody else can mend it. An origin that was allowed before may be so again. */
  #isFinal(failure: StatuswireError): boolean {
    if (failure instanceof RequestError || failure.kind === "logged_out") return true;
    return this.#link.isFirst && (!this.#settings.waitOnFirstConnect || failure.kind === "origin_not_allowed");
  }

  /** Dials one of the URLs, then with a last slash if only its WebSocket is unreachable. The form that works replaces it. */
  async #dialEitherPath(urls: string[], index: number, token: string | undefined): Promise<Connection> {
    const url = urls[index] as string;
    try {
      return await this.#dial(url, token);
    } catch (error) {
      if ((error as StatuswireError).kind !== "websocket_blocked" || withSlash(url) === url || this.#link.isClosed) throw error;
      const open = await this.#dial(withSlash(url), token);
      urls[index] = withSlash(url);
      return open;
    }
  }

  /** Opens a connection and logs in. */
  async #dial(url: string, token: string | undefined): Promise<Connection> {
    const { open, name, timeoutMillis } = this.#settings;
    let connection: Connection;
    try {
      connection = new Connection(open(url), { name, token });
    } catch (cause) {
      throw new RequestError("bad_request", `this page cannot open ${url}: ${messageOf(cause)}`, { cause });
    }
    this.#open = connection;
    try {
      const late = (): Error => new UnavailableError("timeout", `${url} did not respond within ${timeoutMillis} ms`);
      const ended = await within(connection.ready, timeoutMillis, late, connection);
      if (!ended) return connection;
      if (connection.hasOpened) throw endError(ended);
      throw await whyNotOpened(url, timeoutMillis, this.#link.ending);
    } catch (error) {
      connection.abandon("the login failed");
      this.#open = undefined;
      throw error;
    }
  }

  /** Hands a connection on, and answers at its end why it has ended. */
  async #follow(open: Connection): Promise<StatuswireError> {
    this.#pingLater(open);
    this.#link.up(open);
    const failure = endError(await open.ended);
    clearInterval(this.#pinger);
    this.#open = undefined;
    this.#link.down(failure);
    return failure;
  }

  async #wait(began: number, attempt: number, error: StatuswireError, isRejected: boolean): Promise<void> {
    const since = Date.now();
    const least = error.retryAfterMillis ?? 0;
    const delayMillis = Math.round(least + backoffMillis(this.#settings.reconnect, attempt, Math.random()));
    const { promise, resolve } = deferred<void>();
    let timer = setTimeout(resolve, delayMillis);
    this.#hurry = () => {
      if (least > 0) return; // the server wants to be left alone
      clearTimeout(timer);
      timer = setTimeout(resolve, Math.max(0, began + hurryMillis - performance.now()));
    };
    this.#link.waits(attempt + 1, delayMillis, error);
    await unlessAborted(promise, this.#link.ending).catch(() => {});
    clearTimeout(timer);
    this.#hurry = () => {};
    this.#rejections.waited(Date.now() - since, delayMillis, isRejected);
  }

  /** A timer that is late, because the machine slept, asks at once when it wakes up. */
  #pingLater(open: Connection): void {
    this.#pinger = setInterval(() => {
      // The server's own ping waits behind a download too, so it needs other input meanwhile.
      if (this.#probing) void open.flush();
      else void this.probe(this.#settings.timeoutMillis);
    }, this.#settings.pingIntervalMillis);
  }
}

const endError = ({ code, reason, line }: Ended): StatuswireError => closeError(code, reason, line);
