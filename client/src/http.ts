// Where a network lets no WebSocket through: a WebSocket class that goes over to plain
// HTTP by itself. The client knows nothing of it.

import { HttpSession, type Memory } from "./http/session.ts";
import type { WebSocketConstructor } from "./options.ts";
import { Handlers } from "./peer/handlers.ts";
import { addressOf, whyNotOpened, withSlash } from "./upgrade.ts";

export interface FallbackOptions {
  /** What is tried first. Default the browser's. */
  readonly WebSocket?: WebSocketConstructor;
  /**
   * How long a WebSocket may take to bring something, before it is looked whether HTTP works, and a
   * stream over HTTP to begin, before what is new is asked for again and again. Default 5 s.
   */
  readonly patienceMillis?: number;
}

/** When a WebSocket is tried again: the device may be in another network. */
const forgetMillis = 600_000;
/** How long the server may take to answer whether it is there. */
const timeoutMillis = 5_000;

/**
 * A class for the option `WebSocket` of a client. Where the server answers and its
 * WebSocket does not open, statuses come as server-sent events, and requests go over HTTP.
 */
export function httpFallback({ WebSocket = globalThis.WebSocket, patienceMillis = 5_000 }: FallbackOptions = {}): WebSocketConstructor {
  const site: Site = { WebSocket, patienceMillis, suspect: undefined, isHeldBack: false, blockedUntil: 0 };
  return class extends FallbackSocket {
    constructor(url: string) {
      super(url, site);
    }
  };
}

interface Site extends Memory, Required<FallbackOptions> {
  blockedUntil: number; // by this machine's clock; 0 if it is not
}

class FallbackSocket extends Handlers {
  readonly #url: string;
  readonly #site: Site;
  readonly #ending = new AbortController();
  #socket: WebSocket | undefined;
  #session: HttpSession | undefined;

  constructor(url: string, site: Site) {
    super();
    this.#url = url;
    this.#site = site;
    if (Date.now() >= site.blockedUntil) {
      site.blockedUntil = 0;
      site.isHeldBack = false;
    }
    if (site.blockedUntil > 0) void this.#ask();
    else this.#try(url);
  }

  send(text: string): void {
    if (this.#session === undefined) this.#socket?.send(text);
    else this.#session.receive(text);
  }

  close(): void {
    this.#ending.abort();
    this.#session?.stop();
    this.#socket?.close();
  }

  #try(url: string): void {
    const socket = (this.#socket = new this.#site.WebSocket(url) as WebSocket);
    const timer = setTimeout(() => void this.#doubt(socket), this.#site.patienceMillis);
    this.#ending.signal.addEventListener("abort", () => clearTimeout(timer));
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      clearTimeout(timer); // the server greets at once; some proxies open a WebSocket, and let nothing through
      this.onmessage?.({ data });
    };
    socket.onerror = () => {};
    socket.onclose = () => {
      clearTimeout(timer);
      if (withSlash(url) === url || this.#ending.signal.aborted) void this.#doubt(socket);
      else this.#try(withSlash(url));
    };
    socket.onopen = () => {
      socket.onclose = ({ code, reason }: CloseEvent) => {
        clearTimeout(timer);
        this.#end(code, reason);
      };
      this.onopen?.();
    };
  }

  /** It has not opened, or not yet, or nothing comes by it. */
  async #doubt(socket: WebSocket): Promise<void> {
    socket.onopen = socket.onmessage = socket.onclose = null;
    this.#socket = undefined;
    socket.close();
    await this.#ask();
  }

  /** Goes over to HTTP if the server answers there. If not, the client finds out why. */
  async #ask(): Promise<void> {
    const { kind } = await whyNotOpened(this.#url, timeoutMillis, this.#ending.signal);
    if (kind !== "websocket_blocked") {
      this.#end(1006, "");
      return;
    }
    this.#site.blockedUntil ||= Date.now() + forgetMillis;
    this.#overHttp();
  }

  #overHttp(): void {
    if (this.#ending.signal.aborted) return;
    this.onopen?.();
    // As of any socket, nothing comes while the client is sending.
    const client = {
      deliver: (bytes: Uint8Array): void => later(() => this.#deliver(bytes)),
      end: (code: number, reason: string): void => later(() => this.#end(code, reason)),
    };
    this.#session = new HttpSession(addressOf(this.#url), client, this.#site);
    this.#session.greet(); // the client logs in at once
  }

  #deliver(bytes: Uint8Array): void {
    if (!this.#ending.signal.aborted) this.onmessage?.({ data: bytes.buffer as ArrayBuffer });
  }

  #end(code: number, reason: string): void {
    if (this.#ending.signal.aborted) return;
    this.#ending.abort();
    this.onclose?.({ code, reason });
  }
}

const later = (act: () => void): void => void Promise.resolve().then(act);
