// What `createClient` and `connect` are given, and what they make of it.

import type { CoreConnection } from "./adopted.ts";
import { bad, check, checkCallbacks, shown } from "./checks.ts";
import type { AskToken } from "./credential.ts";
import type { ClientEvent } from "./events.ts";

export interface ClientOptions {
  /** Where the server is: `wss://status.example.com`, or `/ws` of the page's own; or several that are tried in turn. */
  readonly servers?: string | readonly string[];
  /**
   * The application's token for the user: a string, or a function that is asked for
   * one when there is none yet, before the old one ends, and when the server has
   * refused it. If tokens give access, it is also asked when a conversation is refused.
   * Null says that nobody is logged in, and ends the client. Leave it out
   * if an HttpOnly cookie holds the token.
   */
  readonly token?: string | AskToken;
  /**
   * In place of `servers` and `token`: a @nats-io/nats-core connection that the
   * application has opened and keeps. Closing the client leaves it open.
   */
  readonly connection?: CoreConnection;
  /** Told of everything that happens, from the first attempt on; as `client.on`. */
  readonly onEvent?: (event: ClientEvent) => void;
  /**
   * Whether to go on trying when the first attempt finds no server. What cannot get
   * better, a refused token for instance, ends the client either way. Default true.
   */
  readonly waitOnFirstConnect?: boolean;
  /** Shown to the operator; at most 19 characters, as the client recovers by itself. Default `statuswire-client`. */
  readonly name?: string;
  /** The waits between attempts: anything between 0 and a bound that doubles from the first to the last. Default 1 s to 15 s. */
  readonly reconnect?: { readonly firstMillis?: number; readonly lastMillis?: number };
  /** How often a quiet connection is tried. Default 20 s. */
  readonly pingIntervalMillis?: number;
  /** How long an answer may take before the connection or the request is given up, not counting the download of earlier data. Default 10 s. */
  readonly timeoutMillis?: number;
  /** How often a quiet subscription makes sure that its place in the stream does not grow old. Default 10 minutes. */
  readonly refreshIntervalMillis?: number;
  /** Replaces the WebSocket of the runtime, for example with that of the package `ws`. */
  readonly WebSocket?: WebSocketConstructor;
}

export interface ConnectOptions extends ClientOptions {
  /** Ends the attempt to connect; once there is a connection it has no effect. */
  readonly signal?: AbortSignal;
}

/** As much of a WebSocket class as is needed; the browser's and that of the package `ws` fit. */
export type WebSocketConstructor = new (url: string) => object;

export interface Settings {
  /** A path is `noPage` where there is no page. */
  readonly urls: readonly string[];
  readonly waitOnFirstConnect: boolean;
  readonly name: string;
  readonly reconnect: { readonly firstMillis: number; readonly lastMillis: number };
  readonly pingIntervalMillis: number;
  readonly timeoutMillis: number;
  readonly refreshIntervalMillis: number;
  readonly open: (url: string) => WebSocket;
}

/** Stands for a path on a server that renders the page, and so runs the page's modules. */
export const noPage = "";

/** A connection's name of this many characters would be resumed by the server. */
const resumableName = 20;

/** Fills in what was left out; throws a RequestError for what makes no sense. */
export function settingsOf(options: ClientOptions): Settings {
  if (!options || typeof options !== "object") bad("no options: servers is required");
  const { token, reconnect, onEvent, connection } = options;
  const name = options.name ?? "statuswire-client";
  check("token", token ?? undefined, typeof token === "string" || typeof token === "function", "a string or a function that returns one");
  check("name", name, typeof name === "string" && name.length < resumableName, `at most ${resumableName - 1} characters`);
  check("connection", connection, typeof connection?.subscribe === "function", "a @nats-io/nats-core connection");
  checkCallbacks({ onEvent });
  const Constructor = options.WebSocket ?? (globalThis.WebSocket as WebSocketConstructor | undefined);
  if (!Constructor && !connection) bad("WebSocket is not defined: install ws and pass it as the WebSocket option");
  return {
    urls: connection ? [] : urlsOf(options.servers),
    waitOnFirstConnect: options.waitOnFirstConnect ?? true,
    name,
    reconnect: {
      firstMillis: positive("reconnect.firstMillis", reconnect?.firstMillis, 1_000),
      lastMillis: positive("reconnect.lastMillis", reconnect?.lastMillis, 15_000),
    },
    pingIntervalMillis: positive("pingIntervalMillis", options.pingIntervalMillis, 20_000),
    timeoutMillis: positive("timeoutMillis", options.timeoutMillis, 10_000),
    refreshIntervalMillis: positive("refreshIntervalMillis", options.refreshIntervalMillis, 600_000),
    open: (url) => new (Constructor as WebSocketConstructor)(url) as WebSocket,
  };
}

function urlsOf(servers: ClientOptions["servers"]): readonly string[] {
  const urls = (Array.isArray(servers) ? servers : [servers]).map(urlOf);
  if (urls.length === 0) bad("servers is empty: expected at least one URL");
  return urls;
}

/**
 * By the text alone as far as it goes: React Native's URLs cannot be changed. A path is
 * relative to the page: `/ws`, `./ws`, `ws`, `live/ws`. A host without a scheme, or the
 * `undefined` of a missing setting, is not a path.
 */
function urlOf(server: unknown): string {
  const base = /^([./]|[\w-]+\/|ws\b(?![:.]))/.test(String(server)) ? (globalThis.location?.href ?? noPage) : undefined;
  if (base === noPage) return noPage;
  let text = "";
  try {
    text = new URL(String(server), base).href.replace(/^http/, "ws").replace(/#.*$/, "");
  } catch {
    // It is none.
  }
  if (!/^wss?:/.test(text)) bad(`server ${shown(server)} is not a ${text === "" ? "URL" : "WebSocket URL"}: expected wss://host`);
  return text;
}

/** 11.5 days. A timer that is given more than 24.8 of them goes off at once. */
const longestSettingMillis = 1e9;

function positive(name: string, value: number | undefined, standard: number): number {
  if (value === undefined) return standard;
  const isRight = typeof value === "number" && value > 0 && value <= longestSettingMillis;
  check(name, value, isRight, `a number of milliseconds greater than 0, at most ${longestSettingMillis}`);
  return value;
}
