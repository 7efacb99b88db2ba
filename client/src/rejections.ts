// Decides when rejected tokens end the client. Pure.
//
// A client that has logged in waits two minutes for a token that the server accepts: a cache may
// keep returning an expired one, a revocation also covers the tokens signed in its second, and the
// server may learn a new secret after the application. It does not wait if the user is blocked, the
// cookie is gone, or the application insists on a revoked token. A revoked cookie may be the same
// token each time, so it gets only a moment.

import { AuthenticationError, type ErrorKind, type StatuswireError } from "./errors.ts";

const maxWaitMillis = 120_000;
/** Outlasts the revoked second, also if the application's clock lags. */
const shortWaitMillis = 3_000;
/** A timer that is so late shows that the device slept. */
const sleepMillis = 5_000;
/** Tokens that are signed within one second can be identical. After this pause, that second is over. */
const revokedPauseMillis = 1_100;
/** An address may fail 20 logins a minute by default (`limits.failed_logins`), for all its pages. */
const failedLoginPauseMillis = 4_000;

/** The server does not want the token, and will not want it later either. */
export const isRefused = (error: StatuswireError): boolean => error instanceof AuthenticationError && !error.retryable;

/** The least time before the next token is requested. */
function pauseAfter(kind: ErrorKind): number | undefined {
  if (kind === "token_revoked") return revokedPauseMillis;
  const isUnverified = /^token_(signature|algorithm|issuer|malformed|too_long|refused)/.test(kind);
  return isUnverified ? failedLoginPauseMillis : undefined;
}

/** The rejections since the last login. A token is undefined if a cookie holds it. */
export class Rejections {
  readonly #hasLoggedIn: boolean;
  /** The tokens that would fail again, each with its error. */
  readonly #hopeless = new Map<string | undefined, StatuswireError>();
  /** A client that does not wait still tries once more: its token may have expired on the way. */
  #spareTokens = 1;
  #waitedMillis = 0;

  constructor(hasLoggedIn: boolean) {
    this.#hasLoggedIn = hasLoggedIn;
  }

  /** Throws for a token that would fail again, which might count towards the address's limit of failed logins. */
  check(token: string | undefined): void {
    const error = this.#hopeless.get(token);
    if (error) throw error;
  }

  /** Records a rejection. Returns the reason to report until the next attempt, or false if the client must end. */
  add(token: string | undefined, error: StatuswireError): StatuswireError | false {
    const { kind, message } = error;
    const patienceMillis = this.#patienceFor(kind, token);
    if (patienceMillis === 0) return this.#spareTokens-- > 0 && error;
    const isStillRevoked = kind === "token_revoked" && this.#hopeless.has(token);
    if (isStillRevoked || this.#waitedMillis >= patienceMillis) return false;
    // A cookie may change at any time, and the server may yet learn a signing key.
    if (token && kind !== "token_signature") this.#hopeless.set(token, error);
    const details = { ...error, retryable: true, retryAfterMillis: pauseAfter(kind) };
    return new AuthenticationError(kind, `waiting for a new token: ${message}`, details);
  }

  /** Records a pause between attempts. An outage does not count, and after a sleep the application starts afresh. */
  waited(millis: number, plannedMillis: number, wasRejected: boolean): void {
    if (millis > plannedMillis + sleepMillis) this.#waitedMillis = 0;
    else if (wasRejected) this.#waitedMillis += millis;
  }

  #patienceFor(kind: ErrorKind, token: string | undefined): number {
    if (kind === "user_blocked" || kind === "no_token") return 0;
    if (kind === "token_revoked" && (!this.#hasLoggedIn || token === undefined)) return shortWaitMillis;
    return this.#hasLoggedIn ? maxWaitMillis : 0;
  }
}
