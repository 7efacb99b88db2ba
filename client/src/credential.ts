// The application's token: asked for when there is none yet, when the old one has
// ended, and when the server has refused it; not at each attempt to connect.

import { unlessAborted, within } from "./deferred.ts";
import { AuthenticationError, messageOf } from "./errors.ts";
import { expiryOf } from "./token.ts";

/** Null says that nobody is logged in. */
export type AskToken = () => string | null | Promise<string | null>;

/** How long the application may take to get a token. */
const timeoutMillis = 60_000;

export class Credential {
  readonly #source: string | AskToken | undefined;
  readonly #ending: AbortSignal;
  #ends = 0; // by this machine's clock
  /** The last one that was kept, also after its end. */
  last: string | undefined;

  constructor(source: string | AskToken | undefined, ending: AbortSignal) {
    this.#source = source;
    this.#ending = ending;
  }

  /** There will never be another one. A cookie may have one at any time. */
  get isFixed(): boolean {
    return typeof this.#source === "string";
  }

  /** The one that holds; undefined if there is none, or an HttpOnly cookie has it. */
  get current(): string | undefined {
    return Date.now() < this.#ends ? this.last : undefined;
  }

  /** Asks for another one. Fails with an AuthenticationError, which may pass unless it is `logged_out`. */
  async fresh(): Promise<string | undefined> {
    return typeof this.#source === "function" ? this.#ask(this.#source) : this.#source;
  }

  /** The server has taken this one. It ends then by this machine's clock, or as it says itself. */
  keep(token: string | undefined, ends = token === undefined ? undefined : expiryOf(token)): void {
    if (this.isFixed) return;
    this.last = token;
    // One that has ended and was just taken: it is the clock that is wrong.
    this.#ends = ends === undefined || ends <= Date.now() ? Infinity : ends;
  }

  /** It has ended, or was refused. */
  drop(): void {
    this.#ends = 0;
  }

  async #ask(ask: AskToken): Promise<string> {
    let token: unknown;
    try {
      token = await within(unlessAborted(Promise.resolve().then(ask), this.#ending), timeoutMillis);
    } catch (cause) {
      throw new AuthenticationError("token_unavailable", `cannot get a token: ${messageOf(cause)}`, { cause, retryable: true });
    }
    if (token === null) throw new AuthenticationError("logged_out", "logged out: the token function returned null");
    if (typeof token === "string" && token !== "") return token;
    throw new AuthenticationError("token_unavailable", `cannot get a token: the function returned ${token === "" ? "an empty string" : `${typeof token}, not a string`}`, { retryable: true });
  }
}
