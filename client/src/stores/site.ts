// The client of a user interface, and the stores that its parts share.

import { type Client, createClient } from "../client.ts";
import type { AskToken } from "../credential.ts";
import { Frames } from "../devtools/frames.ts";
import type { ClientOptions, WebSocketConstructor } from "../options.ts";
import type { Lingering, Store } from "./store.ts";
import { TokenFunctions } from "./token-functions.ts";
import { UserChecks } from "./user-checks.ts";
import { TokenUser, type UserRules } from "./user.ts";

/** What `createClient` takes; or a client that the application has made, and closes. */
export type SiteOptions = ClientOptions | { readonly client: Client };

/** How long the client is kept when the interface has gone: in development it comes back at once. */
const lingerMillis = 1_000;

/** What decides whose statuses arrive. Whether a token is the same user's is left to TokenUser. */
function identityOf(options: SiteOptions): readonly unknown[] {
  const { client, connection, servers, token } = options as ClientOptions & { readonly client?: Client };
  return client === undefined ? [connection, `${servers}`, typeof token] : [client, undefined, undefined];
}

const tokenOf = (options: SiteOptions): ClientOptions["token"] => ("client" in options ? undefined : options.token);

export class Site {
  /** What goes over the connections of a client that is made here. */
  readonly frames = new Frames();
  /** Subscriptions that nobody looks at any more. */
  readonly lingering: Lingering = new Map();
  readonly user: TokenUser;
  /** The token is now another user's, or nobody's. Nothing of this site may be shown any more. */
  isOutdated = false;
  readonly #listeners = new Set<() => void>();
  readonly #checks: UserChecks;
  readonly #functions: TokenFunctions;
  #wasDrawn = false;
  #identity: readonly unknown[] | undefined; // read late: `client` may be a getter that makes one
  #options: SiteOptions;
  /** That of `#options` when they were given, because a framework may change them in place. */
  #knownToken: ClientOptions["token"];
  #client: Client | undefined;
  #holders = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #stores = new Map<string, Store<unknown>>();

  constructor(options: SiteOptions, rules: UserRules = {}, previous?: Site) {
    this.#options = options;
    this.#knownToken = tokenOf(options);
    // The gap between checks carries over, or a new start could cause the next at once.
    this.#checks = new UserChecks(() => this.#check(), previous && previous.#checks);
    this.#functions = previous ? previous.#functions : new TokenFunctions(this.#knownToken);
    this.user = new TokenUser(() => this.#token(), () => this.#outdate(), rules, this.#functions);
  }

  /** Whether these options mean the same client. If not, the interface needs another site: nothing of this one may be shown. */
  fits(options: SiteOptions): boolean {
    const identity = (this.#identity ??= identityOf(this.#options));
    if (this.isOutdated || !identityOf(options).every((part, i) => part === identity[i])) return false;
    const [known, token] = [this.#knownToken, tokenOf(options)];
    if (typeof token === "function" && token !== known) return !(this.#functions.changeWithUser && this.user.hasToken);
    return typeof known !== "string" || typeof token !== "string" || this.user.mayReplace(known, token);
  }

  /** This site if the options fit it, and otherwise a new one. */
  orNext(options: SiteOptions): Site {
    return this.fits(options) ? this : new Site(options, {}, this);
  }

  /** The same, updated with the options. */
  next(options: SiteOptions = this.#options): Site {
    const next = this.orNext(options);
    next.update(options);
    return next;
  }

  /** Made when it is needed for the first time: never by an interface that is only drawn, on a server for instance. */
  get client(): Client {
    const options = this.#options;
    this.#identity ??= identityOf(options);
    if ("client" in options) return options.client;
    if (this.#client !== undefined) return this.#client;
    const { WebSocket = globalThis.WebSocket as WebSocketConstructor | undefined } = options;
    this.#client = createClient({
      ...options,
      ...(typeof options.token === "function" ? { token: this.user.token } : {}),
      ...(WebSocket === undefined ? {} : { WebSocket: this.frames.watch(WebSocket) }),
    });
    this.user.attach(this.#client);
    if (this.isOutdated) void this.#client.close();
    return this.#client;
  }

  /** By the function of the last drawing. */
  #token(): ReturnType<AskToken> {
    const { token } = this.#options as ClientOptions;
    return typeof token === "function" ? token() : (token ?? null);
  }

  /** The interface is there, until the answer is called. */
  hold(): () => void {
    this.#holders++;
    clearTimeout(this.#timer);
    return () => {
      if (--this.#holders === 0 && this.#client !== undefined) this.#timer = setTimeout(() => this.#close(), lingerMillis);
    };
  }

  /**
   * The interface was drawn with these options, which fit. Its user may have changed since the last time.
   * They are the same object unless the application has passed them again.
   */
  update(options: SiteOptions): void {
    const [known, token] = [this.#knownToken, tokenOf(options)];
    const isRedrawn = token !== known || (this.#wasDrawn && options !== this.#options);
    if (typeof token === "function") this.#functions.given(token, options !== this.#options);
    this.#options = options;
    this.#knownToken = token;
    this.#wasDrawn = true;
    if (typeof known === "string" && typeof token === "string") void this.user.replace(known, token);
    else if (isRedrawn && typeof token === "function") this.#checks.afterRender();
  }

  /** Calls the listener when the site is outdated, unless the answer was called before. */
  onOutdated(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** For a provider: `hold` and `onOutdated`. Meanwhile it checks the user after the page's events. */
  readonly provide = (onOutdated: () => void): (() => void) => {
    const listening = this.#checks.listen();
    const stops = [this.hold(), this.onOutdated(onOutdated), () => listening.abort()];
    return () => stops.forEach((stop) => stop());
  };

  async #check(): Promise<void> {
    const canChange = typeof this.#knownToken === "function" && !this.isOutdated;
    if (canChange && this.#holders > 0) await this.user.isCurrent();
  }

  #outdate(): void {
    if (this.isOutdated) return;
    this.isOutdated = true;
    for (const listener of [...this.#listeners]) listener();
    void this.#client?.close();
  }

  /** The store of this kind for the same question, for all who ask it. */
  shared<T>(question: readonly unknown[], make: () => Store<T>): Store<T> {
    const key = JSON.stringify(question);
    const store = (this.#stores.get(key) as Store<T> | undefined) ?? make();
    this.#stores.set(key, store);
    return store;
  }

  #close(): void {
    void this.#client?.close();
    this.#client = undefined;
  }
}
