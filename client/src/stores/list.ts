// Statuses as a list that is looked at: bounded, filtered, and held still while
// somebody reads it. The deltas of runs are bounded apart, because most pages hide them.

import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import { type Categories, Coverage, type Floors, isDelta, whole, without } from "./coverage.ts";
import type { RunDeletion } from "./gap.ts";
import { Deletions } from "./loss.ts";

/** While somebody reads the list, so many more of each category can arrive before the oldest are dropped. */
const readingRoom = 10_000;

export class StatusList<M> {
  #all: Status<M>[] = []; // in the order of the stream
  #held: Status<M>[] | undefined; // what was there when it was held
  #unseen: Status<M>[] = [];
  #deletions = new Deletions();
  #coverage = new Coverage(); // of #all
  #heldCoverage: Coverage | undefined;
  /** Its size when older statuses were last requested. Undefined while it shows only the newest. */
  #pinnedSize: number | undefined;

  /** Takes one more, and keeps so many of each category, and as many deltas. A category that was left out for a while brings older ones. */
  add(status: Status<M>, limit: number): void {
    if (!this.#admit(status) || !insert(this.#all, status)) return;
    if (this.#held !== undefined) insert(status.snapshot ? this.#held : this.#unseen, status);
    drop(this.#unseen, status, limit);
    this.#makeRoom(status, limit);
  }

  #makeRoom(added: Status<M>, limit: number): void {
    const dropped = drop(this.#all, added, this.#capacity(limit));
    if (dropped) this.#coverage.dropped(dropped);
  }

  #capacity(limit: number): number {
    const isRead = this.isPinned || this.#held !== undefined;
    return isRead ? limit + (this.#pinnedSize ?? 0) + readingRoom : limit;
  }

  /** Drops what it has kept for a reader who has finished. */
  trim(limit: number): void {
    const counts = new Map<string, number>();
    const kept: Status<M>[] = [];
    for (const status of [...this.#all].reverse()) {
      const kind = `${status.category} ${isDelta(status)}`;
      const count = (counts.get(kind) ?? 0) + 1;
      counts.set(kind, count);
      if (count <= this.#capacity(limit)) kept.push(status);
      else this.#coverage.dropped(status);
    }
    this.#all = kept.reverse();
  }

  /** It shows all that it has without a hole, in place of the newest `limit`. */
  get isPinned(): boolean {
    return this.#pinnedSize !== undefined;
  }

  /** Keeps showing the statuses from these floors on. */
  pin(categories: Categories, floors: Floors): void {
    this.#pinnedSize = this.#all.length;
    this.#coverage.raise(categories, floors);
    this.#heldCoverage?.raise(categories, floors);
  }

  unpin(): void {
    this.#pinnedSize = undefined;
  }

  /** Whether it has every status of the conversation. */
  get isWhole(): boolean {
    return this.#coverage.of(undefined)?.all === 0;
  }

  /** The newest statuses of these categories are being read. */
  expect(categories: Categories): void {
    this.#coverage.begin(categories);
  }

  /** They were read, down to these floors. */
  cover(categories: Categories, floors: Floors): void {
    this.#coverage.raise(categories, floors);
    const held = this.#heldCoverage?.of(categories);
    if (held === undefined) this.#heldCoverage?.raise(categories, floors);
    else this.#heldCoverage?.lower(categories, held, floors);
  }

  /** The statuses between these floors were added. */
  extend(categories: Categories, from: Floors, to: Floors): void {
    this.#coverage.lower(categories, from, to);
    this.#heldCoverage?.lower(categories, from, to);
  }

  /** Where the shown statuses begin. Undefined if none are older, or if that is not known yet. */
  older(categories: Categories, shown: readonly Status<M>[], deltas?: boolean): Floors | undefined {
    const known = this.#floors(categories);
    if (known === undefined) return undefined;
    const visible = new Set(shown);
    const hidden = only(this.#held ?? this.#all, categories).filter((status) => !visible.has(status));
    const { all, plain } = hidden.reduce(without, known);
    if ((deltas === false ? plain : all) === 0) return undefined;
    return { all, plain: deltas === true ? all : plain };
  }

  #floors(categories: Categories): Floors | undefined {
    return (this.#heldCoverage ?? this.#coverage).of(categories);
  }

  /** Takes statuses from the history. While it is held, those from before that are shown, and are not unseen. */
  addStored(statuses: readonly Status<M>[], limit: number): void {
    const heldUpTo = this.#held?.at(-1)?.sequence ?? 0;
    for (const status of statuses) {
      if (status.sequence > heldUpTo) this.add(status, limit);
      else if (this.#admit(status)) {
        insert(this.#held ?? [], status);
        if (insert(this.#all, status)) this.#makeRoom(status, limit);
      }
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
    this.#coverage.deletedUpTo(sequence);
    this.#heldCoverage?.deletedUpTo(sequence);
    this.#dropDeleted();
  }

  #dropDeleted(): void {
    const isKept = (status: Status<M>): boolean => !this.#deletions.covers(status);
    this.#all = this.#all.filter(isKept);
    this.#unseen = this.#unseen.filter(isKept);
    this.#held = this.#held?.filter(isKept);
  }

  /** What was there is lost, or is of another stream. */
  clear(): void {
    this.#all = [];
    this.#deletions = new Deletions();
    this.#unseen = [];
    this.#coverage = new Coverage();
    this.#pinnedSize = undefined;
    if (this.#held === undefined) return;
    this.#held = [];
    this.#heldCoverage = new Coverage();
  }

  /** Holds it still, or lets it go on. */
  hold(isHeld: boolean): void {
    if (isHeld === (this.#held !== undefined)) return;
    this.#held = isHeld ? [...this.#all] : undefined;
    this.#heldCoverage = isHeld ? this.#coverage.copy() : undefined;
    this.#unseen = [];
  }

  /** At most `limit` of these categories unless it is pinned, the newest at the end. `deltas` is the option of a timeline. */
  shown(categories: readonly string[] | undefined, limit: number, deltas?: boolean): readonly Status<M>[] {
    const floors = this.#floors(categories) ?? whole;
    // What lies below a floor would be shown with a hole after it.
    const isAboveFloor = (status: Status<M>): boolean =>
      status.sequence >= (deltas === true || isDelta(status) ? floors.all : floors.plain);
    const all = only(this.#held ?? this.#all, categories).filter(isAboveFloor);
    if (this.isPinned) return deltas === false ? all.filter((status) => !isDelta(status)) : all;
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

/** Removes and returns the oldest of the added one's category and kind, when there are more than so many. */
function drop<M>(list: Status<M>[], added: Status<M>, limit: number): Status<M> | undefined {
  const isOne = (status: Status<M>): boolean => status.category === added.category && isDelta(status) === isDelta(added);
  if (list.length <= limit || list.filter(isOne).length <= limit) return undefined;
  return list.splice(list.findIndex(isOne), 1)[0];
}
