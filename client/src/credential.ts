// The one owner of the current token. The application is asked for one when there is none yet,
// when it must be renewed, and when the server has refused it; not at each attempt to connect.

import { unlessAborted, within } from "./deferred.ts";
import { AuthenticationError, messageOf } from "./errors.ts";
import { expiryOf } from "./token.ts";

/** Null says that nobody is logged in. */
export type AskToken = () => string | null | Promise<string | null>;

/** A token, and when it was requested. Replies may overtake each other, so the later request has the newer one. */
export interface Issued {
  readonly token: string;
  readonly order: number;
}

let lastOrder = 0;

/** A number for the present moment: greater than any before. */
export const nextOrder = (): number => ++lastOrder;

/** How long the application may take to get a token. */
const timeoutMillis = 60_000;

export class Credential {
  #source: string | AskToken | undefined;
  readonly #ending: AbortSignal;
  #ends = 0; // by this machine's clock
  /** The last one that was kept, also after its end. */
  last: Issued | undefined;

  constructor(source: string | AskToken | undefined, ending: AbortSignal) {
    this.#source = source;
    this.#ending = ending;
  }

  /** The client cannot ask for another one. A cookie may have one at any time. */
  get isFixed(): boolean {
    return typeof this.#source === "string";
  }

  /** The application has a function that returns tokens. */
  get isRenewable(): boolean {
    return typeof this.#source === "function";
  }

  /** The one that holds; undefined if there is none, or an HttpOnly cookie has it. */
  get current(): Issued | undefined {
    return Date.now() < this.#ends ? this.last : undefined;
  }

  hasNewerThan(order: number): boolean {
    return this.last !== undefined && this.last.order > order;
  }

  /** Asks for another one; undefined for a cookie. Fails with an AuthenticationError, which may pass unless it is `logged_out`. */
  async fresh(): Promise<Issued | undefined> {
    const order = nextOrder();
    const token = typeof this.#source === "function" ? await this.#ask(this.#source) : this.#source;
    return token === undefined ? undefined : { token, order };
  }

  /** The server has taken this one. It ends then by this machine's clock, or as it says itself. */
  keep(issued: Issued | undefined, ends = issued && expiryOf(issued.token)): void {
    if (this.isFixed) return;
    this.last = issued;
    // One that has ended and was just taken: it is the clock that is wrong.
    this.#ends = ends === undefined || ends <= Date.now() ? Infinity : ends;
  }

  replace(token: string): void {
    this.#source = token;
  }

  /** A later request has returned the current one again. */
  confirm(issued: Issued): void {
    this.last = issued;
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
