// The server's time, from the `Date` header of its responses. The device's clock may be hours off.

import { claimsOf } from "../token.ts";

/** An older reading is not used: the device's clock may have been set since. */
const freshMillis = 60_000;
/** With less time left by the device's clock, a token that was just issued shows that the clock is ahead. */
const plausibleMillis = 60_000;

export class ServerClock {
  #aheadMillis: number | undefined; // of the server; undefined if the page may not read the header
  #readAt = -Infinity;

  /** Whether a response has arrived recently. */
  get isFresh(): boolean {
    return Math.abs(Date.now() - this.#readAt) < freshMillis;
  }

  read(response: Response): void {
    const date = Date.parse(response.headers.get("Date") ?? "");
    this.#readAt = Date.now();
    this.#aheadMillis = Number.isNaN(date) ? undefined : date + 500 - this.#readAt; // the header has whole seconds
  }

  /**
   * Milliseconds until the token expires at `ends`; undefined if that cannot be known. Older servers
   * hide their `Date` from pages of other origins. The result is then an estimate: when it is too long,
   * the server ends the login and the client reconnects without loss.
   */
  leftOf(token: string, ends: number): number | undefined {
    const left = ends - Date.now();
    if (this.#aheadMillis !== undefined) return Math.max(0, left - this.#aheadMillis);
    const issued = claimsOf(token)?.iat;
    const lifetime = typeof issued === "number" ? ends - issued * 1_000 : undefined;
    return left < plausibleMillis ? lifetime : Math.min(left, lifetime ?? left);
  }
}
