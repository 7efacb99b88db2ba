// All statuses that were published, as the server's stream has them.

import { priorities } from "../status.ts";

export interface Stored {
  readonly sequence: number;
  readonly conversation: string;
  readonly category: string;
  readonly body: Readonly<Record<string, unknown>>;
  /** Those that it arrives with, live and out of the history. */
  readonly headers: Readonly<Record<string, string>>;
  readonly storedAt: Date;
}

/** Which ones a history is asked for: docs/reference/protocol.md, history. */
export interface Query {
  readonly categories?: readonly string[];
  readonly epoch?: string;
  readonly after?: number;
  readonly before?: number;
  readonly seen?: Readonly<Record<string, number>>;
  readonly since?: string;
  readonly limit?: number;
  readonly min_priority?: string;
  readonly last?: number;
  readonly max_age_ms?: number;
}

export interface Found {
  readonly statuses: readonly Stored[];
  readonly nextAfter: number;
  readonly more: boolean;
  readonly older: boolean;
  /** The first sequence that can be had, when retention has dropped something that is asked for. */
  readonly truncated: number | undefined;
}

export class Stream {
  /** The name of its life. */
  readonly epoch = Math.random().toString(36).slice(2, 14);
  #stored: readonly Stored[] = [];
  #dropped: readonly Stored[] = [];
  /** The last sequence. */
  last = 0;

  add(status: Omit<Stored, "sequence" | "storedAt">): Stored {
    const sequence = ++this.last;
    const stored = { ...status, headers: { ...status.headers, "Nats-Sequence": `${sequence}` }, sequence, storedAt: new Date() };
    this.#stored = [...this.#stored, stored];
    return stored;
  }

  /** Everything is too old. */
  drop(): void {
    this.#dropped = [...this.#dropped, ...this.#stored];
    this.#stored = [];
  }

  /** The newest one of a category, or the one that was before this sequence. */
  newest(conversation: string, category: string, before = Infinity): Stored | undefined {
    return this.#stored.filter((one) => one.conversation === conversation && one.category === category && one.sequence < before).at(-1);
  }

  /** All that are kept of a conversation, oldest first. */
  of(conversation: string): readonly Stored[] {
    return this.#stored.filter((one) => one.conversation === conversation);
  }

  /** The one with this name; a second one would not be stored. */
  named(name: string): Stored | undefined {
    return this.#stored.find(({ headers }) => headers["Nats-Msg-Id"] === name);
  }

  /** Whether a position may be one of this stream. */
  has({ epoch = this.epoch, after = 0, seen = {} }: Query): boolean {
    return epoch === this.epoch && Math.max(after, ...Object.values(seen)) <= this.last;
  }

  find(conversation: string, { categories = [], after = 0, before = Infinity, seen = {}, since, last, max_age_ms = Infinity, limit = last ?? 1_000, min_priority = "low" }: Query): Found {
    const isWanted = (one: Stored): boolean =>
      one.conversation === conversation &&
      (categories.length === 0 || categories.includes(one.category)) &&
      one.sequence > Math.max(after, seen[one.category] ?? 0) &&
      one.sequence < before &&
      (since === undefined || one.storedAt >= new Date(since)) &&
      Date.now() - one.storedAt.getTime() <= max_age_ms &&
      priorities.indexOf(`${one.body.priority ?? "normal"}`) >= priorities.indexOf(min_priority);
    const wanted = this.#stored.filter(isWanted);
    const all = wanted.slice(-(last ?? Infinity));
    const statuses = all.slice(0, limit);
    const more = all.length > statuses.length;
    const hasOlder = wanted.length > all.length;
    const hasLoss = this.#dropped.some(isWanted);
    const leavesLossToNextPage = hasOlder || (all.length === last && before === Infinity);
    return {
      statuses,
      nextAfter: more ? (statuses.at(-1)?.sequence ?? after) : Math.max(after, Math.min(this.last, before - 1)),
      more,
      older: hasOlder || (hasLoss && leavesLossToNextPage),
      truncated: hasLoss && !leavesLossToNextPage ? (this.#stored[0]?.sequence ?? this.last + 1) : undefined,
    };
  }
}
