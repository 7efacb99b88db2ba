// Requests to the admin HTTP API. The token travels only in the Authorization header.

import { parseJson } from "../../../client/src/status.ts";
import { base, type Params, queryString } from "../router.ts";
import type { ErrorReply } from "./types.ts";

/** A request that failed. The code is the HTTP status, or 0 without a reply. */
export class ApiError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function toApiError(error: unknown): ApiError {
  return error instanceof ApiError ? error : new ApiError(0, error instanceof Error ? error.message : String(error));
}

/** Builds a path and escapes the ids in it. */
export function path(parts: TemplateStringsArray, ...ids: readonly string[]): string {
  // Browsers resolve these segments even when escaped, which would address another resource.
  if (ids.some((id) => id === "." || id === "..")) throw new ApiError(400, "a browser cannot send the ids “.” and “..”; use the command line");
  return String.raw(parts, ...ids.map(encodeURIComponent));
}

/** Ends a request that has no reply, so that a view which refreshes does not wait for ever. */
const replyTimeoutMillis = 60_000;

/** Unlike `response.json()`, it keeps the digits of long numbers. */
async function bodyOf<T>(response: Response): Promise<T> {
  const body = parseJson(await response.text());
  if (body === undefined) throw new ApiError(0, "the server's reply is not JSON");
  return body as T;
}

export class Client {
  #token: Promise<string>;
  readonly #onRejected: () => void;

  /** onRejected is called when the server does not accept the token. */
  constructor(token: string, onRejected: () => void) {
    this.#token = Promise.resolve(token);
    this.#onRejected = onRejected;
  }

  /** Uses a token that is being issued, or stays with the current one if that fails. */
  switchTo(token: Promise<string>): void {
    const current = this.#token;
    this.#token = token.catch(() => current);
  }

  async get<T>(url: string, signal?: AbortSignal): Promise<T> {
    const timeout = AbortSignal.timeout(replyTimeoutMillis);
    return bodyOf<T>(await this.#open(url, { signal: signal ? AbortSignal.any([signal, timeout]) : timeout }));
  }

  async send<T>(method: "POST" | "PUT" | "DELETE", url: string, body?: object): Promise<T> {
    return bodyOf<T>(await this.#open(url, { method, body: body ? JSON.stringify(body) : null, signal: AbortSignal.timeout(replyTimeoutMillis) }));
  }

  /** Returns a successful response, or throws an ApiError. */
  async #open(url: string, init: RequestInit): Promise<Response> {
    const token = this.#token;
    const headers = { Authorization: `Bearer ${await token}`, ...(init.body ? { "Content-Type": "application/json" } : {}) };
    const response = await fetch(`${base}../v1/admin${url}`, { ...init, headers, cache: "no-store" }).catch(() => {
      throw new ApiError(0, "the server did not reply");
    });
    if (response.ok) return response;
    if (response.status === 401 && token === this.#token) this.#onRejected();
    const reply: Partial<ErrorReply> | null = await response.json().catch(() => null);
    throw new ApiError(response.status, reply?.error?.description ?? `the server replied with status ${response.status}`);
  }
}

export function withQuery(url: string, params: Params): string {
  return url + queryString(params);
}
