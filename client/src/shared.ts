// One connection for many tabs: a WebSocket class in whose place the clients of all tabs
// of a site have sockets of a hub, which runs in one of the tabs.
//
//   tab   client ── SharedSocket ──┐                    ┌── Trunk ── WebSocket   of alice
//   tab   client ── SharedSocket ──┼─ BroadcastChannel ─┤ Hub
//   tab   client ── SharedSocket ──┘                    └── Trunk ── WebSocket   of bob
//
// When the hub's tab is gone another one takes its place, and the clients come back to
// it as from any lost connection. A client knows nothing of it all.
//
// A frozen tab keeps its lock and may wake up as a hub at any time. So its lock is not
// stolen: the other tabs move to a new channel, with a lock and a hub of its own.

import type { WebSocketConstructor } from "./options.ts";
import { Handlers } from "./peer/handlers.ts";
import { Hub } from "./shared/hub.ts";
import { hold, type Message, newName, whenFree, whenLeft } from "./shared/messages.ts";
import type { Unit } from "./shared/units.ts";
import { Watchdog } from "./shared/watchdog.ts";

export interface SharedOptions {
  /** What opens the connections. Default the browser's. */
  readonly WebSocket?: WebSocketConstructor;
  /**
   * How long the hub may take to answer; then a client has a connection of its own, as
   * the hub's tab may stand still. Default 5 s.
   */
  readonly patienceMillis?: number;
}

/**
 * A class for the option `WebSocket` of a client, with which the tabs of a site share one
 * connection of each user. A browser that cannot do that has one for each tab, as does a
 * tab that has no room beside the others: a connection has limits.
 */
export function sharedWebSocket({ WebSocket = globalThis.WebSocket, patienceMillis = 5_000 }: SharedOptions = {}): WebSocketConstructor {
  if (typeof BroadcastChannel === "undefined" || globalThis.navigator?.locks === undefined) return WebSocket;
  let isAlone = false;
  const site = { WebSocket, patienceMillis, stalled: new Map<string, string>(), leave: () => void (isAlone = true) };
  return class extends SharedSocket {
    constructor(url: string) {
      super(url, site, isAlone);
    }
  };
}

interface Site extends Required<SharedOptions> {
  /** By URL, the last hub that has stalled. */
  readonly stalled: Map<string, string>;
  /** The next connections are not shared. */
  leave(): void;
}

/** After so many units the hub is told that they were read. */
const readAtOnce = 500;

