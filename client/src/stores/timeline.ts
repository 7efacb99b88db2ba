// The newest statuses of a conversation, as one part of an interface shows them.

import type { Truncation } from "../events.ts";
import { keepPlace, keptPlace, keyOf, type Persist } from "../kept.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import { Backfill } from "./backfill.ts";
import { Following, type Standing } from "./following.ts";
import { StatusList } from "./list.ts";
import type { Site } from "./site.ts";
import { idle, live, type Running, type Store } from "./store.ts";

export interface TimelineOptions {
  /** Only these; default all. A category that comes in brings what it had meanwhile. */
  readonly categories?: readonly string[] | undefined;
  /** So many at most, and the newest. Default 100. */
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
}

const nothing: Timeline<never> = { statuses: [], unseen: 0, truncated: undefined, state: "offline", reason: undefined, retry: () => {} };

export class TimelineStore<M> implements Store<Timeline<M>> {
  readonly initial: Timeline<M> = nothing;
  readonly get: () => Timeline<M>;
  readonly subscribe: (listener: () => void) => () => void;
  #options: TimelineOptions;
  #redraw: (() => void) | undefined; // while it runs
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
    this.#options = options;
    if (!isSame) this.#redraw?.();
  }

  #start(site: Site, conversation: string, changed: () => void): Running<Timeline<M>> {
    const list = this.#list;
    const limit = (): number => this.#options.limit ?? 100;
    let { categories } = this.#options;
    let isReady = false; // the subscription has these categories
    const key = keyOf("list", conversation, this.#options.persist);
    const addStored = (statuses: readonly Status<M>[]): void => {
      list.addStored(statuses, limit());
      for (const status of statuses) following.holds(status);
    };
    const backfill = new Backfill<M>(site, conversation, addStored, changed);
    const fill = (): void => {
      if (isReady) backfill.load(categories, limit());
    };
    list.hold(this.#options.paused === true);
    const following: Following<M> = new Following<M>(site, conversation, categories, {
      onStatus(status) {
        list.add(status, limit());
        following.holds(status);
        changed();
      },
      onTruncated: (truncation) => {
        this.#truncated = truncation;
        if (truncation.reason === "reset") {
          list.clear();
          backfill.stop(); // the subscription delivers all of the new data
        }
        changed();
      },
      onDeleted: ({ lastSequence }) => {
        this.#truncated = undefined;
        list.deleteUpTo(lastSequence);
        changed();
      },
      held: () => list.statuses,
      onRunDeleted(deletion) {
        list.deleteRun(deletion);
        changed();
      },
      onLost: () => {
        isReady = false;
        this.#truncated = undefined;
        list.clear();
        backfill.forget();
      },
      onReady() {
        isReady = true;
        fill();
      },
      onLimited: () => backfill.preview(categories, limit()),
      changed,
    }, this.#place ?? keptPlace(key));
    for (const status of list.shown(undefined, Infinity, true)) following.holds(status);
    this.#redraw = () => {
      list.hold(this.#options.paused === true);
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
        return {
          statuses: list.shown(categories, limit(), this.#options.deltas),
          unseen: list.unseen(categories, this.#options.deltas),
          truncated: this.#truncated,
          state: isFilling ? "catching up" : following.state,
          reason: following.reason ?? backfill.reason,
          retry: following.retry,
        };
      },
      stop: () => {
        this.#place = following.place;
        following.stop();
        backfill.stop();
        this.#redraw = undefined;
      },
    };
  }
}
