// The client, and the conversations that it gives.
//
// What an application holds, here as in subscription.ts and watch.ts, are plain
// objects that need no `this`: so they also work behind the proxies into which Vue
// and others put what is given to them.

import { Adopted } from "./adopted.ts";
import { bad, check, checkSignal, shown } from "./checks.ts";
import { acrossMove, ask, type Context, type Participant, whileOpen } from "./context.ts";
import { Credential, type Issued } from "./credential.ts";
import { leavingQuietly, throwIfAborted, unlessAborted } from "./deferred.ts";
import { Dialer } from "./dialer.ts";
import type { StatuswireError } from "./errors.ts";
import { type ClientEvent, type ClientState, Listeners } from "./events.ts";
import { Feeds } from "./feeds.ts";
import { type HistoryOptions, readHistory } from "./history.ts";
import { join, type Welcome } from "./join.ts";
import { type LatestFeed, type LatestOptions, LatestWatch } from "./latest.ts";
import { type Attached, Link, type Source } from "./link.ts";
import { type ClientOptions, type ConnectOptions, settingsOf } from "./options.ts";
import { Pacer } from "./pacer.ts";
import { Renewal } from "./renewal.ts";
import { type PrepareRemedy, Requests } from "./request.ts";
import { fieldsOf, isConversationId, type Metadata, type Status } from "./status.ts";
import { StatusSubscription, type SubscribeOptions, type Subscription } from "./subscription.ts";
import { type Presence, type PresenceOptions, PresenceWatch } from "./watch.ts";

/** What the connection has on the server, and what is left of its limits. */
export interface Usage {
  readonly subscriptions: readonly { readonly subject: string; readonly delivered: number }[];
  /** By the name of the setting; -1 for no limit. */
  readonly limits: Readonly<Record<string, { readonly limit: number; readonly used: number; readonly left: number }>>;
}

/** A connection to Statuswire that comes back by itself. */
export interface Client extends AsyncDisposable {
  readonly state: ClientState;
  /** Why there is no connection just now: `reason.message` says it to a person. Undefined while there is one. */
  readonly reason: StatuswireError | undefined;
  /** Resolves when there is a connection, the first or the next one; rejects when there will be none any more. */
  readonly connected: Promise<void>;
  /** Resolves at the end: with nothing after `close()`, with the reason when the client gave up. */
  readonly closed: Promise<StatuswireError | undefined>;
  /** Calls the listener with each event; answers what takes it away again. */
  on(listener: (event: ClientEvent) => void): () => void;
  /** A conversation by its id, whose statuses have such metadata. Nothing is sent yet. */
  conversation<M = Metadata>(id: string): Conversation<M>;
  /** The latest status of each of the user's conversations, including later ones. Resolves with the initial state. */
  latest<M = Metadata>(options?: LatestOptions<M>): Promise<LatestFeed<M>>;
  latest<M = Metadata>(categories: readonly string[] | undefined, options?: LatestOptions<M>): Promise<LatestFeed<M>>;
  /**
   * Calls the token function, and resolves when the server has the new token. Waits while there is
   * no connection. Rejects with the cause, and with a RequestError if there is no token function.
   */
  renewToken(): Promise<void>;
  /** Asks the server what this connection is subscribed to, and what is left of its limits. */
  subscriptions(): Promise<Usage>;
  /**
   * Looks whether the connection still lives, and opens another one if it does not;
   * answers whether it did. In a browser that happens by itself when the page is
   * shown again or the network comes or goes.
   */
  probe(): Promise<boolean>;
  /** @internal Sends a request and returns the JSON reply, for the package's other entry points. */
  request(subject: string, payload: string, signal?: AbortSignal): Promise<unknown>;
  /** @internal The last token that the server has accepted. */
  acceptedToken(): string | undefined;
  /** @internal The claim that lists the conversations, if the server has named one and the token can be renewed. */
  accessClaim(): string | undefined;
  /** @internal Hands in a token, unless a newer one is current. False if the server has not compared its user. */
  offerToken(issued: Issued): Promise<boolean>;
  /** @internal Later connections log in with this string, in place of the one in the options. */
  replaceToken(token: string): void;
  /** Ends it and all that lives on it. Twice is fine. */
  close(): Promise<void>;
}

/** A conversation, by its id. */
export interface Conversation<M = Metadata> {
  readonly id: string;
  /**
   * Subscribes to statuses, of the categories named, or of all if none are. Resolves when it
   * has begun: what is published from then on comes. Rejects when the server
   * refuses it, and waits while there is no connection.
   */
  subscribe(categories?: readonly string[], options?: SubscribeOptions<M>): Promise<Subscription<M>>;
  subscribe(options?: SubscribeOptions<M>): Promise<Subscription<M>>; // the last one: of what is wrong in it TypeScript tells
  /** What was published, in order; read page by page as it is taken. */
  history(options?: HistoryOptions): AsyncIterableIterator<Status<M>>;
  /** Who is present, kept up to date. Resolves when there is a list. */
  presence(options?: PresenceOptions): Promise<Presence>;
  /** Asks once: categories, limits, who is present, and the last status of each category. */
  join(): Promise<Welcome>;
}

/**
 * A client, which connects by itself and waits for a server that is not there. Throws
 * a RequestError for options that make no sense.
 */
