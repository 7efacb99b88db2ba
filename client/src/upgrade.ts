// Why a WebSocket did not open. A browser tells its page nothing of it, so the same
// server is asked over HTTP, where the same limits and the same origins hold: see
// docs/reference/protocol.md, Upgrade.

import { throwIfAborted, unlessAborted, within } from "./deferred.ts";
import { ConnectionError, type StatuswireError } from "./errors.ts";
import { upgradeError } from "./refusal.ts";
import { parseJson } from "./status.ts";

/** No conversation can have this name: who is let in so far is answered with a 400, and costs nothing more. */
const path = "/v1/conversations/~/events";

/** Asks the server of this WebSocket; answers what is in the way. */
export async function whyNotOpened(url: string, timeoutMillis: number, ending: AbortSignal): Promise<StatuswireError> {
  const asking = new AbortController();
  try {
    throwIfAborted(ending);
    return await within(unlessAborted(ask(url, asking.signal), ending), timeoutMillis);
  } catch (cause) {
    return new ConnectionError("connect_failed", `cannot connect to ${url}: the server is unreachable`, { cause });
  } finally {
    asking.abort(); // what answers may be another's page, and without end
  }
}

async function ask(url: string, signal: AbortSignal): Promise<StatuswireError> {
  const found = await askBy("GET", url, signal);
  // A GET to the server that the page itself comes from names no origin, a POST does.
  return found.kind === "websocket_blocked" ? askBy("POST", url, signal) : found;
}

async function askBy(method: string, url: string, signal: AbortSignal): Promise<StatuswireError> {
  const response = await fetch(addressOf(url) + path, { method, cache: "no-store", credentials: "omit", signal });
  const seconds = Number(response.headers.get("Retry-After"));
  return upgradeError(url, response.status, parseJson(await response.text()), seconds > 0 ? seconds * 1_000 : undefined);
}

/** Where the server of a WebSocket answers over HTTP. */
export const addressOf = (url: string): string => url.replace(/^ws/, "http").replace(/[?#].*$/, "").replace(/\/(ws)?$/, "");

/**
 * Ends the path with a slash, unless it ends with one or with /ws. A proxy that serves /status/
 * redirects or rejects /status, and a WebSocket follows no redirect. The URL as given is tried
 * first, because another proxy may forward only that.
 */
export const withSlash = (url: string): string => (/^[^?]*\/(ws)?(\?|$)/.test(url) ? url : url.replace(/\?|$/, "/$&"));
