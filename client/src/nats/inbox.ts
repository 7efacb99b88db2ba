// Requests of one connection: one subscription for all answers, told apart by the
// last token of the subject that they are sent to.

import type { StatuswireError } from "../errors.ts";
import type { OnError, OnMessage } from "./wire.ts";

interface Asked {
  readonly subject: string;
  readonly onMessage: OnMessage;
  readonly onError: OnError;
}

export type Publish = (subject: string, payload: string, reply: string) => void;
type Subscribe = (subject: string, onMessage: OnMessage, onError: OnError) => void;

export class Inbox {
  readonly #subscribe: Subscribe;
  readonly #publish: Publish;
  readonly #prefix = `_INBOX.${Math.random().toString(36).slice(2)}`;
  readonly #asked = new Map<string, Asked>();
  #last = 0;

  constructor(subscribe: Subscribe, publish: Publish) {
    this.#subscribe = subscribe;
    this.#publish = publish;
  }

  ask(subject: string, payload: string, onMessage: OnMessage, onError: OnError): () => void {
    if (this.#last === 0) this.#subscribe(`${this.#prefix}.*`, (message) => this.#asked.get(message.subject)?.onMessage(message), (error) => this.end(error));
    const reply = `${this.#prefix}.${++this.#last}`;
    this.#asked.set(reply, { subject, onMessage, onError });
    this.#publish(subject, payload, reply);
    return () => void this.#asked.delete(reply);
  }

  /** Nothing more comes to those who have asked this, or anything. */
  end(error: StatuswireError, subject?: string): void {
    for (const [reply, asked] of [...this.#asked]) {
      if (subject !== undefined && subject !== asked.subject) continue;
      this.#asked.delete(reply);
      asked.onError(error);
    }
  }
}
