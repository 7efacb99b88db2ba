// What the sockets of many tabs and the hub say to each other, on one BroadcastChannel.
// Pages of the same origin hear it, tokens too: they could read each other's memory as well.
//
// Who is there holds a lock by its own name, which the browser frees when its page is
// gone, however that went. So each end waits for the other's lock to hear of its end.

import type { Unit } from "./units.ts";

export type Message =
  /** A hub is there. */
  | { readonly type: "hub"; readonly hub: string }
  /** A socket looks for the hub. */
  | { readonly type: "hello"; readonly socket: string }
  /** The hub has it. */
  | { readonly type: "welcome"; readonly hub: string; readonly socket: string }
  /** A socket asks whether the hub still runs. */
  | { readonly type: "probe" }
  /** It does. */
  | { readonly type: "alive" }
  /** This hub does not respond: its sockets move to a channel that is named after it, and elect another one. */
  | { readonly type: "stalled"; readonly hub: string }
  /** What the client sends; `UNSUB` with the subject in place of the number. */
  | { readonly type: "send"; readonly socket: string; readonly text: string }
  /** The socket has read all but its newest messages. */
  | { readonly type: "read"; readonly socket: string; readonly count: number }
  /** What the server sends to these; an MSG by the subject that was subscribed to, in place of the number. */
  | { readonly type: "unit"; readonly sockets: readonly string[]; readonly unit: Unit; readonly subject?: string }
  /** The connection has ended, or has no room for it: `alone` asks it to open one of its own. */
  | { readonly type: "end"; readonly sockets: readonly string[]; readonly code: number; readonly reason: string; readonly alone: boolean };

export const newName = (): string => `statuswire-${Math.random().toString(36).slice(2)}`;

/** Holds a lock until the answer is called. Resolves when it has it; rejects where a page may have none, as in a sandbox. */
export function hold(name: string): Promise<() => void> {
  return new Promise((resolve, reject) => {
    navigator.locks.request(name, () => new Promise<void>((release) => resolve(release))).catch(reject);
  });
}

/**
 * Calls back when the user leaves the page, unless that is aborted. WebKit keeps such a page for Back
 * and frees its locks without telling it, so the page must not count on them afterwards.
 */
export function whenLeft(signal: AbortSignal, act: () => void): void {
  globalThis.addEventListener?.("pagehide", act, { signal });
}

/** Calls back when nobody holds this lock any more, unless that is aborted. */
export function whenFree(name: string, signal: AbortSignal, act: () => void | Promise<void>): void {
  navigator.locks.request(name, { signal }, act).catch(() => {});
}
