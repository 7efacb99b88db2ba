// The login of a shared connection: which tabs may use it, and whose token it has.

import { identityOf } from "../identity.ts";
import { expiryOf } from "../token.ts";

export class TrunkLogin {
  /** The last token of each socket. It is empty if a cookie holds it. */
  readonly #tokens = new Map<string, string>();
  /** The last token that went to the server. */
  #token: string;
  #isRetired = false;

  constructor(token: string) {
    this.#token = token;
  }

  /** Nobody here can see whose login a cookie holds, so that is never shared. */
  admits(token: string): boolean {
    return !this.#isRetired && token !== "" && this.isEquivalent(token);
  }

  /** An expired token must neither use the login of another token, nor replace it. */
  isEquivalent(token: string): boolean {
    if (token === this.#token) return true;
    // If both look expired, the device's clock may be wrong.
    const isOutdated = hasExpired(token) && !hasExpired(this.#token);
    return !isOutdated && identityOf(token) === identityOf(this.#token);
  }

  /** Admits no further sockets. */
  retire(): void {
    this.#isRetired = true;
  }

  join(socket: string, token: string): void {
    this.#tokens.set(socket, token);
  }

  leave(socket: string): void {
    this.#tokens.delete(socket);
  }

  /** A socket sends a token to the server. */
  renew(socket: string, token: string): void {
    // The server may accept or reject it, so the connection's identity is no longer known.
    if (!this.isEquivalent(token)) this.retire();
    this.#token = token;
    this.#tokens.set(socket, token);
  }

  /** Whether a rejection of the login concerns this socket's own token. */
  isOwnedBy(socket: string): boolean {
    return this.#tokens.get(socket) === this.#token;
  }
}

const hasExpired = (token: string): boolean => (expiryOf(token) ?? Infinity) <= Date.now();
