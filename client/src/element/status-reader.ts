// Finds a run's statuses: the stored ones in its conversation's history, and new ones while it is open.

import type { HistoryOptions } from "../history.ts";
import { hasEnded, revOf, type RunSummary } from "../runs/run.ts";
import { type Host, Tracker } from "../runs/tracker.ts";
import type { Status } from "../status.ts";
import { makeQueue } from "./read-queue.ts";

const categories = ["engine", "tool", "info", "error"];
/** The history cannot select a run. So many statuses are searched after the run's start, and at the history's end. */
const searchedFirst = 200;
const searchedLast = 500;
const enqueue = makeQueue();

export interface StatusListener {
  /** Statuses may come twice, and out of order. */
  add(status: Status): void;
  /** The history has been read, or cannot be. */
  loaded(isComplete: boolean): void;
}

export class StatusReader extends Tracker {
  readonly #run: RunSummary;
  readonly #listener: StatusListener;

  constructor(host: Host, run: RunSummary, listener: StatusListener) {
    super(host, run.conversation, () => {});
    [this.#run, this.#listener] = [run, listener];
  }

  /** The run's follower has the same subscription, so the server sees no further one. */
  start(): void {
    if (hasEnded(this.#run.state)) this.onGap();
    else this.subscribe(undefined);
  }

  protected onStatus(status: Status): void {
    if (
      status.run === this.#run.id &&
      !status.snapshot &&
      status.append === undefined &&
      categories.includes(status.category)
    ) {
      this.#listener.add(status);
    }
  }

  /** The statuses leave with their run's card. */
  protected forget(): void {}

  protected onGap(): void {
    const { signal } = this.session;
    void this.persist(() => enqueue(this.host, () => this.#search(signal)), signal)
      .catch(() => false)
      .then((isComplete) => signal.aborted || this.#listener.loaded(isComplete));
  }

  /** Resolves with whether it has found all. */
  async #search(signal: AbortSignal): Promise<boolean> {
    signal.throwIfAborted();
    const { id, rev, state, startedAt } = this.#run;
    let isKept = true;
    const read = async (options: HistoryOptions): Promise<Status[]> => {
      const found: Status[] = [];
      for await (const status of this.host.client
        .conversation(this.conversation)
        .history({ ...options, deltas: false, signal, onTruncated: () => (isKept = false) })) {
        found.push(status);
      }
      for (const status of found) this.onStatus(status);
      return found;
    };
    const first = await read({ categories: [...categories, "workflow"], since: startedAt, limit: searchedFirst });
    const after = first[searchedFirst - 1]?.sequence;
    if (
      after === undefined ||
      (hasEnded(state) && first.some((status) => status.run === id && revOf(status) === rev))
    ) {
      return isKept;
    }
    return (await read({ categories, after, last: searchedLast })).length < searchedLast && isKept;
  }
}
