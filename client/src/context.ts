// What the parts of one client share.

import { backoffMillis } from "./backoff.ts";
import { throwIfAborted } from "./deferred.ts";
import { AuthenticationError, ConnectionError, LimitError, StatuswireError, UnavailableError } from "./errors.ts";
import type { ClientEvent, Listeners } from "./events.ts";
import type { Feeds } from "./feeds.ts";
import type { Attached, Link } from "./link.ts";
import type { Wire } from "./nats/wire.ts";
import type { Settings } from "./options.ts";
import type { Again } from "./recovery.ts";
import type { Requests } from "./request.ts";

/** What lives on the connection: subscriptions and lists of who is present. */
export type Participant = Omit<Attached, "connected"> & { connected(): void };

export interface Context {
  readonly settings: Settings;
  readonly link: Link;
  readonly feeds: Feeds;
  readonly requests: Requests;
  readonly events: Listeners<ClientEvent>;
  readonly participants: Set<Participant>;
  /** Call it at the notice of a deletion. Returns whether a new token may open the conversation again. */
  readonly noteDeletion: () => boolean;
}

/**
 * Whether asking again may help. A limit that names its seconds is over after them; one
 * that does not needs something else to end before. A token that was good for the login and is no
 * longer ends the connection soon, and the next one has a fresh token or none comes.
 */
export function againOf(error: StatuswireError): Again {
  if (error instanceof LimitError) return isPassing(error) ? "always" : "restoring";
  return error instanceof UnavailableError || error instanceof ConnectionError || error instanceof AuthenticationError ? "always" : "never";
}

const isPassing = ({ limit, retryAfterMillis }: LimitError): boolean => retryAfterMillis !== undefined || limit === "requests" || limit === "histories";

/** Milliseconds before a subscription or a request is tried again. */
export function retryMillis(attempt: number, retryAfterMillis: number | undefined): number {
  return (retryAfterMillis ?? 0) + backoffMillis({ firstMillis: 500, lastMillis: 15_000 }, attempt, 0.5 + Math.random() / 2);
}

/** The connection; waits for one, within the time for an answer. */
export async function connection({ link, settings }: Context, signal?: AbortSignal): Promise<Wire> {
  throwIfAborted(signal);
  link.throwIfClosed();
  return link.wire ?? link.next(settings.timeoutMillis, signal);
}

/** Asks, and answers the JSON. */
export function ask(context: Context, subject: string, payload?: string, signal?: AbortSignal): Promise<unknown> {
  return acrossMove(context, (wire) => context.requests.json(wire, subject, payload, signal));
}

/**
 * Like `whileOpen`, but repeats `act` once if the client's own new token has ended the connection.
 * A page's requests can be repeated: a second cancel, or the same answer again, changes nothing.
 */
export function acrossMove<T>(context: Context, act: (wire: Wire) => Promise<T>): Promise<T> {
  return whileOpen(context, async (wire) => {
    try {
      return await act(wire);
    } catch (error) {
      if (!wire.hasMoved || (error as StatuswireError).kind !== "connection_lost") throw error;
      return act(await connection(context));
    }
  });
}

/** Does it on the connection. What the end of the client has ended fails with its reason. */
export async function whileOpen<T>(context: Context, act: (wire: Wire) => Promise<T>): Promise<T> {
  try {
    return await act(await connection(context));
  } catch (error) {
    context.link.throwIfClosed();
    throw error;
  }
}
