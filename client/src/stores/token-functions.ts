// What the token functions that a provider was given say about its user. It outlasts the provider's sites.
//
// A function that is new in each render cannot be told from another user's until it has returned.

import { nextOrder } from "../credential.ts";
import { claimsOf } from "../token.ts";

export class TokenFunctions {
  #current: unknown;
  /** The application has passed one function twice, so it does not make one for each render. */
  #wasKept = false;
  /** The application has replaced a function although the user stayed. */
  #wasRenewed = false;
  #replacedAt = 0;
  #lastToken: string | null = null;
  #lastTokenAt = 0;

  constructor(first: unknown) {
    this.#current = first;
  }

  /** Whether another function counts as another user's before it has returned. */
  get changeWithUser(): boolean {
    return this.#wasKept && !this.#wasRenewed;
  }

  /** The function was replaced, and no token has shown since whose it is. */
  get isUserUnknown(): boolean {
    return this.#replacedAt > this.#lastTokenAt;
  }

  /** The interface was drawn with this function. `isPassedAnew` is false if it has reused the last options. */
  given(ask: unknown, isPassedAnew: boolean): void {
    if (ask !== this.#current) this.#replacedAt = nextOrder();
    else if (isPassedAnew) this.#wasKept = true;
    this.#current = ask;
  }

  /** The interface goes on with this token, which was requested at `order`. */
  returned(token: string | null, order: number): void {
    if (order < this.#lastTokenAt) return;
    const isFirstOfFunction = this.isUserUnknown && order > this.#replacedAt;
    const last = this.#lastToken;
    if (isFirstOfFunction && token && last && !hasOtherSubject(last, token)) this.#wasRenewed = true;
    this.#lastToken = token;
    this.#lastTokenAt = order;
  }
}

/** Such a token is another user's at once, even while the server is slow to say so. */
export const hasOtherSubject = (known: string, token: string): boolean =>
  JSON.stringify(claimsOf(known)?.sub) !== JSON.stringify(claimsOf(token)?.sub);
