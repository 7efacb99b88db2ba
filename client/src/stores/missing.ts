// One hook's or follower's wait for a missing conversation. After seven seconds the wait is
// overdue: its owner reports the end, so that a page can show "not found", but keeps waiting.

import type { Client } from "../client.ts";
import { pause, unlessAborted } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import { accessOf } from "./access.ts";

const overdueMillis = 7_000;

export class MissingConversation {
  readonly #host: { readonly client: Client };
  readonly #conversation: string;
  readonly #changed: () => void;
  #refusals = 0;
  #dueAt: number | undefined;
  #hadLastTry = false;
  isOverdue = false;
  /** How access ended, if the wait began with that. It stays the reason. */
  loss: StatuswireError | undefined;

  /** `changed` is called when the wait becomes overdue, and when `retry` undoes that. */
  constructor(host: { readonly client: Client }, conversation: string, changed: () => void) {
    this.#host = host;
    this.#conversation = conversation;
    this.#changed = changed;
  }

  /** Call it after each `not_theirs`. Resolves when it is worth trying again, or when the signal aborts. */
  async wait(signal: AbortSignal): Promise<void> {
    const waiting = new AbortController();
    this.#dueAt ??= performance.now() + overdueMillis;
    if (!this.isOverdue) void this.#expire(Math.max(0, this.#dueAt - performance.now()), waiting.signal);
    await accessOf(this.#host.client).wait(this.#conversation, this.#refusals++, signal, this.loss !== undefined);
    waiting.abort();
  }

  /** Waits for access that has ended. That is overdue at once. */
  waitAfter(loss: StatuswireError, signal: AbortSignal): Promise<void> {
    this.loss = loss;
    this.isOverdue = true;
    return this.wait(signal);
  }

  /** Call it after any other outcome. */
  reset(): void {
    this.#refusals = 0;
    this.#dueAt = undefined;
    this.loss = undefined;
    this.isOverdue = this.#hadLastTry = false;
  }

  /** Makes an overdue wait try again now, with another seven seconds. */
  retry(): void {
    if (!this.isOverdue) return;
    this.reset();
    accessOf(this.#host.client).wake(this.#conversation);
    this.#changed();
  }

  async #expire(millis: number, signal: AbortSignal): Promise<void> {
    const { client } = this.#host;
    await pause(millis, signal);
    await unlessAborted(client.connected, signal).catch(() => {}); // a closed client ends the wait
    if (signal.aborted) return;
    if (!this.#hadLastTry) {
      this.#hadLastTry = true; // only one, because a grant may cover the conversation but not the owner's request
      if (!(await accessOf(client).isStillMissing(this.#conversation)) || signal.aborted) return;
    }
    this.isOverdue = true;
    this.#changed();
  }
}
