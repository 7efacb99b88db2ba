// The newest statuses of a conversation, as one part of an interface shows them.

import type { Truncation } from "../events.ts";
import { keepPlace, keptPlace, keyOf, type Persist } from "../kept.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import { Backfill, later, readStretch, type Stretch } from "./backfill.ts";
import { filterOf, type Floors, whole } from "./coverage.ts";
import { Following, type Standing } from "./following.ts";
import { StatusList } from "./list.ts";
import { isLoss } from "./loss.ts";
import { Scrollback } from "./scrollback.ts";
import type { Site } from "./site.ts";
import { idle, live, type Running, type Store } from "./store.ts";

export interface TimelineOptions {
  /** Only these; default all. A category that comes in brings what it had meanwhile. */
  readonly categories?: readonly string[] | undefined;
  /** So many at most, and the newest, until `loadOlder` adds as many again. Default 100. */
  readonly limit?: number | undefined;
  /**
   * False leaves out the deltas of runs, and true treats them like any status. By default they are
   * included, but displace other statuses from at most half of the list.
   */
  readonly deltas?: boolean | undefined;
  /** Holds the list still, for who reads it. What comes meanwhile is counted. */
  readonly paused?: boolean | undefined;
  /**
   * After a reload of the page the same statuses are there again, and what came meanwhile.
   * Give each a name, in place of `true`, where there are several of one conversation.
   */
  readonly persist?: Persist | undefined;
}

export interface Timeline<M> extends Standing {
  /** In the order of the stream, the newest at the end. `sequence` tells them apart. */
  readonly statuses: readonly Status<M>[];
  /** How many have come since it was paused. */
  readonly unseen: number;
  /** Statuses that nobody can have any more are missing: the last time that this happened. */
  readonly truncated: Truncation | undefined;
  /** Older statuses than these are stored, or may have expired. */
  readonly hasOlder: boolean;
  readonly isLoadingOlder: boolean;
  /**
   * Adds `limit` older statuses at the start. From then on, new statuses lengthen the list. Does nothing while it
   * loads, or if there are none. After a failure, it tries again.
   */
  loadOlder(): void;
}

const nothing: Timeline<never> = {
  statuses: [],
  unseen: 0,
  truncated: undefined,
  hasOlder: false,
  isLoadingOlder: false,
  loadOlder: () => {},
  state: "offline",
  reason: undefined,
  retry: () => {},
};

export class TimelineStore<M> implements Store<Timeline<M>> {
  readonly initial: Timeline<M> = nothing;
  readonly get: () => Timeline<M>;
  readonly subscribe: (listener: () => void) => () => void;
  #options: TimelineOptions;
  #redraw: (() => void) | undefined; // while it runs
  #scrollback: Scrollback<M> | undefined; // while it runs
  // These outlive a stop: a hidden component unsubscribes, and resumes when it is shown again.
  readonly #list = new StatusList<M>();
  #truncated: Truncation | undefined;
  #place: Place | undefined;

