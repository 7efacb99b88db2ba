// Follows one conversation: asks what it has, and holds one subscription for all
// categories that are on, so that what was missed comes in the order of the stream.

import { type Client, type Conversation, ConnectionError, type HistoryOptions, type Place, type Status, StatuswireError, type Subscription, UnavailableError, type Welcome } from "@statuswire/client";
import { checkRuns, type RunDeletion } from "../../client/src/stores/gap.ts";
import { Deletions, isLoss } from "../../client/src/stores/loss.ts";
import type { Event } from "./model.ts";
import { RunsWatch } from "./runs.ts";
import { isDeletedBy } from "./status.ts";
import { timelineLimit } from "./timeline.ts";
import { sentence } from "./words.ts";

/** Where to begin: as another watch of the same conversation was left. */
export interface Left {
  /** The categories that are on; all that may be when it is left out. */
  readonly on?: readonly string[] | undefined;
  /** Everything up to there is known. */
  readonly place?: Place | undefined;
  /** Without a place: the sequence at which the timeline began before a reload. */
  readonly start?: number | undefined;
  /** What the page has drawn, also for earlier watches. */
  readonly drawn: () => readonly Status[];
}

/** A subscription, from before it has begun on. */
interface Feed {
  readonly begun: Promise<Subscription>;
  readonly end: () => void;
}

export class Watch {
  readonly #client: Client;
  readonly #conversation: Conversation;
  readonly #emit: (event: Event) => void;
  readonly #ending = new AbortController();
  #on: readonly string[];
  #feed: Feed | undefined;
  #runs: RunsWatch | undefined;
  /** Where it began, and how far each category has come since. */
  #place: Place | undefined;
  /** The latest that has begun. It learns the epoch of each start of the server. */
  #subscription: Subscription | undefined;
  /**
   * Category that is off → what has come of it all the same, as a switch takes a while to reach
   * the server. The subscription brings nothing twice, so it waits here until the category is on.
   */
  readonly #held = new Map<string, readonly Status[]>();
  readonly #drawn: Left["drawn"];
  #deletions = new Deletions();

  constructor(client: Client, conversation: string, emit: (event: Event) => void, { on, place, start, drawn }: Left) {
    this.#client = client;
    this.#conversation = client.conversation(conversation);
    this.#emit = (event) => this.#ending.signal.aborted || emit(event);
    this.#on = on ?? [];
    this.#place = place;
    this.#drawn = drawn;
    void this.#begin(on, start).catch((error: unknown) => this.#failed(error));
  }

  get conversation(): string {
    return this.#conversation.id;
  }

  get place(): Place | undefined {
    return this.#place && { ...this.#place, epoch: this.#subscription?.place.epoch ?? this.#place.epoch };
  }

  switch(name: string, on: boolean): void {
    const others = this.#on.filter((other) => other !== name);
    this.#on = on ? [...others, name] : others;
    const held = this.#held.get(name) ?? [];
    this.#held.delete(name);
    for (const status of held) this.#take(status);
    if (this.#place !== undefined) void this.#follow();
  }

  /** Unsubscribes; no event comes after it. */
  end(): void {
    this.#ending.abort();
    this.#feed?.end();
  }

  async #begin(wanted: readonly string[] | undefined, start: number | undefined): Promise<void> {
    const { categories, limits, epoch, snapshot } = await this.#join();
    this.#ending.signal.throwIfAborted(); // left meanwhile: a subscription that begins now would never end
    this.#on = wanted === undefined ? categories.slice(0, Math.min(limits["categories"] ?? Infinity, limits["categories_per_conversation"] ?? Infinity)) : this.#on.filter((name) => categories.includes(name));
    this.#emit({ type: "joined", categories, on: this.#on });
    this.#runs = new RunsWatch(this.#client, this.conversation, this.#emit, this.#ending.signal);
    if (this.#place === undefined) {
      const statuses = await this.#withEarlier(snapshot, start);
      this.#ending.signal.throwIfAborted();
      this.#place = { epoch, after: snapshot.upTo, seen: {} };
      if (snapshot.truncated) this.#emit({ type: "truncated", reason: "snapshot" });
      for (const status of statuses) this.#take(status);
    }
    this.#watchLosses(this.#place);
    await this.#follow();
  }

  /** Whichever categories are on. It shares the subscription of the list of runs. */
  #watchLosses(from: Place): void {
    const holder = {
      held: () => [...this.#drawn(), ...[...this.#held.values()].flat()],
      onRunDeleted: (deletion: RunDeletion) => this.#deletions.add(deletion) && this.#forgetRun(deletion),
    };
    const begun = this.#conversation.subscribe(["workflow"], {
      from,
      onStatus: (status) => this.#noteDeletion(status),
      onTruncated: (gap) => void checkRuns(this.#client, gap, holder, this.#ending.signal),
      onDeleted: ({ lastSequence }) => this.#forgetUpTo(lastSequence),
      onEnd: (error) => isLoss(this.#client, error) && this.#failed(error),
      signal: this.#ending.signal,
    });
    begun.catch(() => {});
  }

