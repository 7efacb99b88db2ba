// The client of a user interface, and the stores that its parts share.

import { type Client, createClient } from "../client.ts";
import type { AskToken } from "../credential.ts";
import { Frames } from "../devtools/frames.ts";
import type { ClientOptions, WebSocketConstructor } from "../options.ts";
import type { Lingering, Store } from "./store.ts";
import { TokenFunctions } from "./token-functions.ts";
import { TokenUser, type UserRules } from "./user.ts";

/** What `createClient` takes; or a client that the application has made, and closes. */
export type SiteOptions = ClientOptions | { readonly client: Client };

/** How long the client is kept when the interface has gone: in development it comes back at once. */
const lingerMillis = 1_000;

export class Site {
  /** What goes over the connections of a client that is made here. */
  readonly frames = new Frames();
  /** Subscriptions that nobody looks at any more. */
  readonly lingering: Lingering = new Map();
  readonly user: TokenUser;
  /** The token is now another user's, or nobody's. Nothing of this site may be shown any more. */
  isOutdated = false;
  readonly #listeners = new Set<() => void>();
  protected options: SiteOptions;
  protected holders = 0;
  #client: Client | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #stores = new Map<string, Store<unknown>>();

  constructor(options: SiteOptions, rules: UserRules = {}, functions = new TokenFunctions((options as ClientOptions).token)) {
    this.options = options;
    this.user = new TokenUser(() => this.#token(), () => this.#outdate(), rules, functions);
  }

  /** Made when it is needed for the first time: never by an interface that is only drawn, on a server for instance. */
  get client(): Client {
    const options = this.options;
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
    const { token } = this.options as ClientOptions;
    return typeof token === "function" ? token() : (token ?? null);
  }

  /** The interface is there, until the answer is called. */
  hold(): () => void {
    this.holders++;
    clearTimeout(this.#timer);
    return () => {
      if (--this.holders === 0 && this.#client !== undefined) this.#timer = setTimeout(() => this.#close(), lingerMillis);
    };
  }

  /** Calls the listener when the site is outdated, unless the answer was called before. */
  onOutdated(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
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