  constructor(site: Site, conversation: string | undefined, options: TimelineOptions = {}) {
    this.#options = options;
    const store = conversation === undefined ? idle(this.initial) : live(this.initial, (changed) => this.#start(site, conversation, changed), site.lingering, conversation);
    this.get = store.get;
    this.subscribe = store.subscribe;
  }

  /** Shows it in another way. The same as before costs nothing. */
  set(options: TimelineOptions): void {
    const isSame = JSON.stringify(options) === JSON.stringify(this.#options);
    const { categories, deltas } = this.#options;
    if (filterOf(categories) !== filterOf(options.categories) || deltas !== options.deltas) {
      this.#scrollback?.stop();
      this.#list.unpin();
    }
    this.#options = options;
    if (!isSame) this.#redraw?.();
  }

  readonly #loadOlder = (): void => this.#scrollback?.load();

  #start(site: Site, conversation: string, changed: () => void): Running<Timeline<M>> {
    const list = this.#list;
    const limit = (): number => this.#options.limit ?? 100;
    let { categories } = this.#options;
    let isReady = false; // the subscription has these categories
    const key = keyOf("list", conversation, this.#options.persist);
    const shown = (): readonly Status<M>[] => list.shown(categories, limit(), this.#options.deltas);
    const older = (statuses: readonly Status<M>[]): Floors | undefined =>
      isReady || list.isPinned ? list.older(categories, statuses, this.#options.deltas) : undefined;
    const addStored = ({ statuses, truncated }: Stretch<M>): void => {
      list.addStored(statuses, limit());
      for (const status of statuses) following.holds(status);
      this.#truncated = later(this.#truncated, truncated);
    };
    const backfill = new Backfill<M>(site, conversation, list, addStored, changed);
    const fill = (): void => {
      if (isReady && !list.isPinned) backfill.load(categories, limit());
    };
    const scrollback = new Scrollback<M>({
      pin: () => {
        const floors = older(shown());
        if (floors) list.pin(categories, floors);
        return floors;
      },
      read: (before, signal, onWait) => {
        const query = { categories, limit: limit(), deltas: this.#options.deltas, before, epoch: following.place?.epoch };
        return readStretch<M>(site, conversation, query, signal, onWait);
      },
      take(before, page) {
        list.extend(categories, before, page.floors);
        addStored(page);
      },
      failed(error) {
        // A subscription that runs reports the loss itself.
        if (following.state === "ended" && isLoss(site.client, error)) lose();
      },
      changed,
    });
    this.#scrollback = scrollback;
    const clear = (): void => {
      list.clear();
      backfill.forget();
      scrollback.stop();
    };
    const lose = (): void => {
      isReady = false;
      this.#truncated = undefined;
      clear();
    };
    const hold = (): void => {
      list.hold(this.#options.paused === true);
      list.trim(limit());
    };
    hold();
    const following: Following<M> = new Following<M>(site, conversation, categories, {
      onStatus(status) {
        list.add(status, limit());
        following.holds(status);
        changed();
      },
      onTruncated: (truncation) => {
        this.#truncated = truncation;
        if (truncation.reason === "reset") {
          clear();
          list.cover(categories, whole); // the subscription delivers all of the new data
        }
        changed();
      },
      onDeleted: ({ lastSequence }) => {
        this.#truncated = undefined;
        scrollback.stop();
        list.deleteUpTo(lastSequence);
        changed();
      },
      held: () => list.statuses,
      onRunDeleted(deletion) {
        list.deleteRun(deletion);
        changed();
      },
      onLost: lose,
      onReady() {
        isReady = true;
        fill();
      },
      onLimited: () => backfill.preview(categories, limit()),
      changed,
    }, this.#place ?? keptPlace(key));
    for (const status of list.statuses) following.holds(status);
    this.#redraw = () => {
      hold();
      const isOther = categories?.join() !== this.#options.categories?.join();
      categories = this.#options.categories;
      if (isOther) {
        isReady = false;
        following.show(categories);
      }
      fill();
      changed();
    };
    if (this.#place !== undefined) changed();
    const keep = (): void => {
      const { place } = following;
      if (key) keepPlace(key, list.place(place?.epoch, limit()) ?? place);
    };
    return {
      value: () => {
        keep();
        // It is not live before the stored statuses are there.
        const isFilling = following.state === "live" && (backfill.isLoading || (!isReady && following.reason === undefined));
        const statuses = shown();
        return {
          statuses,
          hasOlder: older(statuses) !== undefined,
          isLoadingOlder: scrollback.isLoading,
          loadOlder: this.#loadOlder,
          unseen: list.unseen(categories, this.#options.deltas),
          truncated: this.#truncated,
          state: isFilling ? "catching up" : following.state,
          reason: following.reason ?? backfill.reason ?? scrollback.reason,
          retry: following.retry,
        };
      },
      stop: () => {
        this.#place = following.place;
        following.stop();
        backfill.stop();
        scrollback.stop();
        this.#scrollback = undefined;
        this.#redraw = undefined;
      },
    };
  }
}
