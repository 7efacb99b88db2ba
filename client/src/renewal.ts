// Hands in a fresh token before the old one ends, so that the connection stays.
//
// Times are of this machine's clock, which may be hours off. So the server says for
// how long a login holds; what a token says itself is believed only until then.

import type { Credential } from "./credential.ts";
import type { StatuswireError } from "./errors.ts";
import type { ClientEvent, Listeners } from "./events.ts";
import type { Attached, Link } from "./link.ts";
import type { Wire } from "./nats/wire.ts";
import type { Requests } from "./request.ts";
import { fieldsOf } from "./status.ts";
import { expiryOf, renewInMillis, retryInMillis } from "./token.ts";

/**
 * When the server is asked how long the login holds: not at once, so that the
 * clients of a restarted server catch up first. A login may end before its token.
 */
const learnAfterMillis = 2_000;

/** A login as it holds now. */
interface Login {
  /** By the server's clock. */
  readonly expires: Date | undefined;
  /** By ours. */
  readonly ends: number | undefined;
}

export class Renewal implements Attached {
  readonly #credential: Credential;
  readonly #requests: Requests;
  readonly #events: Listeners<ClientEvent>;
  readonly #link: Link;
  #wire: Wire | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(credential: Credential, requests: Requests, events: Listeners<ClientEvent>, link: Link) {
    this.#credential = credential;
    this.#requests = requests;
    this.#events = events;
    this.#link = link;
  }

  connected(wire: Wire): void {
    const token = this.#credential.current;
    if (token === undefined) return; // there will be no other
    this.#wire = wire;
    const ends = expiryOf(token);
    const left = ends === undefined ? Infinity : ends - Date.now();
    // One that has none left has just been accepted: it is the clock that is wrong.
    if (ends !== undefined && left > 0 && left < 10 * learnAfterMillis) this.#renewBefore(ends);
    else this.#later(learnAfterMillis * (1 + 2 * Math.random()), () => this.#learn(token, ends));
  }

  disconnected(): void {
    this.#wire = undefined;
    clearTimeout(this.#timer);
  }

  shut(): void {
    this.disconnected();
  }

  #later(millis: number, then: () => Promise<void>): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void then(), millis);
  }

  /** Asks when the login ends, by handing in its own token once more. */
  async #learn(token: string, tokenEnds: number | undefined): Promise<void> {
    const wire = this.#wire;
    if (!wire) return;
    let ends = tokenEnds !== undefined && tokenEnds > Date.now() ? tokenEnds : undefined; // else the clock is wrong
    try {
      ends = (await this.#handIn(wire, token)).ends ?? ends;
      if (wire === this.#wire) this.#credential.keep(token, ends);
    } catch {
      // Then what the token says has to do; and without that, the reconnect.
    }
    if (wire === this.#wire && ends !== undefined) this.#renewBefore(ends);
  }

  #renewBefore(ends: number): void {
    this.#later(renewInMillis(ends - Date.now(), Math.random()), () => this.#renew(ends));
  }

  async #renew(ends: number): Promise<void> {
    const wire = this.#wire;
    if (!wire) return;
    const old = this.#credential.current;
    try {
      const fresh = await this.#credential.fresh();
      if (wire !== this.#wire || fresh === undefined) return;
      if (fresh === old) return this.#retry(ends);
      const next = await this.#handIn(wire, fresh);
      if (wire !== this.#wire) return;
      this.#credential.keep(fresh, next.ends);
      this.#events.tell({ type: "token", expires: next.expires });
      if (next.ends !== undefined) this.#renewBefore(next.ends);
    } catch (error) {
      if (wire !== this.#wire) return;
      if ((error as StatuswireError).kind === "logged_out") {
        this.#link.close(error as StatuswireError);
        return;
      }
      this.#events.tell({ type: "token failed", error: error as StatuswireError });
      this.#retry(ends);
    }
  }

  #retry(ends: number): void {
    const left = ends - Date.now();
    if (left <= 0) return; // the server closes the connection, and the next one has a fresh token
    this.#later(retryInMillis(left, Math.random()), () => this.#renew(ends));
  }

  async #handIn(wire: Wire, token: string): Promise<Login> {
    const asked = Date.now();
    const { expires, expires_in } = fieldsOf(await this.#requests.json(wire, "gateway.token", token));
    return {
      expires: typeof expires === "string" ? new Date(expires) : undefined,
      ends: typeof expires_in === "number" ? asked + expires_in * 1_000 : undefined,
    };
  }
}
