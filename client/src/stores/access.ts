// A page often opens a conversation before the back end has created it, or has added the user.
// The server refuses that as `not_theirs`, and hooks wait here until access arrives.
//
// The latest feed announces gained conversations. It may be missing, cut short or late, so the
// server is asked too. Each refused request counts toward the user's `limits.grant_changes`,
// so all who wait on one client share one request at a time.

import type { Client } from "../client.ts";
import { deferred, pause, unlessAborted } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import type { LatestState } from "../latest.ts";

type Listed = Pick<LatestState<unknown>, "conversations" | "truncated">;

/** The first pauses between requests, for a conversation that is being created right now. */
const quickMillis = [250, 500, 1_000, 2_000, 3_000];
/** The quick requests start over no more often, however many conversations are opened. */
const restartMillis = 10_000;
/** The later pauses: without a feed, and with one that has all conversations. */
const pollMillis = 4_000;
const backstopMillis = 30_000;
/** If tokens list the conversations, the feed knows of a share only after a request has renewed the token. */
const tokenBackstopMillis = 8_000;
/** Opening and ending the feed are subscription changes, and one new chat often follows another. */
const feedLingerMillis = 20_000;
/** The hooks of one page become overdue within this time, and share one request. */
const confirmationMillis = 250;

export const isNotTheirs = (error: unknown): boolean => (error as StatuswireError | undefined)?.kind === "not_theirs";

const byClient = new WeakMap<Client, Access>();

export function accessOf(client: Client): Access {
  const access = byClient.get(client) ?? new Access(client);
  byClient.set(client, access);
  return access;
}

/** Access is proven: whoever still waits for the conversation tries again. */
export const accessArrived = (client: Client, conversation: string): void => byClient.get(client)?.wake(conversation);

class Access {
  readonly #client: Client;
  /** What wakes the waiters, by conversation. The first one is asked about next. */
  #waiting = new Map<string, Set<() => void>>();
  /** The open feeds by their owners; undefined until one has its state. */
  readonly #feeds = new Map<object, Listed | undefined>();
  #ownFeed: AbortController | undefined;
  #canList = true;
  #step = 0;
  #restartedAt = -Infinity;
  /** Aborted to end the current pause early. */
  #pause = new AbortController();
  #isPolling = false;
  readonly #confirmations = new Map<string, Promise<boolean>>();

  constructor(client: Client) {
    this.#client = client;
    void this.#wakeAtEnd();
  }

