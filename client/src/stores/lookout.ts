// Notices changes for content that has no subscription, such as an ended run or a page of the history.
// A subscription would keep the user present in the conversation, and count toward the limits. So all such
// content of one client shares a latest feed. The feed may be missing, cut short or polled, so the
// content is also checked in turn.

import type { Client } from "../client.ts";
import { pause } from "../deferred.ts";
import type { LatestState, OpenRun } from "../latest.ts";
import type { Status } from "../status.ts";

/** Most followers are stopped right after the end of their run, and need no feed. */
const firstMillis = 100;
/** The pause between two checks of content that the feed does not cover. */
const pollMillis = 2_000;
/** After so many pauses, content that the feed covers is checked too. */
const backstopPolls = 15;
/** For so many pauses the feed outlives its last user, because opening and ending it are subscription changes. */
const lingerPolls = 5;

/** What is known of a conversation. */
export interface Glimpse {
  /** Its newest status in `workflow`. */
  readonly last: Status | undefined;
  readonly openRuns: readonly OpenRun[];
}

export interface Watched {
  readonly conversation: string;
  /** A check is under way. A poll would start it over, so a slow one would never end. */
  isChecking(): boolean;
  /** Asks the server: it is this one's turn, the conversation has left the feed, or the client has ended. */
  check(): void;
  /** Checks if the difference may concern it. */
  compare(before: Glimpse | undefined, now: Glimpse): void;
}

const byClient = new WeakMap<Client, Lookout>();

export function lookoutOf(client: Client): Lookout {
  const lookout = byClient.get(client) ?? new Lookout(client);
  byClient.set(client, lookout);
  return lookout;
}

class Lookout {
  readonly #client: Client;
  readonly #closing = new AbortController();
  /** The first one is polled next. */
  readonly #watched = new Set<Watched>();
  #glimpseOf: (conversation: string) => Glimpse | undefined = () => undefined;
  #isRunning = false;
  /** A link has no feed. Its page sets this, so that a subscription to its one conversation replaces the polls. */
  onlyConversation: string | undefined;

  constructor(client: Client) {
    this.#client = client;
    void client.closed.then(() => this.#closing.abort());
  }

  /** Calls its functions until the result is called. */
  add(watched: Watched): () => void {
    this.#watched.add(watched);
    const now = this.#glimpseOf(watched.conversation);
    if (now) watched.compare(undefined, now);
    if (!this.#isRunning) void this.#run();
    return () => this.#watched.delete(watched);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    const { signal } = this.#closing;
    await pause(firstMillis, signal);
    if (this.#watched.size > 0 && !signal.aborted) {
      const following = new AbortController();
      void this.#follow(following.signal);
      for (let polls = 1, idle = 0; idle < lingerPolls && !signal.aborted; polls++) {
        await pause(pollMillis, signal);
        idle = this.#watched.size === 0 ? idle + 1 : 0;
        if (this.#client.state === "connected") this.#poll(polls % backstopPolls === 0);
      }
      following.abort();
    }
    this.#isRunning = false;
    for (const watched of this.#watched) watched.check(); // only a client that has ended leaves any
  }

  #poll(isBackstop: boolean): void {
    const watched = [...this.#watched].find(
      (one) => !one.isChecking() && (isBackstop || !this.#glimpseOf(one.conversation)),
    );
    if (!watched) return;
    this.#watched.delete(watched);
    this.#watched.add(watched);
    watched.check();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const only = this.onlyConversation;
    try {
      const feed = await (only === undefined ? this.#openFeed(signal) : this.#subscribe(only, signal));
      await feed.closed;
    } catch {
      // The directory cannot list, or the grant has no feed.
    }
    this.#take(() => undefined);
  }

  #openFeed(signal: AbortSignal): Promise<{ readonly closed: unknown }> {
    const onChange = ({ conversations, summaries }: LatestState): void =>
      this.#take((id) =>
        conversations.has(id) ? { last: conversations.get(id), openRuns: summaries.get(id)?.runs ?? [] } : undefined,
      );
    return this.#client.latest(["workflow"], { signal, onChange });
  }

  #subscribe(conversation: string, signal: AbortSignal): Promise<{ readonly closed: unknown }> {
    const take = (last?: Status): void => this.#take(() => ({ last, openRuns: [] }));
    const options = { snapshot: true, signal, onStatus: take, onDeleted: () => take() };
    return this.#client.conversation(conversation).subscribe(["workflow"], options);
  }

  #take(glimpseOf: (conversation: string) => Glimpse | undefined): void {
    const earlierOf = this.#glimpseOf;
    this.#glimpseOf = glimpseOf;
    for (const watched of this.#watched) {
      const before = earlierOf(watched.conversation);
      const now = glimpseOf(watched.conversation);
      const hasLostStatuses = before?.last !== undefined && now?.last === undefined;
      if (hasLostStatuses || (before && !now)) watched.check();
      else if (now) watched.compare(before, now);
    }
  }
}
