// A service's HTTP requests: authentication, time limits, retries and typed errors.

import { backoffMillis } from "../backoff.ts";
import { bad, shown } from "../checks.ts";
import { pause, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ConnectionError, messageOf, RequestError, StatuswireError, UnavailableError } from "../errors.ts";
import { randomId } from "../id.ts";
import { answerError } from "../refusal.ts";
import { runCodeOf } from "../runs/codes.ts";
import { checkId, textOfId } from "../runs/ids.ts";
import { fieldsOf, isConversationId, isObject, type Metadata, parseJson, type Priority } from "../status.ts";
import { Batcher, type Result, type Results } from "./batch.ts";
import { saysStorageIsFull, StorageFullError } from "./storage-full.ts";

export interface PublisherOptions {
  /** The server's HTTP address, such as `https://status.example.com`. */
  readonly url: string | URL;
  /** The token of a `service` key. Never send it to a browser. */
  readonly token: string;
  /** How long temporary errors are retried. Default a minute; keep it below the server's deduplication window. */
  readonly retryMillis?: number;
  /** Default: the global `fetch`. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

export interface OutgoingStatus {
  readonly category: string;
  readonly text: string;
  readonly metadata?: Metadata;
  readonly priority?: Priority;
  /** A repeated id is stored once. Default: a random one, which makes retries safe. */
  readonly id?: string;
  /** Default: the time of arrival. */
  readonly timestamp?: Date;
}

export interface Acknowledgement {
  readonly sequence: number;
  /** A status with this id was stored before. */
  readonly duplicate: boolean;
  /** Present if the status is a delta for a run that does not exist. It was stored as a plain status. */
  readonly joined?: false;
}

/** The fields that tie a status to a run. */
export interface RunFields {
  readonly run?: string;
  readonly append?: string;
  readonly replace?: true;
  readonly attempt?: number;
}

interface Call {
  readonly body?: object;
  readonly signal?: AbortSignal | undefined;
  /** The limit of one attempt. */
  readonly timeoutMillis?: number;
  /** See `Api.since`. Default for a change: now. */
  readonly began?: number | undefined;
}

/** The requests of an `Api`, which may belong to one piece of work. */
export type Calls = Pick<Api, "call" | "store">;

export type Reply = Record<string, unknown>;

export function acknowledgementOf({ seq, duplicate, joined }: Reply): Acknowledgement {
  return { sequence: Number(seq), duplicate: duplicate === true, ...(joined === false && { joined }) };
}

const batchPath = "/v1/statuses";
/** The server then hands back a status whose conversation it would have to look up, so that the others do not wait. */
const batchHeaders = { Prefer: "wait=0" };

export const attemptMillis = 30_000;
export const defaultRetryMillis = 60_000;

export const isTemporary = (error: unknown): error is StatuswireError =>
  error instanceof StatuswireError && error.retryable;

/** The wait before a request is repeated. `attempt` counts from 0. */
export const retryDelayOf = (error: StatuswireError, attempt: number): number =>
  (error.retryAfterMillis ?? 0) +
  backoffMillis({ firstMillis: 50, lastMillis: 1_000 }, attempt, 0.5 + Math.random() / 2);

export class Api {
  readonly #url: string;
  readonly #token: string;
  readonly #retryMillis: number;
  readonly #fetch: NonNullable<PublisherOptions["fetch"]>;
  readonly #batcher = new Batcher((json, began) => this.#attemptBatch(json, began), attemptMillis);
  readonly #retriesProxyPages: boolean;
  #hasReached = false;