  /** Adds what the timeline showed before a reload, and the last other status of a category that ends with a delta. */
  async #withEarlier({ statuses, upTo }: Welcome["snapshot"], start: number | undefined): Promise<Status[]> {
    const queries: HistoryOptions[] = statuses.filter(({ append }) => append !== undefined).map(({ category }) => ({ categories: [category], last: 1 }));
    if (start !== undefined && start <= upTo) queries.push({ after: start - 1, last: timelineLimit });
    const all = [...statuses];
    try {
      for (const query of queries) {
        for await (const status of this.#conversation.history({ ...query, deltas: false, signal: this.#ending.signal })) if (status.sequence <= upTo) all.push(status);
      }
    } catch {
      // The snapshot is enough to begin with, and the subscription reports an error that lasts.
    }
    return [...new Map(all.map((status) => [status.sequence, status])).values()].sort((a, b) => a.sequence - b.sequence);
  }

  /** Asks until there is an answer, or never can be one. */
  async #join(): ReturnType<Conversation["join"]> {
    for (let attempt = 0; ; attempt++) {
      await this.#client.connected;
      this.#ending.signal.throwIfAborted();
      try {
        return await this.#conversation.join();
      } catch (error) {
        if (error instanceof ConnectionError) continue; // which is told already
        if (!isPassing(error)) throw error;
        const waitMillis = (error.retryAfterMillis ?? 0) + 1_000 * 2 ** Math.min(attempt, 4) * (0.5 + Math.random() / 2);
        this.#waits(error, waitMillis);
        await new Promise((resolve) => setTimeout(resolve, waitMillis));
      }
    }
  }

  /** Has the subscription hear what is on now. */
  async #follow(): Promise<void> {
    const on = this.#on;
    if (on.length === 0) {
      this.#feed?.end();
      this.#feed = undefined;
      this.#emit({ type: "following" });
      return;
    }
    if (this.#feed === undefined) {
      this.#feed = this.#subscribe(on);
      return;
    }
    const feed = this.#feed;
    const subscription = await feed.begun.catch(() => undefined); // its end is told
    if (subscription === undefined || feed !== this.#feed || on !== this.#on) return;
    try {
      await subscription.setCategories(on);
    } catch (error) {
      if (on === this.#on) this.#refused(subscription.categories ?? [], error as Error);
    }
  }

  /** What was heard before and is still on goes on; nothing else does. */
  #refused(heard: readonly string[], { message }: Error): void {
    for (const name of this.#on) if (!heard.includes(name)) this.#emit({ type: "category refused", name, reason: sentence(message) });
    this.#on = this.#on.filter((name) => heard.includes(name));
  }

  #subscribe(categories: readonly string[]): Feed {
    const leaving = new AbortController();
    const begun = this.#conversation.subscribe(categories, {
      from: this.place ?? null,
      onStatus: (status) => this.#take(status),
      onTruncated: ({ reason }) => {
        if (reason === "reset") {
          this.#place = { after: 0, seen: {} };
          this.#held.clear();
          this.#deletions = new Deletions();
        }
        this.#emit({ type: "truncated", reason });
      },
      onDeleted: ({ lastSequence }) => this.#forgetUpTo(lastSequence),
      onState: (state, reason) => {
        if (reason !== undefined) this.#waits(reason, reason.retryAfterMillis);
        else if (state === "live" || state === "catching up") this.#emit({ type: "following" });
      },
      onEnd: (error) => error && this.#failed(error),
      signal: leaving.signal,
    });
    begun.then((subscription) => (this.#subscription = subscription)).catch(() => {});
    return { begun, end: () => leaving.abort() };
  }

  #take(status: Status): void {
    const { category, sequence } = status;
    this.#noteDeletion(status);
    if (this.#deletions.covers(status)) return;
    const isDelta = this.#runs?.isDelta(status); // the run's card shows it
    if (!this.#on.includes(category)) {
      if (!isDelta) this.#held.set(category, [...(this.#held.get(category) ?? []), status].slice(-timelineLimit));
      return;
    }
    const { epoch, after = 0, seen } = this.#place ?? {};
    if (sequence > after) this.#place = { epoch, after, seen: { ...seen, [category]: sequence } };
    if (!isDelta) this.#emit({ type: "status", status, at: new Date() });
  }

  /** Both subscriptions report a deletion, and the second report may follow newer statuses. */
  #forgetUpTo(sequence: number): void {
    if (sequence <= this.#deletions.upTo) return;
    this.#deletions.upTo = sequence;
    this.#forget();
  }

  #forget(): void {
    this.#held.clear();
    this.#emit({ type: "lost" });
  }

  /** Does nothing unless the status reports a deletion. */
  #noteDeletion(status: Status): void {
    if (this.#deletions.note(status)) this.#forgetRun(status);
  }

  #forgetRun(by: RunDeletion): void {
    for (const [category, held] of this.#held) this.#held.set(category, held.filter((status) => !isDeletedBy(status, by)));
    this.#emit({ type: "run deleted", by });
  }

  /** The server refuses something for the moment, and it is tried again. */
  #waits(reason: StatuswireError, waitMillis: number | undefined): void {
    const at = Date.now();
    this.#emit({ type: "trouble", reason, isFinal: false, at, againAt: waitMillis === undefined ? undefined : at + waitMillis });
  }

  #failed(error: unknown): void {
    if (isLoss(this.#client, error)) {
      this.#feed?.end();
      this.#place = this.#subscription = undefined;
      this.#forget();
    }
    this.#feed = undefined;
    if (this.#client.state === "refused" || this.#client.state === "closed") return; // which is told already
    this.#emit({ type: "trouble", reason: error as StatuswireError, isFinal: true, at: Date.now(), againAt: undefined });
  }
}

const isPassing = (error: unknown): error is StatuswireError =>
  error instanceof UnavailableError || (error instanceof StatuswireError && error.retryAfterMillis !== undefined);
