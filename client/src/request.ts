// Requests to the server: asked one connection at a time, paced, bounded in
// number and in time, answered with JSON or a typed error.

import { throwIfAborted, unlessAborted, within } from "./deferred.ts";
import { ConnectionError, type StatuswireError, UnavailableError } from "./errors.ts";
import type { Message } from "./nats/message.ts";
import type { Wire } from "./nats/wire.ts";
import type { Pacer } from "./pacer.ts";
import { type Page, PageReader } from "./page.ts";
import type { Place } from "./recovery.ts";
import { answerError } from "./refusal.ts";
import { onSilence } from "./silence.ts";
import { parseJson, type Priority } from "./status.ts";

/** At once, of the 64 that the server allows a connection. */
const maxAtOnce = 16;
/** Pages at once, of the four that the server allows a user: there may be other tabs. */
const maxPagesAtOnce = 2;
/** On a slow link: statuses in a page, so that conversations take turns. */
const slowPageSize = 100;
/** How long a refused request waits for a new token. Later, its caller may no longer want it sent. */
const remedyMillis = 30_000;

/**
 * Returns undefined unless a new token may cure an operation's refusal. Otherwise it renews the
 * token, and resolves with the connection on which to try again. It gets one token of its own.
 * If the server cannot check that token, it rejects with a temporary error whose cause is the refusal.
 */
export type Remedy = (wire: Wire, error: StatuswireError) => Promise<Wire> | undefined;

/** Called when an operation begins. */
export type PrepareRemedy = () => Remedy | undefined;

export interface PageQuery {
  readonly conversation: string;
  readonly categories?: readonly string[] | undefined;
  readonly place: Place;
  readonly before?: number | undefined;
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
  readonly #prepareRemedy: PrepareRemedy | undefined;
  readonly #all = new Lanes(maxAtOnce);
  readonly #pages = new Lanes(maxPagesAtOnce);
  /** For large replies on a slow link. More at once would overflow the server's send queue. */
  readonly #slow = new Lanes(maxPagesAtOnce);
  /** The last request took long, or lost its connection. */
  #isSlow = false;

  constructor(pacer: Pacer, timeoutMillis: number, prepareRemedy?: PrepareRemedy) {
    this.#pacer = pacer;
    this.#prepareRemedy = prepareRemedy;
    this.#timeoutMillis = timeoutMillis;
  }

  /** Asks and answers the JSON; rejects with a StatuswireError. */
  json(wire: Wire, subject: string, payload = "", signal?: AbortSignal): Promise<unknown> {
    return this.#withRemedy(wire, signal, (current) => this.#json(current, subject, payload, signal));
  }

  /** Asks for one page of the history. A slow or broken reply comes in slices, so that nothing is downloaded twice. */
  page(wire: Wire, query: PageQuery, signal?: AbortSignal): Promise<Page> {
    return this.#withRemedy(wire, signal, (current) => this.#page(current, query, signal));
  }

