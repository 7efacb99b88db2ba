// Which conversations the tabs on one connection have all left. Each tab reports its own, and
// the server takes one list for the connection: docs/reference/protocol.md, gateway.subscriptions.

import { fieldsOf, parseJson } from "../status.ts";

export const awaySubject = "gateway.subscriptions";

/** The conversations in the payload of a request to that subject; undefined if it is no such report. */
export function awayOf(payload: string): string[] | undefined {
  const { away } = fieldsOf(parseJson(payload));
  return Array.isArray(away) ? away.filter((id) => typeof id === "string") : undefined;
}

export class Away {
  readonly #bySocket = new Map<string, readonly string[]>(); // the last reporter first
  #sent: readonly string[] = [];

  /** Replaces what a socket has left. */
  report(socket: string, conversations: readonly string[]): void {
    const others = [...this.#bySocket].filter(([other]) => other !== socket);
    this.#bySocket.clear();
    for (const [one, left] of [[socket, conversations] as const, ...others]) {
      if (left.length > 0) this.#bySocket.set(one, left);
    }
  }

  /**
   * The PUB that brings the server up to date, given the sockets of each subject. Without `reply`
   * it is undefined if nothing has changed. The last reporter's conversations come first, because
   * the server advises to end the first ones, and only that socket gets the advice.
   */
  publication(
    feeds: ReadonlyMap<string, { readonly sockets: ReadonlySet<string> }>,
    reply?: string,
  ): string | undefined {
    const left = new Set([...this.#bySocket.values()].flat());
    for (const [subject, { sockets }] of feeds) {
      const [, conversation = ""] = subject.split(".");
      if ([...sockets].some((socket) => !this.#bySocket.get(socket)?.includes(conversation))) left.delete(conversation);
    }
    if (
      reply === undefined &&
      left.size === this.#sent.length &&
      this.#sent.every((conversation) => left.has(conversation))
    ) {
      return undefined;
    }
    this.#sent = [...left];
    const payload = JSON.stringify({ away: this.#sent }); // ids are ASCII
    return `PUB ${awaySubject} ${reply === undefined ? "" : `${reply} `}${payload.length}\r\n${payload}`;
  }

  /** A socket has subscribed in a conversation, so it is back there. */
  returned(socket: string, subject: string): void {
    const left = this.#bySocket.get(socket);
    if (left) {
      this.#bySocket.set(
        socket,
        left.filter((conversation) => conversation !== subject.split(".")[1]),
      );
    }
  }
}
