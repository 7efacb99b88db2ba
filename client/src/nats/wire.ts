// What the client needs of a connection that is logged in. There are two: its own,
// and one of nats-core that the application hands in.

import { within } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import type { Peer } from "../silence.ts";
import type { Message } from "./message.ts";

export type OnMessage = (message: Message) => void;
/** Called once, when nothing more comes; the server has refused it, for instance. */
export type OnError = (error: StatuswireError) => void;

/** The close reason with which a shared connection makes a tab move. Hubs of other releases send it too. */
export const moveReason = "the new token needs another connection [expired]";

export interface Wire extends Peer {
  readonly isClosed: boolean;
  /** A shared connection has ended it, because its new token needs another connection. */
  readonly hasMoved?: boolean;
  /** The server accepts a position as `after`: docs/reference/protocol.md, "Resuming from a position". */
  readonly canResume?: boolean;
  /** The token lists the user's conversations, so a newer one may give more access. */
  readonly hasTokenAccess?: boolean;
  /** The claim that has that list, if the server names it. */
  readonly accessClaim?: string | undefined;
  /** Answers what unsubscribes. A connection that ends says nothing here. */
  subscribe(subject: string, onMessage: OnMessage, onError: OnError, after?: string): () => void;
  /** Sends a request, which may have many answers; answers what stops listening to them. */
  ask(subject: string, payload: string, onMessage: OnMessage, onError: OnError): () => void;
  /** Resolves when everything that was sent before has taken effect; rejects when the connection ends. */
  flush(): Promise<void>;
}

/** Whether a ping is answered before the connection has been silent for so long. */
export const isAlive = (wire: Wire, millis: number): Promise<boolean> => within(wire.flush(), millis, undefined, wire).then(() => true, () => false);