  /** `retriesProxyPages` is for the 404 or the maintenance page that some proxies send while the server restarts. */
  constructor(
    { url, token, retryMillis = defaultRetryMillis, fetch: custom }: PublisherOptions,
    { retriesProxyPages = false } = {},
  ) {
    this.#retriesProxyPages = retriesProxyPages;
    this.#url = baseOf(url);
    this.#token = typeof token === "string" ? token.trim() : "";
    // Checked here because fetch quotes an invalid header in its error.
    if (!/^[!-~]+$/.test(this.#token)) bad("token must be the token of a service key: one word of ASCII characters");
    if (!(retryMillis >= 0)) bad(`retryMillis must be a non-negative number, not ${shown(retryMillis)}`);
    this.#retryMillis = retryMillis;
    this.#fetch = (address, init) => (custom ?? fetch)(address, init); // edge runtimes reject a fetch that has a `this`
  }

  /**
   * The requests of work that began at a time of `performance.now`. The server rejects them if it has deleted their run
   * or conversation since.
   */
  since(began: number): Calls {
    return {
      call: (method, path, call) => this.call(method, path, { ...call, began }),
      store: (conversation, status, signal, batchMillis) =>
        this.store(conversation, status, signal, batchMillis, began),
    };
  }

  /** Returns the server's whole acknowledgement. With `batchMillis`, the status may wait so long to share a request. */
  async store(
    conversation: string,
    status: OutgoingStatus & RunFields,
    signal?: AbortSignal,
    batchMillis?: number,
    began = performance.now(),
  ): Promise<Reply> {
    if (!isObject(status as unknown)) bad("a status must be an object with category and text");
    const path = `${conversationPath(conversation)}/statuses`;
    const json = jsonOf({ ...status, id: status.id ?? randomId() });
    const sendAlone = (): Promise<Result> => this.#attempt("POST", path, json, attemptMillis, signal, began);
    const send =
      batchMillis === undefined
        ? sendAlone
        : () => unlessAborted(this.#batcher.send({ conversation, json, began, sendAlone }, batchMillis), signal);
    return this.#retry(send, signal);
  }

  /** Sends an idempotent request and returns the reply. Retries temporary errors. */
  async call(
    method: string,
    path: string,
    {
      body,
      signal,
      timeoutMillis = attemptMillis,
      began = method === "GET" ? undefined : performance.now(),
    }: Call = {},
  ): Promise<Record<string, unknown>> {
    const send = (fields: object | undefined): Promise<Reply> => {
      const json = fields === undefined ? null : jsonOf(fields);
      return this.#retry(() => this.#attempt(method, path, json, timeoutMillis, signal, began), signal);
    };
    try {
      return await send(body);
    } catch (error) {
      // A server of release 0.9 rejects these two fields.
      const { internal_error: internalError, ...rest } = fieldsOf(body);
      const { code, message } = fieldsOf(error);
      const rejectsSentBytes = String(message).includes('unknown field "sent_bytes"');
      if (code !== "bad_request" || (internalError === undefined && !rejectsSentBytes)) throw error;
      const reply = await send({ ...rest, sent_bytes: undefined });
      if (internalError !== undefined) {
        console.warn("statuswire: the server has stored only the error for users, so upgrade it:", internalError);
      }
      return reply;
    }
  }

  async #retry(send: () => Promise<Result>, signal: AbortSignal | undefined): Promise<Record<string, unknown>> {
    const deadline = Date.now() + this.#retryMillis;
    for (let attempt = 0; ; attempt++) {
      throwIfAborted(signal);
      const reply = await send();
      if (!(reply instanceof StatuswireError)) return reply;
      throwIfAborted(signal);
      const delay = retryDelayOf(reply, attempt);
      if (!reply.retryable || Date.now() + delay > deadline) throw reply;
      await pause(delay, signal ?? new AbortController().signal);
    }
  }

  async #attemptBatch(json: string, began: number): Promise<Results | StatuswireError> {
    const reply = await this.#attempt("POST", batchPath, json, attemptMillis, undefined, began);
    if (reply instanceof StatuswireError) return reply;
    const results = Array.isArray(reply.results) ? reply.results.map(fieldsOf) : [];
    return results.map((result) => {
      if (result.alone === true) return undefined;
      return result.error === undefined && "seq" in result
        ? result
        : this.#errorOf(Number(fieldsOf(result.error).code), result);
    });
  }

  async #attempt(
    method: string,
    path: string,
    body: string | null,
    timeoutMillis: number,
    signal: AbortSignal | undefined,
    began: number | undefined,
  ): Promise<Result> {
    const request = new AbortController();
    const abort = (): void => request.abort();
    const timer = setTimeout(abort, timeoutMillis);
    signal?.addEventListener("abort", abort);
    try {
      const headers = {
        Authorization: `Bearer ${this.#token}`,
        "Content-Type": "application/json",
        ...(path === batchPath && batchHeaders),
        ...(began !== undefined && { "Statuswire-Age": `${Math.floor(performance.now() - began)}` }),
      };
      const response = await this.#fetch(this.#url + path, {
        method,
        headers,
        body,
        redirect: "manual",
        signal: request.signal,
      });
      const text = await response.text();
      const reply = parseJson(response.ok ? text : this.#redact(text));
      if (response.ok && isObject(reply)) {
        this.#hasReached = true;
        return reply;
      }
      // A batch falls back on single requests, because a proxy may not know its route.
      const error = this.#errorOf(response.status, reply, this.#retriesProxyPages && path !== batchPath);
      return Object.assign(error, { retryAfterMillis: error.retryAfterMillis ?? retryAfterOf(response) });
    } catch (error) {
      if (request.signal.aborted) {
        return new UnavailableError("timeout", `no reply from ${this.#url} within ${timeoutMillis} ms`);
      }
      // The original is not attached as a cause: it may hold the request's headers.
      return new ConnectionError(
        "connect_failed",
        `cannot reach ${this.#url}: ${this.#redact(messageOf(fieldsOf(error).cause ?? error) || messageOf(error))}`,
      );
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  }

