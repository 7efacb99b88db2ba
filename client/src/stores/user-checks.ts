// When an interface checks who its user is.

import { retryMillis } from "../context.ts";

/** After each of these, somebody may have signed in or out: in another tab, or without a page load. */
const windowEvents = ["focus", "pageshow", "popstate", "online"];
const documentEvents = [
  "visibilitychange",
  "resume",
  "turbo:load",
  "turbo:render",
  "turbo:frame-load",
  "turbo:submit-end",
  "turbolinks:load",
  "htmx:afterRequest",
  "htmx:historyRestore",
];
/** A page that polls with htmx has such events all the time, and a provider may render all the time. */
const gapMillis = 1_000;
/** A render during a check, or this soon after it, may be caused by the token function, which can set state. */
const echoMillis = 100;
/** The gap doubles up to this with each check in a row that has such a render. */
const maxEchoGapMillis = 300_000;

export class UserChecks {
  readonly #check: () => Promise<unknown>;
  #due: { readonly at: number; readonly timer: ReturnType<typeof setTimeout> } | undefined;
  #checkedAt: number;
  #failures = 0;
  #echoesUntil = -Infinity;
  #echoGapMillis = gapMillis;

  /** A check that rejects is repeated. */
  constructor(check: () => Promise<unknown>, previous?: UserChecks) {
    this.#check = check;
    this.#checkedAt = previous ? previous.#checkedAt : -Infinity;
  }

  now(): void {
    this.#checkIn(0);
  }

  /** Leaves a gap after the last check. */
  soon(): void {
    this.#checkIn(this.#checkedAt + gapMillis - performance.now());
  }

  /** Like `soon`, but a token function that causes renders is not called without end. */
  afterRender(): void {
    if (performance.now() >= this.#echoesUntil) {
      this.#echoGapMillis = gapMillis;
      this.soon();
    } else if (this.#due === undefined) {
      this.#checkIn(this.#echoGapMillis);
      this.#echoGapMillis = Math.min(2 * this.#echoGapMillis, maxEchoGapMillis);
    }
  }

  /** Checks after the page's events, until the result is aborted. */
  listen(): AbortController {
    const listening = new AbortController();
    if (typeof document === "undefined") return listening;
    const options = { signal: listening.signal };
    const check = (): void => (document.hidden ? undefined : this.soon());
    for (const type of windowEvents) {
      addEventListener(type, (event) => (event as PageTransitionEvent).persisted === false || check(), options);
    }
    for (const type of documentEvents) document.addEventListener(type, check, options);
    // This event reports a router's pushState.
    (globalThis as { navigation?: EventTarget }).navigation?.addEventListener("currententrychange", check, options);
    return listening;
  }

  /** Keeps a check that is due earlier. */
  #checkIn(millis: number): void {
    const at = performance.now() + Math.max(0, millis);
    if (this.#due && this.#due.at <= at) return;
    clearTimeout(this.#due?.timer);
    this.#due = { at, timer: setTimeout(() => void this.#run(), Math.max(0, millis)) };
  }

  async #run(): Promise<void> {
    this.#due = undefined;
    this.#checkedAt = performance.now();
    this.#echoesUntil = Infinity;
    try {
      await this.#check();
      this.#failures = 0;
    } catch {
      this.#checkIn(retryMillis(this.#failures++, undefined));
    }
    this.#echoesUntil = performance.now() + echoMillis;
  }
}
