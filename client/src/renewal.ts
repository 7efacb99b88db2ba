// Hands in a fresh token while the connection stays: before the old one ends, when the
// application asks for it, and when a conversation is refused that a newer token may list.
//
// Times are of this machine's clock, which may be hours off. So the server says for
// how long a login holds; what a token says itself is believed only until then.

import { type Credential, type Issued, nextOrder } from "./credential.ts";
import { pause } from "./deferred.ts";
import { LimitError, type StatuswireError, UnavailableError } from "./errors.ts";
import type { ClientEvent, Listeners } from "./events.ts";
import { identityOf } from "./identity.ts";
import type { Attached, Link } from "./link.ts";
import type { Wire } from "./nats/wire.ts";
import type { Remedy, Requests } from "./request.ts";
import { fieldsOf } from "./status.ts";
import { expiryOf, renewInMillis, retryInMillis } from "./token.ts";

/**
 * When the server is asked how long the login holds: not at once, so that the
 * clients of a restarted server catch up first. A login may end before its token.
 */
const learnAfterMillis = 2_000;

/** Refused conversations cause at most one request for a token in this time. */
const remedyGapMillis = 2_000;

/** A token's time of issue has whole seconds, and one from the second of a deletion counts as earlier. */
const afterDeletionMillis = 1_000;

/** A refusal stands if the application takes longer to give a token. */
const remedyWaitMillis = 5_000;

/** A renewal fails when it has lost so many connections: its token may be what closes them. */
const maxConnections = 3;

/** The server has not judged the token. It accepts valid tokens also beyond the limit of failed logins. */
const isUnchecked = (error: StatuswireError): boolean => error instanceof UnavailableError || (error instanceof LimitError && error.limit !== "failed_logins");

/** A login as it holds now. */
interface Login {
  /** By the server's clock. */
  readonly expires: Date | undefined;
  /** By ours. */
  readonly ends: number | undefined;
  /** The server has found the same user in the token. Over HTTP, it does not compare them. */
  readonly isUserChecked: boolean;
}

/** A renewal for refused conversations. */
interface Round {
  /** Infinity until it asks for its token. */
  order: number;
  /** From then until it is done. */
  isRunning: boolean;
  /** Resolves with the server's error if it is still unknown whether the new token helps. */
  readonly done: Promise<StatuswireError | undefined>;
}

export class Renewal implements Attached {
  readonly #credential: Credential;
  readonly #requests: Requests;
  readonly #events: Listeners<ClientEvent>;
  readonly #link: Link;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** Settles when no token is on its way to the server. */
  #idle: Promise<unknown> = Promise.resolve();
  #round: Round | undefined;
  /** Resolves when the next round may begin. */
  #gap: Promise<unknown> = Promise.resolve();
  /** Of the last connection. */
  get accessClaim(): string | undefined {
    return this.#lastWire?.accessClaim; // over HTTP, it is learned after the connection has opened
  }
  #lastWire: Wire | undefined;

  constructor(credential: Credential, requests: Requests, events: Listeners<ClientEvent>, link: Link) {
    this.#credential = credential;
    this.#requests = requests;
    this.#events = events;
    this.#link = link;
  }

  connected(wire: Wire): void {
    this.#lastWire = wire;
    const issued = this.#credential.current;
    if (!issued) return; // there will be no other
    const ends = expiryOf(issued.token);
    const left = ends === undefined ? Infinity : ends - Date.now();
    // One that has none left has just been accepted: it is the clock that is wrong.
    if (ends !== undefined && left > 0 && left < 10 * learnAfterMillis) this.#renewBefore(wire, ends);
    else this.#later(learnAfterMillis * (1 + 2 * Math.random()), () => this.#inTurn(() => this.#learn(wire)));
  }