  #errorOf(status: number, reply: unknown, retriesProxyPages = false): StatuswireError {
    const error = answerError(reply);
    this.#hasReached ||= error?.errCode !== undefined;
    const isProxyPage = this.#hasReached && error?.errCode === undefined && (status === 200 || status === 404);
    const mayPass = status === 408 || status === 429 || !(status < 500) || (retriesProxyPages && isProxyPage);
    const code = runCodeOf(error?.errCode);
    if (error && code) {
      return new RequestError("refused", error.message, {
        code,
        errCode: error.errCode,
        retryAfterMillis: error.retryAfterMillis,
      });
    }
    if (!mayPass) {
      return (
        error ??
        new RequestError(
          "not_served",
          `${this.#url} replied with HTTP ${status}: it is not a Statuswire server, or a proxy does not forward this request`,
        )
      );
    }
    if (error && saysStorageIsFull(reply)) return new StorageFullError(error.kind, error.message, error);
    if (error?.retryable === true) return error;
    return new UnavailableError("unavailable", error?.message ?? `${this.#url} replied with HTTP ${status}`, {
      errCode: error?.errCode,
      code: error?.code,
      retryAfterMillis: error?.retryAfterMillis,
    });
  }

  #redact(text: string): string {
    return text.replaceAll(this.#token, "[token]");
  }
}

export function conversationPath(given: string | number): string {
  const id = Number.isInteger(given) ? `${given}` : given;
  if (!isConversationId(id)) {
    bad(`${shown(id)} is not a valid conversation id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`, "bad_conversation");
  }
  return `/v1/conversations/${id}`;
}

export const runPath = (conversation: string | number, id: string | number): string =>
  `${conversationPath(conversation)}/runs/${encodeURIComponent(checkId("run", id))}`;

export const questionPath = (run: string, id: string | number): string =>
  `${run}/questions/${encodeURIComponent(checkId("question", id))}`;

/** Returns a user's id as a string. The server checks its length and characters. */
export function checkUser(name: string, given: string | number): string {
  const user = textOfId(given);
  if (typeof user !== "string" || user === "" || /\p{Surrogate}/u.test(user)) {
    bad(`${name} is ${shown(given)}: expected the id of a user, as a string or an integer`);
  }
  return user;
}

/** The value is not quoted in the error: it may hold a password, or be the token. */
function baseOf(url: string | URL): string {
  const [, base] = /^(https?:\/\/[^\s/?#@]+[^\s?#]*?)\/*$/i.exec(String(url).trim()) ?? [];
  if (base === undefined || /^https?:\/\/[^/]*@/i.test(base)) {
    bad("url must be an http:// or https:// address without credentials or a query");
  }
  return base as string;
}

/** Reads `Retry-After`, which is seconds or a date (RFC 9110). The response of a custom fetch may have no headers. */
function retryAfterOf({ headers }: Partial<Response>): number | undefined {
  const value = headers?.get("Retry-After") ?? "";
  const millis = /^\d+$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - Date.now();
  return millis >= 0 ? millis : undefined;
}

function jsonOf(body: object): string {
  try {
    return JSON.stringify(body);
  } catch (error) {
    throw new RequestError("bad_request", `the request cannot be written as JSON: ${messageOf(error)}`);
  }
}
