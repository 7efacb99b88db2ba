// Whether a token still belongs to the user whose data an interface shows. The element and the
// frameworks' providers all decide that here.

import type { Client } from "../client.ts";
import { type AskToken, type Issued, nextOrder } from "../credential.ts";
import { within } from "../deferred.ts";
import { StatuswireError } from "../errors.ts";
import { identityOf } from "../identity.ts";
import { hasOtherSubject, type TokenFunctions } from "./token-functions.ts";

/** A function that has replaced another has failed if it takes longer to show its user. */
const replacementMillis = 10_000;

export interface UserRules {
  /** Whether this error of the token function means that nobody is signed in. By default it means an outage. */
  readonly isSignOut?: (error: unknown) => boolean;
  /** After the client has given up, the interface also starts over for a new token of the same user. */
  readonly retriesRefusal?: boolean;
}

export class TokenUser {
  readonly #ask: AskToken;
  readonly #onChange: () => void;
  readonly #rules: UserRules;
  readonly #functions: TokenFunctions;
  #client: Client | undefined;
  /** The token function's last result, for when no client has a token. Null if nobody was signed in. */
  #lastResult: string | null | undefined;
  #asking: Promise<unknown> = Promise.resolve();
  #wasConnected = false;

  constructor(ask: AskToken, onChange: () => void, rules: UserRules, functions: TokenFunctions) {
    this.#ask = ask;
    this.#onChange = onChange;
    this.#rules = rules;
    this.#functions = functions;
  }

  /** Whether the function has given the client a token, with which it may show something. */
  get hasToken(): boolean {
    return typeof this.#lastResult === "string";
  }

  /** Call it with each client that gets its tokens from here. */
  attach(client: Client): void {
    this.#client = client;
    client.on(({ type }) => (this.#wasConnected ||= type === "connected"));
  }

  /** The client's token function. It never gives a client that has shown something another user's token. */
  readonly token = (): Promise<string | null> => (this.#asking = this.#nextToken());

  /** Asks the token function who is signed in, and reports a change. Rejects if that cannot be told now. */
  async isCurrent(): Promise<boolean> {
    if (!this.#wasConnected) await this.#asking.catch(() => {});
    // Without a token, nothing is shown, and the client will ask after this moment.
    return this.#lastResult === undefined || (await this.#tokenOfSameUser()) !== undefined;
  }

  /** Whether a string may replace the client's token without a new start. Other claims may mean other access. */
  mayReplace(known: string, token: string): boolean {
    return token === known || (!this.#isClosed && identityOf(token) === identityOf(known));
  }

  /** Gives the client a renewed string as its token. */
  async replace(known: string, token: string): Promise<void> {
    const client = this.#client;
    if (client === undefined || token === known) return;
    client.replaceToken(token);
    // If this fails, the next connection has the token.
    await client.offerToken({ token, order: nextOrder() }).catch(() => {});
  }

  get #isClosed(): boolean {
    return this.#client?.state === "closed" || this.#client?.state === "refused";
  }

  async #nextToken(): Promise<string | null> {
    const token = await (this.#wasConnected ? this.#tokenOfSameUser() : this.#tokenOfAnyUser());
    return token === undefined ? null : (this.#lastResult = token);
  }

  async #tokenOfAnyUser(): Promise<string | null> {
    const order = nextOrder();
    const token = await this.#askApplication();
    this.#functions.returned(token, order);
    return token;
  }

  async #askApplication(): Promise<string | null> {
    const token: unknown = await this.#ask();
    if (token === null || (typeof token === "string" && token !== "")) return token;
    throw new Error(`the function returned ${token === "" ? "an empty string" : `${typeof token}, not a string`}`);
  }

  /** Reports a change and returns undefined if the function has another user, or no longer gives a token. */
  async #tokenOfSameUser(): Promise<string | null | undefined> {
    const order = nextOrder();
    const checking = this.#checkedToken(order);
    // An outage keeps the data only if the function that fails is known to be this user's.
    const token = await (this.#functions.isUserUnknown
      ? within(checking, replacementMillis).catch(() => undefined)
      : checking);
    if (token === undefined) this.#onChange();
    else this.#functions.returned(token, order);
    return token;
  }

  /** Undefined unless the function's result is the known user's. */
  async #checkedToken(order: number): Promise<string | null | undefined> {
    const token = await this.#askApplication().catch((error: unknown) =>
      this.#rules.isSignOut?.(error) ? undefined : Promise.reject(error),
    );
    const known = (this.#isClosed ? undefined : this.#client?.acceptedToken()) ?? this.#lastResult;
    if (token === known || (token && known && (await this.#isSameUser(known, { token, order })))) return token;
    return undefined;
  }

  /** Only the server knows which claim names the user, or whose an opaque token is. In doubt, it is another user's. */
  async #isSameUser(known: string, issued: Issued): Promise<boolean> {
    const client = this.#client;
    if ((this.#isClosed && this.#rules.retriesRefusal) || hasOtherSubject(known, issued.token)) return false;
    const accessClaim = client?.accessClaim(); // a removal changes it, and closes the connection
    const hasSameClaims = identityOf(issued.token, accessClaim) === identityOf(known, accessClaim);
    if (client?.state !== "connected" || identityOf(issued.token) === identityOf(known)) return hasSameClaims;
    return client.offerToken(issued).then(
      (isChecked) => isChecked || hasSameClaims,
      (error: unknown) => (error instanceof StatuswireError && error.retryable ? Promise.reject(error) : false),
    );
  }
}
