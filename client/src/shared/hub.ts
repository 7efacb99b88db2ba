// Has the connections for all tabs, one for each identity; runs in one of the tabs.

import { isObject, parseJson } from "../status.ts";
import { hold, type Message, newName, whenFree, whenLeft } from "./messages.ts";
import { type Outlet, Trunk } from "./trunk.ts";
import type { Unit } from "./units.ts";

/** A tab that stands still reads nothing: with so many units before it, it is left behind, and catches up later. */
export const mostUnread = 10_000;

interface Port {
  trunk: Trunk | undefined;
  unread: number;
}

export class Hub implements Outlet {
  readonly #name = newName();
  readonly #channel: BroadcastChannel;
  readonly #open: () => WebSocket;
  readonly #ports = new Map<string, Port>(); // by socket
  readonly #trunks = new Set<Trunk>();
  readonly #ending = new AbortController();
  #aliveTimer: ReturnType<typeof setTimeout> | undefined;
  #release = (): void => {};
  #resolve = (): void => {};
  /** Nobody needs it any more. */
  readonly ended = new Promise<void>((resolve) => (this.#resolve = resolve));

  constructor(channel: BroadcastChannel, open: () => WebSocket) {
    this.#channel = channel;
    this.#open = open;
  }

  async start(): Promise<void> {
    this.#release = await hold(this.#name);
    this.#channel.onmessage = ({ data }: MessageEvent<Message>) => this.#hear(data);
    whenLeft(this.#ending.signal, () => this.#stop());
    this.#say({ type: "hub", hub: this.#name });
  }

  unit(sockets: readonly string[], unit: Unit, subject?: string): void {
    this.#say({ type: "unit", sockets, unit, ...(subject === undefined ? {} : { subject }) });
    for (const socket of sockets) {
      const port = this.#ports.get(socket);
      if (port === undefined || ++port.unread < mostUnread) continue;
      this.end([socket], 1006, "", false);
      port.trunk?.leave(socket);
    }
  }

  end(sockets: readonly string[], code: number, reason: string, alone: boolean): void {
    this.#say({ type: "end", sockets, code, reason, alone });
  }

  #say(message: Message): void {
    this.#channel.postMessage(message);
  }

  #hear(message: Message): void {
    if (message.type === "hello") this.#welcome(message.socket);
    if (message.type === "probe") this.#showAlive();
    if (message.type !== "send" && message.type !== "read") return;
    const port = this.#ports.get(message.socket);
    if (port === undefined) return;
    if (message.type === "read") port.unread -= message.count;
    else this.#take(message.socket, port, message.text.split("\r\n").filter((line, i, all) => line !== "" || i < all.length - 1));
  }

  /** From a timer: a frozen tab in Chromium still handles channel messages, but runs no timers and reads no socket. */
  #showAlive(): void {
    this.#aliveTimer ??= setTimeout(() => {
      this.#aliveTimer = undefined;
      this.#say({ type: "alive" });
    });
  }

  #welcome(socket: string): void {
    if (this.#ports.has(socket)) return;
    this.#ports.set(socket, { trunk: undefined, unread: 0 });
    whenFree(socket, this.#ending.signal, () => this.#left(socket));
    this.#say({ type: "welcome", hub: this.#name, socket });
  }

  #take(socket: string, port: Port, lines: string[]): void {
    const [first = ""] = lines;
    if (first.startsWith("CONNECT ")) {
      lines.shift();
      port.trunk = this.#join(first, socket);
    }
    port.trunk?.take(socket, lines);
  }

  hasTrunkFor(token: string): boolean {
    return this.#trunkFor(token) !== undefined;
  }

  #trunkFor(token: string): Trunk | undefined {
    return [...this.#trunks].find(({ login }) => login.admits(token));
  }

  /** Adds a socket to the connection of the same identity, or to a new one. */
  #join(connect: string, socket: string): Trunk {
    const fields = parseJson(connect.slice("CONNECT ".length));
    const token = isObject(fields) && typeof fields.auth_token === "string" ? fields.auth_token : "";
    const trunk: Trunk = this.#trunkFor(token) ?? new Trunk(this.#open(), connect, token, this, () => this.#trunks.delete(trunk));
    this.#trunks.add(trunk);
    trunk.join(socket, token);
    return trunk;
  }

  #left(socket: string): void {
    this.#ports.get(socket)?.trunk?.leave(socket);
    this.#ports.delete(socket);
    if (this.#ports.size === 0) this.#stop();
  }

  /** Sockets that remain notice the free lock, and connect again. */
  #stop(): void {
    for (const [socket, { trunk }] of this.#ports) trunk?.leave(socket);
    this.#ports.clear();
    clearTimeout(this.#aliveTimer);
    this.#ending.abort();
    this.#channel.close();
    this.#release();
    this.#resolve();
  }
}
