// Requests to the server: asked one connection at a time, paced, bounded in
// number and in time, answered with JSON or a typed error.

import { throwIfAborted } from "./deferred.ts";
import { ConnectionError, RequestError, type StatuswireError, UnavailableError } from "./errors.ts";
import type { Message } from "./nats/message.ts";
import type { Wire } from "./nats/wire.ts";
import type { Pacer } from "./pacer.ts";
import type { Place } from "./recovery.ts";
import { answerError } from "./refusal.ts";
import { ownHeaders, parseJson, type Priority, readStatus, sequenceHeader, type Status, truncatedHeader } from "./status.ts";

/** At once, of the 64 that the server allows a connection. */
const maxAtOnce = 16;
/** Pages at once, of the four that the server allows a user: there may be other tabs. */
const maxPagesAtOnce = 2;

/** One page of the history, in the order of the stream. */
export interface Page {
  readonly parts: readonly Part[];
  /** The stream that the sequences are of. */
  readonly epoch: string | undefined;
  /** Ask again from here. */
  readonly nextAfter: number;
  readonly more: boolean;
  /** First sequence that can be had, when some of what was asked for are gone. */
  readonly truncated: number | undefined;
}

/** One status of a page. */
export interface Part {
  readonly status: Status;
  /** First sequence that can be had, when statuses before this one are gone. */
  readonly truncated: number | undefined;
}

export interface PageQuery {
  readonly conversation: string;
  readonly categories?: readonly string[] | undefined;
  readonly place: Place;
  readonly since?: Date | undefined;
  readonly minPriority?: Priority | undefined;
  readonly limit: number;
  readonly last?: number | undefined;
  readonly maxAgeMillis?: number | undefined;
  readonly deltas?: boolean | undefined;
}

export class Requests {
  readonly #pacer: Pacer;
  readonly #timeoutMillis: number;
  readonly #all = new Lanes(maxAtOnce);
  readonly #pages = new Lanes(maxPagesAtOnce);

  constructor(pacer: Pacer, timeoutMillis: number) {
    this.#pacer = pacer;
    this.#timeoutMillis = timeoutMillis;
  }

  /** Asks and answers the JSON; rejects with a StatuswireError. */
  json(wire: Wire, subject: string, payload = "", signal?: AbortSignal): Promise<unknown> {
    return this.#turn(this.#all, wire, signal, async () => {
      const answer = parseJson((await ask(wire, subject, payload, this.#timeoutMillis, (message) => message)).string());
      const error = answerError(answer);
      if (error) throw error;
      return answer;
    });
  }

  /** Asks for one page of the history. */
  page(wire: Wire, query: PageQuery, signal?: AbortSignal): Promise<Page> {
    const { conversation, place, since, minPriority, maxAgeMillis, ...others } = query;
    const payload = {
      ...others, // JSON leaves out what is undefined
      epoch: place.epoch,
      after: place.after,
      seen: Object.keys(place.seen).length ? place.seen : undefined,
      since: since?.toISOString(),
      min_priority: minPriority,
      max_age_ms: maxAgeMillis,
    };
    return this.#turn(this.#pages, wire, signal, () => this.#readPage(wire, `edge.${conversation}.history`, JSON.stringify(payload)));
  }

  #readPage(wire: Wire, subject: string, payload: string): Promise<Page> {
    const parts: Part[] = [];
    return ask(wire, subject, payload, Math.max(pageGapMillis, this.#timeoutMillis), (message) => {
      if (message.headers?.has("Nats-Service-Error")) throw refusedAnswer(message);
      if (message.data.length === 0) return endOfPage(message, parts);
      parts.push(readPart(message));
      return undefined;
    });
  }

  /** Waits until it may ask. What is no longer wanted by then is not sent, so that it delays nothing. */
  async #turn<T>(lanes: Lanes, wire: Wire, signal: AbortSignal | undefined, act: () => Promise<T>): Promise<T> {
    await lanes.enter();
    try {
      throwIfAborted(signal);
      await this.#pacer.take();
      if (wire.isClosed) throw new ConnectionError("connection_lost", "the connection was lost before the request was sent");
      return await act();
    } finally {
      lanes.leave();
    }
  }
}

/**
 * Asks, and has each message of the answer taken until `take` makes something of it.
 * Each may keep it waiting for so long. Rejects with a StatuswireError.
 */
function ask<T>(wire: Wire, subject: string, payload: string, patienceMillis: number, take: (message: Message) => T | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      leave();
      settle();
    };
    const late = (): void => end(() => reject(new UnavailableError("timeout", "the request timed out")));
    const hear = (message: Message): void => {
      clearTimeout(timer);
      timer = setTimeout(late, patienceMillis);
      try {
        if (isUnheard(message)) throw new UnavailableError("unavailable", "the service is temporarily unavailable (no responders)");
        const result = take(message);
        if (result) end(() => resolve(result));
      } catch (error) {
        end(() => reject(error));
      }
    };
    let timer = setTimeout(late, patienceMillis);
    const leave = wire.ask(subject, payload, hear, (error) => end(() => reject(error)));
  });
}

/** The server's own answer when nobody listens to such requests. */
const isUnheard = ({ headers, data }: Message): boolean => headers?.code === 503 && data.length === 0;

/** So many at once; the others wait in their order. */
class Lanes {
  #free: number;
  readonly #queue: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  async enter(): Promise<void> {
    if (this.#free > 0) {
      this.#free--;
      return;
    }
    await new Promise<void>((resolve) => this.#queue.push(resolve));
  }

  leave(): void {
    const next = this.#queue.shift();
    if (next) next();
    else this.#free++;
  }
}

/**
 * A page may take as long as it needs, but not stand still: the server gives up an
 * answer that does not go on for so long. After a restart it has many to give, and
 * who asks twice makes it worse. A connection that is lost ends the wait at once.
 */
const pageGapMillis = 30_000;

function endOfPage({ headers }: Message, parts: readonly Part[]): Page {
  return {
    parts,
    epoch: headers?.get("Status-Epoch") || undefined,
    nextAfter: sequenceHeader(headers, "Status-Next-After"),
    more: headers?.get("Status-More") === "true",
    truncated: truncatedHeader(headers),
  };
}

function readPart(message: Message): Part {
  const { headers } = message;
  const subject = headers?.get("Nats-Subject") ?? "";
  const sequence = sequenceHeader(headers, "Nats-Sequence");
  const status = readStatus(subject, sequence, parseJson(message.string()), ownHeaders(headers), { replayed: true });
  return { status, truncated: truncatedHeader(headers) };
}

function refusedAnswer(message: Message): StatuswireError {
  const text = message.headers?.get("Nats-Service-Error") || "the server rejected the request without a reason";
  return answerError(parseJson(message.string())) ?? new RequestError("refused", text);
}