  /**
   * Resolves when it is worth trying again after so many earlier refusals, or when the signal aborts.
   * A conversation that `isLost` is not being created, and gets no quick requests.
   */
  async wait(conversation: string, refusals: number, signal: AbortSignal, isLost = false): Promise<void> {
    if (signal.aborted || this.#isClosed) return;
    // The announcement has overtaken the refusal, or another node has not heard of it yet.
    if (!isLost && this.#lists(conversation) && refusals < 2) return pause(quickMillis[refusals] as number, signal);
    const { promise, resolve } = deferred<void>();
    const waiters = this.#waiting.get(conversation) ?? this.#add(conversation, isLost);
    waiters.add(resolve);
    if (!this.#isPolling) void this.#poll();
    await unlessAborted(promise, signal).catch(() => {});
    waiters.delete(resolve);
    if (waiters.size === 0 && this.#waiting.get(conversation) === waiters) this.#waiting.delete(conversation);
    if (this.#waiting.size === 0) this.#pause.abort();
  }

  /** Confirms it before it is reported: the shared requests may not have come to this conversation lately. */
  async isStillMissing(conversation: string): Promise<boolean> {
    if (this.#isAnnounced) return true;
    const known = this.#confirmations.get(conversation);
    if (known) return known;
    const confirmation = this.#askAbout(conversation);
    this.#confirmations.set(conversation, confirmation);
    setTimeout(() => this.#confirmations.delete(conversation), confirmationMillis);
    return confirmation;
  }

  wake(conversation: string): void {
    for (const wake of this.#waiting.get(conversation) ?? []) wake();
  }

  /** Takes the state of a feed. While a sidebar has one, no other is opened. */
  update(owner: object, state: Listed | undefined): void {
    const before = this.#feeds.get(owner);
    this.#feeds.set(owner, state);
    for (const conversation of this.#waiting.keys()) {
      if (state?.conversations.has(conversation) && !before?.conversations.has(conversation)) this.wake(conversation);
    }
  }

  remove(owner: object): void {
    this.#feeds.delete(owner);
  }

  get #backstopMillis(): number {
    return this.#client.accessClaim() ? tokenBackstopMillis : backstopMillis;
  }

  get #isClosed(): boolean {
    return this.#client.state === "closed" || this.#client.state === "refused";
  }

  async #wakeAtEnd(): Promise<void> {
    await this.#client.closed;
    for (const conversation of this.#waiting.keys()) this.wake(conversation);
    this.#pause.abort();
  }

  #add(conversation: string, isLost: boolean): Set<() => void> {
    const waiters = new Set<() => void>();
    const isIdle = this.#waiting.size === 0;
    this.#waiting = new Map([[conversation, waiters], ...this.#waiting]);
    if (isLost && isIdle) this.#step = quickMillis.length;
    const isRestart = !isLost && performance.now() - this.#restartedAt >= restartMillis;
    if (isRestart) [this.#step, this.#restartedAt] = [0, performance.now()];
    if (isRestart || isIdle) this.#pause.abort();
    return waiters;
  }

  #lists(conversation: string): boolean {
    return [...this.#feeds.values()].some((state) => state?.conversations.has(conversation));
  }

  /** Whether a feed will announce each conversation that is waited for. */
  get #isAnnounced(): boolean {
    return (
      [...this.#feeds.values()].some((state) => state?.truncated === false) &&
      ![...this.#waiting.keys()].some((conversation) => this.#lists(conversation))
    );
  }

  /** Runs while somebody waits, and until the own feed has lingered. */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    for (let quietMillis = 0; !this.#isClosed && (this.#waiting.size > 0 || this.#ownFeed);) {
      const { signal } = (this.#pause = new AbortController());
      const millis = this.#waiting.size === 0 ? feedLingerMillis : (quickMillis[this.#step] ?? pollMillis);
      await pause(millis, signal);
      if (signal.aborted) continue;
      quietMillis += millis;
      if (this.#waiting.size === 0) this.#ownFeed?.abort();
      else if (this.#step++ < quickMillis.length || quietMillis >= this.#backstopMillis || !this.#isAnnounced) {
        quietMillis = 0;
        await this.#ask();
      }
      if (this.#ownFeed?.signal.aborted) this.#ownFeed = undefined;
    }
    this.#isPolling = false;
  }

  async #ask(): Promise<void> {
    const [[conversation, waiters]] = [...this.#waiting] as [[string, Set<() => void>]];
    this.#waiting.delete(conversation);
    this.#waiting.set(conversation, waiters);
    if (this.#client.state !== "connected") return;
    if ((await this.#askAbout(conversation)) && this.#canList && this.#feeds.size === 0 && this.#waiting.size > 0) {
      void this.#follow();
    }
  }

  /**
   * Resolves with true if the waiters must go on waiting, and wakes them otherwise.
   * Their own requests report any other error.
   */
  async #askAbout(conversation: string): Promise<boolean> {
    const isMissing = await this.#client.request(`edge.${conversation}.join`, "").then(
      () => false,
      (error: StatuswireError) => isNotTheirs(error) || error.retryable,
    );
    if (!isMissing) this.wake(conversation);
    return isMissing;
  }

  async #follow(): Promise<void> {
    const own = (this.#ownFeed = new AbortController());
    this.update(own, undefined);
    try {
      // Only the ids matter, so it names a quiet category.
      await (
        await this.#client.latest(["error"], { signal: own.signal, onChange: (state) => this.update(own, state) })
      ).closed;
    } catch {
      // The directory cannot list, or the grant has no feed.
    }
    this.#canList &&= own.signal.aborted;
    this.remove(own);
  }
}