  disconnected(): void {
    clearTimeout(this.#timer);
  }

  shut(): void {
    this.disconnected();
  }

  /** Resolves when the server has a token that was requested from now on. Waits while there is no connection. */
  renew(): Promise<void> {
    return this.#renewAfter(nextOrder()).catch((error: StatuswireError) => {
      this.#failed(error);
      throw error;
    });
  }

  async #renewAfter(since: number, ask = () => this.#credential.fresh()): Promise<void> {
    for (let connections = 1; ; connections++) {
      const wire = await this.#connection();
      if (this.#credential.hasNewerThan(since)) return;
      try {
        return void (await this.offer(wire, (await ask()) as Issued));
      } catch (error) {
        // A shared connection sends a tab away whose token has other claims. It then logs in with a fresh one.
        if (wire === this.#link.wire || connections >= maxConnections) throw error;
      }
    }
  }

  /** Makes it the current token, unless a newer one is. Rejects if the server refuses it. Resolves with `isUserChecked`. */
  offer(wire: Wire, issued: Issued): Promise<boolean> {
    return this.#inTurn(async () => {
      if (this.#credential.hasNewerThan(issued.order)) return true;
      if (issued.token === this.#credential.current?.token) {
        this.#credential.confirm(issued);
        return true;
      }
      const { expires, ends, isUserChecked } = await this.#handIn(wire, issued.token);
      this.#credential.keep(issued, ends);
      if (this.#credential.isRenewable) this.#renewBefore(wire, ends);
      this.#events.tell({ type: "token", expires });
      return isUserChecked;
    });
  }

  /**
   * For an operation that begins now. Only a token that is requested from now on surely lists what
   * was shared before. One that is on its way probably does, so it is tried first.
   */
  remedy(): Remedy {
    const since = nextOrder();
    const earlier = this.#round?.isRunning ? this.#round.done : undefined;
    const renewals = [() => this.#renewSoon(since)];
    if (earlier) renewals.unshift(() => earlier);
    return (wire, refusal) => {
      const mayHelp = refusal.kind === "not_theirs" && wire.hasTokenAccess && this.#credential.isRenewable;
      const renew = mayHelp ? renewals.shift() : undefined;
      return renew?.().then((error) => {
        if (!error) return this.#connection();
        throw new UnavailableError("unavailable", `cannot check the new token: ${error.message}`, { retryAfterMillis: error.retryAfterMillis, cause: refusal });
      });
    };
  }

  /** A conversation was deleted just now. Returns whether a new token may open it again, and delays the request for one. */
  noteDeletion(): boolean {
    if (!this.#link.wire?.hasTokenAccess || !this.#credential.isRenewable) return false;
    this.#gap = Promise.all([this.#gap, pause(afterDeletionMillis, this.#link.ending)]);
    return true;
  }

  /** Operations share a round, unless it asked for its token before they began. */
  async #renewSoon(since: number): Promise<StatuswireError | undefined> {
    if (this.#credential.hasNewerThan(since)) return undefined;
    if (!this.#round || this.#round.order < since) this.#round = this.#nextRound();
    return this.#round.done;
  }

  #nextRound(): Round {
    const run = async (): Promise<StatuswireError | undefined> => {
      this.#gap = pause(remedyGapMillis, this.#link.ending);
      round.order = nextOrder();
      round.isRunning = true;
      const error = await this.#renewForRefusals(round.order);
      round.isRunning = false;
      return error;
    };
    const round: Round = { order: Infinity, isRunning: false, done: this.#gap.then(run) };
    return round;
  }

  /**
   * Resolves with the error if the server cannot check a token with other claims at the moment. After any
   * other failure, the operation is refused again. The current token stays, also if the function returns null.
   */
  #renewForRefusals(since: number): Promise<StatuswireError | undefined> {
    return new Promise((resolve) => {
      let issued: Issued | undefined;
      const end = (): void => resolve(undefined);
      const ask = async (): Promise<Issued | undefined> => {
        // Only the application has this time limit, not the server. A late token is still handed in.
        const timer = setTimeout(end, remedyWaitMillis);
        issued = await this.#credential.fresh().finally(() => clearTimeout(timer));
        return issued;
      };
      this.#renewAfter(since, ask).then(end, (error: StatuswireError) => {
        if (error.kind === "token_other_user") this.#link.close(error);
        else this.#events.tell({ type: "token failed", error });
        resolve(issued && isUnchecked(error) && this.#hasOtherClaims(issued) ? error : undefined);
      });
    });
  }

  #hasOtherClaims({ token }: Issued): boolean {
    return identityOf(token) !== identityOf((this.#credential.last as Issued).token);
  }

  async #connection(): Promise<Wire> {
    while (!this.#link.wire) await this.#link.connected;
    return this.#link.wire;
  }

  /** One token at a time, because the server keeps the last one that it gets. */
  #inTurn<T>(act: () => Promise<T>): Promise<T> {
    const done = this.#idle.then(act);
    this.#idle = done.catch(() => {});
    return done;
  }

  #later(millis: number, then: () => Promise<void>): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void then(), millis);
  }

  /** Asks when the login ends, by handing in its own token once more. */
  async #learn(wire: Wire): Promise<void> {
    const issued = this.#credential.last as Issued;
    const tokenEnds = expiryOf(issued.token);
    let ends = tokenEnds !== undefined && tokenEnds > Date.now() ? tokenEnds : undefined; // else the clock is wrong
    try {
      ends = (await this.#handIn(wire, issued.token)).ends ?? ends;
      if (wire === this.#link.wire) this.#credential.keep(issued, ends);
    } catch {
      // Then what the token says has to do; and without that, the reconnect.
    }
    this.#renewBefore(wire, ends);
  }

  #renewBefore(wire: Wire, ends: number | undefined): void {
    if (wire !== this.#link.wire) return;
    if (ends === undefined) clearTimeout(this.#timer);
    else this.#later(renewInMillis(ends - Date.now(), Math.random()), () => this.#renewInTime(wire, ends));
  }

  async #renewInTime(wire: Wire, ends: number): Promise<void> {
    const old = this.#credential.last?.token;
    try {
      await this.offer(wire, (await this.#credential.fresh()) as Issued);
    } catch (error) {
      if (wire === this.#link.wire) this.#failed(error as StatuswireError);
    }
    if (wire !== this.#link.wire || this.#credential.last?.token !== old) return;
    const left = ends - Date.now();
    if (left <= 0) return; // the server closes the connection, and the next one has a fresh token
    this.#later(retryInMillis(left, Math.random()), () => this.#renewInTime(wire, ends));
  }

  #failed(error: StatuswireError): void {
    if (error.kind === "logged_out" || error.kind === "token_other_user") this.#link.close(error);
    else this.#events.tell({ type: "token failed", error });
  }

  async #handIn(wire: Wire, token: string): Promise<Login> {
    const asked = Date.now();
    const { expires, expires_in, user_unchecked } = fieldsOf(await this.#requests.json(wire, "gateway.token", token));
    return {
      expires: typeof expires === "string" ? new Date(expires) : undefined,
      ends: typeof expires_in === "number" ? asked + expires_in * 1_000 : undefined,
      isUserChecked: !user_unchecked,
    };
  }
}