class SharedSocket extends Handlers {
  readonly #url: string;
  readonly #site: Site;
  readonly #name = newName();
  readonly #ending = new AbortController();
  readonly #subjects = new Map<string, string>(); // by sid
  readonly #sids = new Map<string, string>(); // by subject
  readonly #watchdog = new Watchdog(
    () => this.#say({ type: "probe" }),
    () => this.#abandonHub(),
  );
  #channel: BroadcastChannel | undefined;
  #own: WebSocket | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #hub: string | undefined; // that has welcomed it
  #isOpen = false;
  #read = 0;

  constructor(url: string, site: Site, isAlone: boolean) {
    super();
    this.#url = url;
    this.#site = site;
    if (isAlone) this.#goAlone();
    else void this.#begin();
  }

  send(text: string): void {
    if (this.#own === undefined) this.#say({ type: "send", socket: this.#name, text: this.#translated(text) });
    else this.#own.send(text);
  }

  close(): void {
    this.#leave();
    this.#own?.close();
  }

  async #begin(): Promise<void> {
    const { signal } = this.#ending;
    whenLeft(signal, () => this.#end(1006, ""));
    const release = await hold(this.#name).catch(() => undefined);
    if (signal.aborted || release === undefined) {
      release?.();
      if (!signal.aborted) this.#goAlone();
      return;
    }
    signal.addEventListener("abort", release);
    const stalled = this.#site.stalled.get(this.#url);
    // The 2 is the version of the messages between tabs. Tabs that differ in it share nothing.
    const name = `statuswire 2 ${this.#url}${stalled === undefined ? "" : ` after ${stalled}`}`;
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }: MessageEvent<Message>) => this.#hear(data);
    this.#timer = setTimeout(() => {
      this.#leave();
      this.#goAlone();
    }, this.#site.patienceMillis);
    this.#say({ type: "hello", socket: this.#name });
    // Where nobody is the hub, this tab is.
    whenFree(name, signal, async () => {
      const hub = new Hub(new BroadcastChannel(name), () => new this.#site.WebSocket(this.#url) as WebSocket);
      await hub.start();
      await hub.ended;
    });
  }

  #leave(): void {
    clearTimeout(this.#timer);
    this.#watchdog.stop();
    this.#channel?.close();
    this.#channel = undefined;
    this.#ending.abort();
  }

  /** The server's own numbers are the hub's. */
  #translated(text: string): string {
    const [operation, what = "", sid = ""] = text.trimEnd().split(" ");
    if (operation === "SUB") {
      this.#subjects.set(sid, what);
      this.#sids.set(what, sid);
    }
    if (operation !== "UNSUB") return text;
    const subject = this.#subjects.get(what) ?? "";
    this.#subjects.delete(what);
    this.#sids.delete(subject);
    return `UNSUB ${subject}\r\n`;
  }

  #say(message: Message): void {
    this.#channel?.postMessage(message);
  }

  #hear(message: Message): void {
    if (this.#hub !== undefined && (message.type === "alive" || (message.type === "unit" && message.subject !== undefined))) this.#watchdog.reset();
    if (message.type === "stalled") this.#moveOn(message.hub);
    if (message.type === "hub" && this.#hub === undefined) this.#say({ type: "hello", socket: this.#name });
    if (message.type === "welcome" && message.socket === this.#name) this.#welcome(message.hub);
    if (message.type === "unit" && message.sockets.includes(this.#name)) this.#take(message.unit, message.subject);
    if (message.type !== "end" || !message.sockets.includes(this.#name)) return;
    if (message.alone) this.#site.leave();
    this.#end(message.code, message.reason);
  }

  #welcome(hub: string): void {
    if (this.#hub !== undefined) return;
    this.#hub = hub;
    clearTimeout(this.#timer);
    this.#watchdog.reset();
    whenFree(hub, this.#ending.signal, () => this.#end(1006, ""));
    this.#deliver(encoder.encode("INFO {}\r\n")); // the client logs in, and it shows whether there is a server
  }

  /** Tells the other tabs too: hidden ones have slow timers, and the frozen one follows when it wakes up. */
  #abandonHub(): void {
    const hub = this.#hub as string;
    this.#say({ type: "stalled", hub });
    this.#moveOn(hub);
  }

  #moveOn(stalledHub: string): void {
    this.#site.stalled.set(this.#url, stalledHub);
    this.#end(1006, "");
  }

  #take({ line, body }: Unit, subject: string | undefined): void {
    if (++this.#read === readAtOnce) {
      this.#say({ type: "read", socket: this.#name, count: this.#read });
      this.#read = 0;
    }
    if (!this.#isOpen) this.onopen?.();
    this.#isOpen = true;
    const words = line.split(" ");
    if (subject !== undefined) words[2] = this.#sids.get(subject) ?? "0"; // left meanwhile: nobody has this number
    this.#deliver(encoder.encode(`${words.join(" ")}\r\n`));
    if (body !== undefined) this.#deliver(body);
  }

  #deliver(bytes: Uint8Array): void {
    this.onmessage?.({ data: bytes.buffer as ArrayBuffer });
  }

  #end(code: number, reason: string): void {
    if (this.#ending.signal.aborted) return;
    this.#leave();
    this.onclose?.({ code, reason });
  }

  #goAlone(): void {
    const own = new this.#site.WebSocket(this.#url) as WebSocket;
    this.#own = own;
    own.binaryType = "arraybuffer";
    own.onopen = () => this.onopen?.();
    own.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => this.onmessage?.({ data });
    own.onerror = () => this.onerror?.();
    own.onclose = ({ code, reason }: CloseEvent) => this.onclose?.({ code, reason });
  }
}

const encoder = new TextEncoder();
