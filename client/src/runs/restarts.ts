// Notices what happens to an ended run: a restart, a cancel, a change of its steps or its deletion.
// A subscription to its conversation would keep the user present there, so the followers of one
// client share a latest feed instead. The feed may be missing, cut short or polled, so the runs
// that can restart are also checked in turn.

import type { Client } from "../client.ts";
import { pause } from "../deferred.ts";
import type { LatestState } from "../latest.ts";
import type { Status } from "../status.ts";
import { isDeletion, parentOf, revOf, type RunSummary } from "./run.ts";

/** Most followers are stopped right after the end, and need no feed. */
const firstMillis = 100;
/** The pause between two checks of runs that the feed does not cover. */
const pollMillis = 2_000;
/** After so many pauses a run that the feed covers is checked too. */
const backstopPolls = 15;
/** For so many pauses the feed outlives its last user, because opening and ending it are subscription changes. */
const lingerPolls = 5;

interface Waiter {
  readonly run: RunSummary;
  /** No restart is expected, so it is never polled. */
  readonly isFinal: () => boolean;
  /** A check is under way. A poll would start it over, so a slow one would never end. */
  readonly isChecking: () => boolean;
  /** The sequence up to which `run` is current. */
  readonly upTo: number;
  /** The run may have changed, or the client has ended. */
  readonly check: () => void;
  /** The same for events of other runs, which can come by the hundred. */
  readonly checkSoon: () => void;
}

const byClient = new WeakMap<Client, Restarts>();

/** Calls the waiter's functions until the result is called. */
export function watchEndedRun(client: Client, waiter: Waiter): () => void {
  const restarts = byClient.get(client) ?? new Restarts(client);
  byClient.set(client, restarts);
  return restarts.add(waiter);
}

class Restarts {
  readonly #client: Client;
  readonly #closing = new AbortController();
  /** The first one is polled next. */
  readonly #waiters = new Set<Waiter>();
  #feed: LatestState | undefined;
  #isRunning = false;

  constructor(client: Client) {
    this.#client = client;
    void client.closed.then(() => this.#closing.abort());
  }

  add(waiter: Waiter): () => void {
    this.#waiters.add(waiter);
    if (this.#feed) this.#compare(waiter, undefined, this.#feed);
    if (!this.#isRunning) void this.#run();
    return () => this.#waiters.delete(waiter);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    const { signal } = this.#closing;
    await pause(firstMillis, signal);
    if (this.#waiters.size > 0 && !signal.aborted) {
      const following = new AbortController();
      void this.#follow(following.signal);
      for (let polls = 1, idle = 0; idle < lingerPolls && !signal.aborted; polls++) {
        await pause(pollMillis, signal);
        idle = this.#waiters.size === 0 ? idle + 1 : 0;
        if (this.#client.state === "connected") this.#poll(polls % backstopPolls === 0);
      }
      following.abort();
    }
    this.#isRunning = false;
    for (const { check } of this.#waiters) check(); // only a client that has ended leaves any
  }

  #poll(isBackstop: boolean): void {
    const waiter = [...this.#waiters].find(
      ({ run, isFinal, isChecking }) =>
        !isFinal() && !isChecking() && (isBackstop || !this.#feed?.conversations.has(run.conversation)),
    );
    if (!waiter) return;
    this.#waiters.delete(waiter);
    this.#waiters.add(waiter);
    waiter.check();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const onChange = (now: LatestState): void => {
      for (const waiter of this.#waiters) this.#compare(waiter, this.#feed, now);
      this.#feed = now;
    };
    try {
      await (
        await this.#client.latest(["workflow"], { signal, onChange })
      ).closed;
    } catch {
      // The directory cannot list, or the grant has no feed.
    }
    this.#feed = undefined;
  }

  #compare({ run, isFinal, upTo, check, checkSoon }: Waiter, before: LatestState | undefined, now: LatestState): void {
    const lastIn = (feed: LatestState | undefined): Status | undefined => feed?.conversations.get(run.conversation);
    const isOpenIn = (feed: LatestState | undefined): boolean =>
      feed?.summaries.get(run.conversation)?.runs.some(({ id }) => id === run.id) === true;
    const last = lastIn(now);
    if (lastIn(before) && !last) return check(); // the conversation may have been deleted
    if (last?.run === run.id && revOf(last) === run.rev) return; // its end is still the newest event
    if (isFinal() && (!last || last.sequence <= Math.max(upTo, lastIn(before)?.sequence ?? 0))) return;
    // Only a live status that follows a known one proves that no event was missed.
    const mayConcernRun = !lastIn(before) || !last || last.snapshot || last.run === run.id;
    const isNew = last !== lastIn(before);
    const hasReopened = isOpenIn(now) && !isOpenIn(before);
    if ((isNew && mayConcernRun) || hasReopened) check();
    // The server may skip one deletion for the next.
    else if (last && isNew && (parentOf(last) === run.id || isDeletion(last))) checkSoon();
  }
}
