// Statuses as a list that is looked at: bounded, filtered, and held still while
// somebody reads it. The deltas of runs are bounded apart, because most pages hide them.

import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import type { RunDeletion } from "./gap.ts";
import { Deletions } from "./loss.ts";

export const isDelta = ({ append }: Status<unknown>): boolean => append !== undefined;

export class StatusList<M> {
  #all: Status<M>[] = []; // in the order of the stream
  #held: Status<M>[] | undefined; // what was there when it was held
  #unseen: Status<M>[] = [];
  #deletions = new Deletions();

  /** Takes one more, and keeps so many of each category, and as many deltas. A category that was left out for a while brings older ones. */
  add(status: Status<M>, limit: number): void {
    if (!this.#admit(status) || !insert(this.#all, status)) return;
    if (this.#held !== undefined) insert(status.snapshot ? this.#held : this.#unseen, status);
    for (const list of [this.#all, this.#unseen]) drop(list, status, limit);
  }

  /** Takes statuses from the history. While it is held, those from before that are shown, and are not unseen. */
  addStored(statuses: readonly Status<M>[], limit: number): void {
    const held = this.#held;
    const heldUpTo = held?.at(-1)?.sequence ?? 0;
    for (const status of statuses) {
      if (held === undefined || status.sequence > heldUpTo) this.add(status, limit);
      else if (this.#admit(status)) for (const list of [held, this.#all]) if (insert(list, status)) drop(list, status, limit);
    }
  }

  /** All that it has, shown or not. Some may repeat. */
  get statuses(): readonly Status<M>[] {
    return [...this.#all, ...this.#unseen, ...(this.#held ?? [])];
  }

  /** The run's statuses are removed, also while the list is held. */
  deleteRun(deletion: RunDeletion): void {
    if (this.#deletions.add(deletion)) this.#dropDeleted();
  }

  /** False for a deleted status. */
  #admit(status: Status<M>): boolean {
    if (this.#deletions.note(status)) this.#dropDeleted();
    return !this.#deletions.covers(status);
  }

  /** The conversation was deleted up to this sequence. */
  deleteUpTo(sequence: number): void {
    this.#deletions.upTo = sequence;
    this.#dropDeleted();
  }

  #dropDeleted(): void {
    for (const list of [this.#all, this.#unseen, this.#held ?? []]) list.splice(0, list.length, ...list.filter((other) => !this.#deletions.covers(other)));
  }

  /** What was there is lost, or is of another stream. */
  clear(): void {
    this.#all = [];
    this.#deletions = new Deletions();
    this.#unseen = [];
    if (this.#held !== undefined) this.#held = [];
  }

  /** Holds it still, or lets it go on. */
  hold(isHeld: boolean): void {
    if (isHeld === (this.#held !== undefined)) return;
    this.#held = isHeld ? [...this.#all] : undefined;
    this.#unseen = [];
  }

  /** At most `limit` of these categories, the newest at the end. `deltas` is the option of a timeline. */
  shown(categories: readonly string[] | undefined, limit: number, deltas?: boolean): readonly Status<M>[] {
    const all = only(this.#held ?? this.#all, categories);
    const newest = all.slice(-limit);
    if (deltas === true) return newest;
    const plain = all.filter((status) => !isDelta(status));
    if (deltas === false) return plain.slice(-limit);
    // The page may hide deltas or show them, so neither kind displaces all of the other.
    const size = newest.length;
    const kept = newest.filter(isDelta).slice(-Math.max(size - plain.length, Math.floor(size / 2), 1));
    const wanted = new Set([...kept, ...plain.slice(plain.length - (size - kept.length))]);
    return all.filter((status) => wanted.has(status));
  }

  /** Where to begin to have the newest of each category again. What lies before dropped deltas is read from the history without them. */
  place(epoch: string | undefined, limit: number): Place | undefined {
    const counts = new Map<string, number>();
    const seen = new Map<string, number>();
    for (const { category, sequence } of [...this.#all].reverse()) {
      const count = (counts.get(category) ?? 0) + 1;
      counts.set(category, count);
      if (count <= limit) seen.set(category, sequence - 1);
    }
    return seen.size === 0 ? undefined : { epoch, after: Math.min(...seen.values()), seen: Object.fromEntries(seen) };
  }

  /** How many have come of these categories since it is held still. */
  unseen(categories: readonly string[] | undefined, deltas = true): number {
    return only(this.#unseen, categories).filter((status) => deltas || !isDelta(status)).length;
  }
}

const only = <M>(list: readonly Status<M>[], categories: readonly string[] | undefined): readonly Status<M>[] =>
  categories?.length ? list.filter(({ category }) => categories.includes(category)) : list;

/** False if the list has it already: the history and the subscription overlap. */
function insert<M>(list: Status<M>[], status: Status<M>): boolean {
  let at = list.length;
  while (at > 0 && (list[at - 1] as Status<M>).sequence > status.sequence) at--;
  if (list[at - 1]?.sequence === status.sequence) return false;
  list.splice(at, 0, status);
  return true;
}

/** The oldest of the added one's category and kind, when there are more than so many. */
function drop<M>(list: Status<M>[], added: Status<M>, limit: number): void {
  const isOne = (status: Status<M>): boolean => status.category === added.category && isDelta(status) === isDelta(added);
  if (list.filter(isOne).length > limit) list.splice(list.findIndex(isOne), 1);
}