export function createClient(options: ClientOptions): Client {
  const settings = settingsOf(options);
  const events = new Listeners<ClientEvent>();
  if (options.onEvent) events.add(options.onEvent);
  const pacer = new Pacer();
  const link = new Link(events);
  const credential = new Credential(options.connection ? undefined : (options.token ?? undefined), link.ending);
  const prepareRemedy: PrepareRemedy = () => renewal.remedy();
  const requests = new Requests(pacer, settings.timeoutMillis, prepareRemedy);
  const renewal = new Renewal(credential, requests, events, link);
  const feeds = new Feeds(pacer, options.connection ? undefined : requests, prepareRemedy); // an application's connection has subscriptions of its own
  const participants = new Set<Participant>();
  link.attach(crowd(feeds, participants));
  link.attach(renewal);
  const context = { settings, link, feeds, requests, events, participants, noteDeletion: () => renewal.noteDeletion() };
  const source = options.connection ? new Adopted(options.connection, link) : new Dialer(settings, credential, link);
  return begin(context, source, credential, renewal);
}

/** Connects, and waits until there is a connection. Rejects with the reason if there will be none. */
export function connect(options: ConnectOptions): Promise<Client> {
  const signal = options?.signal;
  return leavingQuietly(connected(options, signal), signal);
}

async function connected(options: ConnectOptions, signal: AbortSignal | undefined): Promise<Client> {
  checkSignal(signal);
  throwIfAborted(signal);
  const client = createClient(options);
  try {
    await unlessAborted(client.connected, signal);
    throwIfAborted(signal); // by who was told of it
    return client;
  } catch (error) {
    const { reason } = client;
    void client.close();
    throw isTimeout(error) ? (reason ?? error) : error;
  }
}

/** Such a signal says how long to wait, and not what was in the way. */
const isTimeout = (error: unknown): boolean => error instanceof Error && error.name === "TimeoutError";

function begin(context: Context, source: Source, credential: Credential, renewal: Renewal): Client {
  const { link, events } = context;
  link.begin(source);
  const close = async (): Promise<void> => {
    link.close();
    await link.closed;
  };
  const renewToken = async (): Promise<void> => {
    if (!credential.isRenewable) bad("renewToken needs a function as the option token: it cannot renew a string, a cookie or your own connection");
    if (!link.wire) void source.probe(); // the next attempt comes sooner
    await renewal.renew();
  };
  return {
    get state() {
      return link.state;
    },
    get reason() {
      return link.reason;
    },
    get connected() {
      return link.connected;
    },
    get closed() {
      return link.closed;
    },
    on(listener) {
      check("the listener", listener, typeof listener === "function", "a function");
      return events.add(listener);
    },
    conversation: <M>(id: string) => conversationOf(context, Number.isInteger(id) ? `${id}` : id) as Conversation<M>,
    latest: ((first?: readonly string[] | LatestOptions, second?: LatestOptions) => {
      const options = isOptions(first) ? { ...first, ...second } : { categories: first, ...second };
      return begun(() => new LatestWatch(context, options), options);
    }) as Client["latest"],
    subscriptions: () => usage(context),
    request: (subject, payload, signal) => ask(context, subject, payload, signal),
    renewToken: () => leavingQuietly(renewToken(), undefined),
    acceptedToken: () => credential.last?.token,
    accessClaim: () => (credential.isRenewable ? renewal.accessClaim : undefined),
    offerToken: (issued) => whileOpen(context, (wire) => renewal.offer(wire, issued)),
    replaceToken: (token) => credential.replace(token),
    probe: () => source.probe(),
    close,
    [Symbol.asyncDispose]: close,
  };
}

function conversationOf(context: Context, id: string): Conversation {
  if (!isConversationId(id)) bad(`${shown(id)} is not a valid conversation id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`, "bad_conversation");
  const subscribe = (first?: readonly string[] | SubscribeOptions, second?: SubscribeOptions): Promise<Subscription> => {
    const [categories, options] = isOptions(first) ? [undefined, first ?? second ?? {}] : [first, second ?? {}];
    return begun(() => new StatusSubscription(context, id, categories, options), options);
  };
  return {
    id,
    subscribe,
    history: (options = {}) => readHistory(context, id, options),
    presence: (options = {}) => begun(() => new PresenceWatch(context, id, options), options),
    join: () => acrossMove(context, (wire) => join(context.requests, wire, id)),
  };
}

/** What is neither these nor a list is a list that is wrong. */
const isOptions = <T extends object>(first: readonly string[] | T | undefined): first is T => typeof first === "object" && !Array.isArray(first);

/** Makes it, and waits until it has begun. */
function begun<T>(make: () => { start(): Promise<T> }, { signal }: { readonly signal?: AbortSignal }): Promise<T> {
  return leavingQuietly(Promise.resolve().then(() => make().start()), signal);
}

async function usage(context: Context): Promise<Usage> {
  const { subscriptions, limits } = fieldsOf(await ask(context, "gateway.subscriptions"));
  return {
    subscriptions: Array.isArray(subscriptions) ? (subscriptions as Usage["subscriptions"]) : [],
    limits: fieldsOf(limits) as Usage["limits"],
  };
}

/** The feeds first: then they know the connection when the others use them. */
function crowd(feeds: Feeds, participants: ReadonlySet<Participant>): Attached {
  return {
    connected(wire) {
      feeds.connected(wire);
      for (const participant of [...participants]) participant.connected();
    },
    disconnected() {
      feeds.disconnected();
      for (const participant of [...participants]) participant.disconnected();
    },
    shut(error) {
      feeds.disconnected();
      for (const participant of [...participants]) participant.shut(error);
    },
  };
}

// TypeScript has these since 5.2, and where its `lib` names them.
declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
  interface AsyncDisposable {
    [Symbol.asyncDispose](): PromiseLike<void>;
  }
}
