// A subscription as an interface needs it: it is there at once, and says how it stands.

import { retryMillis } from "../context.ts";
import { pause, throwIfAborted } from "../deferred.ts";
import { AccessError, LimitError, type StatuswireError } from "../errors.ts";
import type { Truncation } from "../events.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import type { Subscription, SubscriptionState } from "../subscription.ts";
import { accessArrived, isNotTheirs } from "./access.ts";
import { checkRuns } from "./gap.ts";
import { type Holder, isLoss, mayRegain, watchLosses } from "./loss.ts";
import { MissingConversation } from "./missing.ts";
import type { Site } from "./site.ts";
import { endOthers } from "./store.ts";

/** How a subscription stands. */
export interface Standing {
  readonly state: SubscriptionState;
  /** Why it waits or has ended, or why the last filter was refused: `reason.message` says it to a person. */
  readonly reason: StatuswireError | undefined;
  /** Subscribes again when it has `ended`, and resumes from its last position. Does nothing otherwise. */
  retry(): void;
}

/** `onRunDeleted` is called only after a gap, or while the categories lack `workflow`, which has those events. */
export interface Followed<M> extends Holder {
  onStatus(status: Status<M>): void;
  onTruncated(truncation: Truncation): void;
  /** The subscription has begun, or begun again, or has other categories now. */
  onReady?(): void;
  /** A limit keeps the subscription from beginning. What is stored can be read meanwhile. */
  onLimited?(): void;
  /** Something has changed. */
  changed(): void;
}

export class Following<M> implements Standing {
  readonly #site: Pick<Site, "client" | "lingering">;
  readonly #conversation: string;
  readonly #leaving = new AbortController();
  readonly #followed: Followed<M>;
  readonly #missing: MissingConversation;
  #from: Place | undefined;
  #categories: readonly string[] | undefined;
  #subscription: Subscription<M> | undefined;
  #wasLimited = false;
  #state: SubscriptionState = "offline";
  #reason: StatuswireError | undefined;
  #runSequence: number | undefined; // of the last status of a run that the holder has got
  #unwatch: (() => void) | undefined;
  hasBegun = false;

  /** Begins with the last status of each category, or behind a place. */
  constructor(site: Pick<Site, "client" | "lingering">, conversation: string, categories: readonly string[] | undefined, followed: Followed<M>, from?: Place) {
    this.#site = site;
    this.#conversation = conversation;
    this.#categories = categories;
    this.#from = from;
    this.#followed = followed;
    this.#missing = new MissingConversation(site, conversation, () => followed.changed());
    void this.#begin();
  }

  get state(): SubscriptionState {
    return this.isOverdue ? "ended" : this.#state;
  }