  async #withRemedy<T>(wire: Wire, signal: AbortSignal | undefined, send: (wire: Wire) => Promise<T>): Promise<T> {
    const remedy = this.#prepareRemedy?.();
    for (;;) {
      try {
        return await send(wire);
      } catch (error) {
        const renewed = !signal?.aborted && remedy?.(wire, error as StatuswireError);
        if (!renewed) throw error;
        wire = await within(unlessAborted(renewed, signal), remedyMillis, timedOut);
      }
    }
  }

  #json(wire: Wire, subject: string, payload: string, signal: AbortSignal | undefined): Promise<unknown> {
    const mayBeLarge = subject.endsWith(".join") || payload.includes('"op":"get"');
    return this.#turn(this.#isSlow && mayBeLarge ? this.#slow : this.#all, wire, signal, async () => {
      const answer = parseJson((await ask(wire, subject, payload, this.#timeoutMillis, (message) => message)).string());
      const error = answerError(answer);
      if (error) throw error;
      return answer;
    });
  }

  #page(wire: Wire, query: PageQuery, signal: AbortSignal | undefined): Promise<Page> {
    const { conversation, place, since, minPriority, maxAgeMillis, ...others } = query;
    const payload = {
      ...others, // JSON leaves out what is undefined
      limit: this.#isSlow ? Math.min(query.limit, slowPageSize) : query.limit,
      epoch: place.epoch,
      after: place.after,
      seen: Object.keys(place.seen).length ? place.seen : undefined,
      since: since?.toISOString(),
      min_priority: minPriority,
      max_age_ms: maxAgeMillis,
    };
    const reader = new PageReader(place.epoch);
    const read = (): Promise<Page> => ask(wire, `edge.${conversation}.history`, JSON.stringify(payload), Math.max(pageGapMillis, this.#timeoutMillis), (message) => reader.take(message));
    return reader.start(this.#turn(this.#pages, wire, signal, read));
  }

  /** Waits until it may ask. What is no longer wanted by then is not sent, so that it delays nothing. */
  async #turn<T>(lanes: Lanes, wire: Wire, signal: AbortSignal | undefined, act: () => Promise<T>): Promise<T> {
    await lanes.enter();
    try {
      throwIfAborted(signal);
      await this.#pacer.take();
      if (wire.isClosed) throw new ConnectionError("connection_lost", "the connection was lost before the request was sent");
      const began = performance.now();
      return await act().finally(() => {
        this.#isSlow = wire.isClosed || performance.now() - began > this.#timeoutMillis / 4;
      });
    } finally {
      lanes.leave();
    }
  }
}

/**
 * Asks, and has each message of the answer taken until `take` makes something of it.
 * Each may keep it waiting for so long, and longer while it may be queued behind data that is
 * still arriving: until the answer to a later ping has overtaken it. Rejects with a StatuswireError.
 */
function ask<T>(wire: Wire, subject: string, payload: string, patienceMillis: number, take: (message: Message) => T | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const end = <V>(settle: (value: V) => void, value: V): void => {
      endWait();
      leave();
      settle(value);
    };
    const late = (): void => end(reject, timedOut());
    const hear = (message: Message): void => {
      endWait();
      endWait = onOverdue(wire, patienceMillis, late);
      if (message.headers?.code === stillArriving) return;
      try {
        if (isUnheard(message)) throw new UnavailableError("unavailable", "the service is temporarily unavailable (no responders)");
        const result = take(message);
        if (result) end(resolve, result);
      } catch (error) {
        end(reject, error);
      }
    };
    let endWait = onOverdue(wire, patienceMillis, late);
    const leave = wire.ask(subject, payload, hear, (error) => end(reject, error));
  });
}

const timedOut = (): Error => new UnavailableError("timeout", "the request timed out");

/** Calls back when the connection is silent for so long, or answers a ping after that time. Returns what cancels that. */
function onOverdue(wire: Wire, millis: number, late: () => void): () => void {
  let isWaiting = true;
  const cancel = onSilence(wire, millis, late);
  const timer = setTimeout(() => wire.flush().then(() => isWaiting && late(), () => {}), millis);
  return () => {
    isWaiting = false;
    cancel();
    clearTimeout(timer);
  };
}

/** The status by which the HTTP fallback reports that more of a reply has arrived. */
const stillArriving = 100;

/** The server's own answer when nobody listens to such requests. */
const isUnheard = ({ headers, data }: Message): boolean => headers?.code === 503 && data.length === 0;

/** So many at once; the others wait in their order. */
class Lanes {
  #free: number; // negative while some wait
  readonly #queue: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  async enter(): Promise<void> {
    if (this.#free-- <= 0) await new Promise<void>((resolve) => this.#queue.push(resolve));
  }

  leave(): void {
    this.#free++;
    this.#queue.shift()?.();
  }
}

/**
 * A page may take as long as it needs, but not stand still: the server gives up an
 * answer that does not go on for so long. After a restart it has many to give, and
 * who asks twice makes it worse. A connection that is lost ends the wait at once.
 */
const pageGapMillis = 30_000;
