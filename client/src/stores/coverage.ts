// From which sequence on a list has every status, for each filter that it has shown. The subscription keeps
// the newer end complete, so only the older end moves.

import type { Status } from "../status.ts";

export type Categories = readonly string[] | undefined;

/** Nothing is missing from these sequences on. Zero means that nothing is missing at all. */
export interface Floors {
  readonly all: number;
  /** For statuses other than deltas. Never above `all`. */
  readonly plain: number;
}

export const whole: Floors = { all: 0, plain: 0 };

export const isDelta = ({ append }: Status<unknown>): boolean => append !== undefined;

export const filterOf = (categories: Categories): string => categories?.join() ?? "";

/** The floors of a list that lacks this status. */
export function without(floors: Floors, status: Status<unknown>): Floors {
  const next = status.sequence + 1;
  return higher(floors, { all: next, plain: isDelta(status) ? 0 : next });
}

const higher = (a: Floors, b: Floors): Floors => ({ all: Math.max(a.all, b.all), plain: Math.max(a.plain, b.plain) });

interface Entry {
  readonly categories: Categories;
  floors: Floors;
  isRead: boolean;
}

export class Coverage {
  readonly #entries = new Map<string, Entry>();

  /** Undefined until the newest statuses of the filter have been read. */
  of(categories: Categories): Floors | undefined {
    const entry = this.#entries.get(filterOf(categories));
    return entry?.isRead ? entry.floors : undefined;
  }

  /** A read of the newest statuses begins. It brings back what was dropped so far, but not what is dropped from now on. */
  begin(categories: Categories): void {
    this.#entries.set(filterOf(categories), { categories, floors: whole, isRead: false });
  }

  /** Statuses below these floors are missing. */
  raise(categories: Categories, floors: Floors): void {
    const known = this.#entries.get(filterOf(categories))?.floors ?? whole;
    this.#entries.set(filterOf(categories), { categories, floors: higher(known, floors), isRead: true });
  }

  /** Older statuses were added. A floor that has risen since they were requested stays, because they do not reach it. */
  lower(categories: Categories, from: Floors, to: Floors): void {
    const entry = this.#entries.get(filterOf(categories));
    if (entry === undefined) return;
    const { all, plain } = entry.floors;
    entry.floors = {
      all: all <= from.all ? Math.min(all, to.all) : all,
      plain: plain <= from.plain ? Math.min(plain, to.plain) : plain,
    };
  }

  dropped(status: Status<unknown>): void {
    for (const entry of this.#entries.values()) {
      const isSelected = !entry.categories?.length || entry.categories.includes(status.category);
      if (isSelected) entry.floors = without(entry.floors, status);
    }
  }

  /** What was deleted is not missing. */
  deletedUpTo(sequence: number): void {
    const next = sequence + 1;
    for (const { categories } of this.#entries.values()) this.lower(categories, { all: next, plain: next }, whole);
  }

  copy(): Coverage {
    const copy = new Coverage();
    for (const [filter, entry] of this.#entries) copy.#entries.set(filter, { ...entry });
    return copy;
  }
}