  get reason(): StatuswireError | undefined {
    return (this.isOverdue ? this.#missing.loss : undefined) ?? this.#reason;
  }

  /** It is reported as ended because the conversation is missing, but begins if access arrives. */
  get isOverdue(): boolean {
    return this.#missing.isOverdue && this.#state === "waiting" && this.#reason instanceof AccessError;
  }

  /** How far everything was handed over; undefined while that is not known. */
  get place(): Place | undefined {
    return this.#subscription?.place ?? this.#from;
  }

  readonly retry = (): void => {
    this.#missing.retry();
    if (this.#state !== "ended" || this.#leaving.signal.aborted) return;
    this.#from = this.place;
    this.#subscription = undefined;
    this.#missing.reset();
    this.#stands("offline", undefined);
    void this.#begin();
  };

  /** Has it follow others. */
  show(categories: readonly string[] | undefined): void {
    this.#categories = categories;
    this.#watchRuns();
    if (this.#subscription !== undefined) void this.#filter(this.#subscription);
  }

  /** Call it with each status that is kept, so that its run's deletion is reported. */
  holds({ run, sequence }: Status<unknown>): void {
    if (run === undefined) return;
    this.#runSequence = sequence;
    this.#watchRuns();
  }

  stop(): void {
    this.#leaving.abort();
    this.#unwatch?.();
  }

  #watchRuns(): void {
    const hasEvents = !this.#categories?.length || this.#categories.includes("workflow");
    if (hasEvents || this.#runSequence === undefined || this.#leaving.signal.aborted) return;
    // The subscription reports the other losses.
    const { onRunDeleted, held } = this.#followed;
    const holder = { onLost: () => {}, onDeleted: () => {}, onRunDeleted, held };
    this.#unwatch ??= watchLosses(this.#site.client, this.#conversation, this.#runSequence, holder);
  }

  /** If access returns, it restarts. */
  #forget(error: StatuswireError): void {
    this.#unwatch?.();
    this.#from = this.#subscription = this.#runSequence = this.#unwatch = undefined;
    if (!this.#leaving.signal.aborted) this.#followed.onLost(error);
  }

  async #end(error: StatuswireError | undefined): Promise<void> {
    const { client } = this.#site;
    const { signal } = this.#leaving;
    if (error && isLoss(client, error)) this.#forget(error);
    if (!error || signal.aborted || !mayRegain(client, error)) return this.#stands("ended", error);
    const due = this.#missing.waitAfter(error, signal);
    this.#stands("waiting", error);
    await due;
    if (!signal.aborted) await this.#begin();
  }

  async #begin(): Promise<void> {
    let categories: readonly string[] | undefined;
    try {
      const subscription = await this.#whenThereIsRoom(() => {
        categories = this.#categories;
        return this.#subscribe(categories);
      });
      this.#subscription = subscription;
      this.hasBegun = true;
      this.#missing.reset();
      accessArrived(this.#site.client, this.#conversation);
      if (subscription.state === "ended") void this.#end(await subscription.closed);
      else if (categories !== this.#categories) await this.#filter(subscription);
      else this.#ready();
    } catch (error) {
      void this.#end(error as StatuswireError);
    }
  }

  async #subscribe(categories: readonly string[] | undefined): Promise<Subscription<M>> {
    const followed = this.#followed;
    const isAgain = this.#state === "waiting"; // and stays so until it has begun
    return this.#site.client.conversation<M>(this.#conversation).subscribe(categories, {
      snapshot: true,
      from: this.#from ?? null,
      signal: this.#leaving.signal,
      onStatus: (status) => followed.onStatus(status),
      onTruncated: (truncation) => {
        followed.onTruncated(truncation);
        void checkRuns(this.#site.client, truncation, followed, this.#leaving.signal);
      },
      onDeleted: (deletion) => followed.onDeleted(deletion),
      onState: (state, reason) => {
        if (state !== "ended" && (!isAgain || state !== "catching up" || this.#subscription !== undefined)) this.#stands(state, reason);
      },
      onEnd: (error) => {
        if (this.#subscription !== undefined) void this.#end(error); // before that, it may be retried
      },
    });
  }

  async #filter(subscription: Subscription<M>): Promise<void> {
    const categories = this.#categories;
    try {
      await this.#whenThereIsRoom(async () => {
        if (categories === this.#categories) await subscription.setCategories(categories); // else another one is on its way
      }, subscription);
      if (subscription.state === "ended") return;
      this.#stands(subscription.state, subscription.reason);
      if (categories === this.#categories) this.#ready();
    } catch (error) {
      if (subscription.state !== "ended") this.#stands(subscription.state, error as StatuswireError);
    }
  }

  /**
   * Does it, and once more as long as the connection has no room for it: people go from one
   * conversation to the next, and for a while both are there. A conversation that is not there
   * yet is waited for.
   */
  async #whenThereIsRoom<T>(act: () => Promise<T>, changing?: Subscription<M>): Promise<T> {
    const { signal } = this.#leaving;
    for (let attempt = 0; ; ) {
      endOthers(this.#site.lingering, this.#conversation);
      try {
        return await act();
      } catch (error) {
        if (!(error instanceof LimitError || isNotTheirs(error)) || changing?.state === "ended") throw error;
        if (isNotTheirs(error) && !changing) this.#forget(error as StatuswireError);
        this.#stands(this.#subscription?.state ?? "waiting", error as StatuswireError);
        if (error instanceof LimitError) await pause(retryMillis(attempt++, error.retryAfterMillis), signal);
        else await this.#missing.wait(signal);
        throwIfAborted(signal);
      }
    }
  }

  #ready(): void {
    if (!this.#leaving.signal.aborted) this.#followed.onReady?.();
  }

  #stands(state: SubscriptionState, reason: StatuswireError | undefined): void {
    if (this.#leaving.signal.aborted) return;
    this.#state = state;
    this.#reason = reason;
    this.#followed.changed();
    if (this.#wasLimited || this.#subscription || state !== "waiting" || !(reason instanceof LimitError)) return;
    this.#wasLimited = true;
    this.#followed.onLimited?.();
  }
}
