// The client of a user interface, and the stores that its parts share.

import { type Client, createClient } from "../client.ts";
import type { AskToken } from "../credential.ts";
import { Frames } from "../devtools/frames.ts";
import type { ClientOptions, WebSocketConstructor } from "../options.ts";
import type { Lingering, Store } from "./store.ts";

/** What `createClient` takes; or a client that the application has made, and closes. */
export type SiteOptions = ClientOptions | { readonly client: Client };

/** How long the client is kept when the interface has gone: in development it comes back at once. */
const lingerMillis = 1_000;

/** What decides whose statuses arrive. A token function is a new one with each render, so it does not count. */
function identityOf(options: SiteOptions): readonly unknown[] {
  const { client, connection, servers, token } = options as ClientOptions & { readonly client?: Client };
  return client === undefined ? [connection, `${servers}`, typeof token === "function" || token] : [client, undefined, undefined];
}

export class Site {
  /** What goes over the connections of a client that is made here. */
  readonly frames = new Frames();
  /** Subscriptions that nobody looks at any more. */
  readonly lingering: Lingering = new Map();
  #identity: readonly unknown[] | undefined; // read late: `client` may be a getter that makes one
  #options: SiteOptions;
  #client: Client | undefined;
  #holders = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  readonly #stores = new Map<string, Store<unknown>>();

  constructor(options: SiteOptions) {
    this.#options = options;
  }

  /** Whether these options mean the same client. If not, the interface needs another site: nothing of this one may be shown. */
  fits(options: SiteOptions): boolean {
    const identity = (this.#identity ??= identityOf(this.#options));
    return identityOf(options).every((part, i) => part === identity[i]);
  }

  /** This site with the options, or a new one if they mean another client. */
  next(options: SiteOptions): Site {
    if (!this.fits(options)) return new Site(options);
    this.update(options);
    return this;
  }

  /** Made when it is needed for the first time: never by an interface that is only drawn, on a server for instance. */
  get client(): Client {
    const options = this.#options;
    this.#identity ??= identityOf(options);
    if ("client" in options) return options.client;
    const { WebSocket = globalThis.WebSocket as WebSocketConstructor | undefined } = options;
    this.#client ??= createClient({
      ...options,
      ...(typeof options.token === "function" ? { token: () => this.#token() } : {}),
      ...(WebSocket === undefined ? {} : { WebSocket: this.frames.watch(WebSocket) }),
    });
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

  /** The interface was drawn with these: the token's function may know more than the one before. */
  update(options: SiteOptions): void {
    this.#options = options;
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
