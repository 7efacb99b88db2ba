// Decides when rejected tokens end the client. An application's cache may keep returning an
// expired token for a while, so a client that has logged in before waits for a new one. Pure.

import { AuthenticationError, type StatuswireError } from "./errors.ts";

const maxWaitMillis = 120_000;
/** A timer that is so late shows that the device slept. */
const sleepMillis = 5_000;

/** The server does not want the token, and will not want it later either. */
export const isRefused = (error: StatuswireError): boolean => error instanceof AuthenticationError && !error.retryable;

/** The rejections since the last login. A token is undefined if a cookie holds it. */
export class Rejections {
  readonly #hasLoggedIn: boolean;
  /** The tokens that are not new, each with its error if sending it again cannot help. */
  readonly #known = new Map<string | undefined, StatuswireError | undefined>();
  /** The first new token may have expired on its way. */
  #spareTokens = 1;
  #waitedMillis = 0;

  constructor(hasLoggedIn: boolean, lastToken?: string) {
    this.#hasLoggedIn = hasLoggedIn;
    this.#known.set(lastToken, undefined);
  }

  /** Throws for a token that would fail again, which might count towards the address's limit of failed logins. */
  check(token: string | undefined): void {
    const error = this.#known.get(token);
    if (error) throw error;
  }

  /** Records a rejection. Returns the reason to report until the next attempt, or false if the client must end. */
  add(token: string | undefined, error: StatuswireError): StatuswireError | false {
    const { kind, message } = error;
    const isWithdrawn = ["no_token", "token_revoked", "user_blocked"].includes(kind);
    const isLate = this.#hasLoggedIn && this.#known.has(token) && !isWithdrawn;
    // A cookie may change at any time, and the server may yet learn a signing key.
    const isHopeless = isLate && token && kind !== "token_signature";
    this.#known.set(token, isHopeless ? error : undefined);
    if (!isLate) return this.#spareTokens-- > 0 && error;
    if (this.#waitedMillis >= maxWaitMillis) return false;
    return new AuthenticationError(kind, `waiting for a new token: ${message}`, { ...error, retryable: true });
  }

  /** Records a pause between attempts. An outage does not count, and after a sleep the application starts afresh. */
  waited(millis: number, plannedMillis: number, wasRejected: boolean): void {
    if (millis > plannedMillis + sleepMillis) this.#waitedMillis = 0;
    else if (wasRejected) this.#waitedMillis += millis;
  }
}
