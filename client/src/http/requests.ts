// Requests over HTTP, with the token of the login: docs/reference/http-api.md.

import { isObject, parseJson } from "../status.ts";
import { ServerClock } from "./clock.ts";

/** Why a request is refused, as every refusal of the server says it. */
export interface Refused {
  readonly code: number;
  readonly errCode: number;
  /** The server's code; undefined from a proxy. */
  readonly reason: string | undefined;
  /** The description with the code, as a socket would carry it. */
  readonly tagged: string;
  /** The answer, in the server's format. */
  readonly text: string;
}

export class HttpRequests {
  readonly #address: string;
  readonly #ending: AbortSignal;
  readonly #learned: () => void;
  readonly #clock = new ServerClock();
  /** None if a cookie holds it. */
  token: string | undefined;
  /** The server has accepted a request. */
  hasLoggedIn = false;
  /** The server has said that tokens give access. */
  hasTokenAccess = false;
  /** The claim that lists the conversations, if the server has named it. */
  accessClaim: string | undefined;

  /** `learned` is called when `hasLoggedIn` or `hasTokenAccess` changes. */
  constructor(address: string, ending: AbortSignal, learned: () => void) {
    this.#learned = learned;
    this.#address = address;
    this.#ending = ending;
  }

  /** Asks for something of a conversation, by POST if there is a body. Fails when the server cannot be reached. */
  async get(path: string, { signal = this.#ending, lastEventId = "", body = "", token = this.token } = {}): Promise<Response | Refused> {
    const headers = { ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }), ...(lastEventId && { "Last-Event-ID": lastEventId }) };
    const credentials = token === undefined ? "include" : "omit";
    const post = body && { method: "POST", body, headers: { ...headers, "Content-Type": "application/json" } };
    const response = await fetch(`${this.#address}/v1/conversations/${path}`, { cache: "no-store", credentials, headers, signal, ...post });
    this.#clock.read(response);
    this.#learnFrom(response);
    return response.ok ? response : refusedBy(await response.text(), response.status);
  }

  #learnFrom({ ok, headers }: Response): void {
    const hasLoggedIn = this.hasLoggedIn || ok;
    const hasTokenAccess = this.hasTokenAccess || headers.get("Status-Token-Access") === "true";
    if (hasLoggedIn === this.hasLoggedIn && hasTokenAccess === this.hasTokenAccess) return;
    this.hasLoggedIn = hasLoggedIn;
    this.hasTokenAccess = hasTokenAccess;
    this.accessClaim ??= decodeURIComponent(headers.get("Status-Access-Claim") ?? "") || undefined;
    this.#learned();
  }

  /** Milliseconds until a token expires at `ends`, by the server's clock; undefined if that cannot be known. */
  async leftUntil(ends: number): Promise<number | undefined> {
    // No conversation has this name: the server responds without a login.
    if (!this.#clock.isFresh) await this.get("~/events").catch(() => {});
    return this.#clock.leftUntil(ends);
  }
}

/** Reads `{"error":{…}}`. */
export function refusedBy(text: string, status = 503): Refused {
  const body = parseJson(text);
  const { code, err_code, description, reason, retry_after } = isObject(body) && isObject(body.error) ? body.error : {};
  const message = typeof description === "string" ? description : "the service is not available just now: try again";
  const wait = typeof retry_after === "number" ? ` retry_after=${retry_after}` : "";
  // A proxy refuses in a format of its own, also while the server restarts.
  const isOutage = status >= 500 || status === 408 || status === 429;
  const foreign = { code: isOutage ? 503 : status, description: `the request failed with HTTP status ${status}` };
  const foreignReason = status === 401 ? "unauthorized" : "unavailable";
  return {
    code: typeof code === "number" ? code : foreign.code,
    errCode: typeof err_code === "number" ? err_code : 0,
    reason: typeof reason === "string" ? reason : undefined,
    tagged: `${message} [${typeof reason === "string" ? reason : foreignReason}${wait}]`,
    text: typeof code === "number" ? text : JSON.stringify({ error: foreign }),
  };
}
