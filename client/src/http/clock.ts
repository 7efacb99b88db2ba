// The server's time, from the `Date` header of its responses. The device's clock may be hours off.

/** An older reading is not used: the device's clock may have been set since. */
const freshMillis = 60_000;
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

  /** Milliseconds until `ends`; undefined if that cannot be known. */
  leftUntil(ends: number): number | undefined {
    return this.#aheadMillis === undefined ? undefined : Math.max(0, ends - Date.now() - this.#aheadMillis);
  }
}
