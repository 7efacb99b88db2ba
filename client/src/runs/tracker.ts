// What following a run and watching a list have in common: a subscription, requests that
// are retried, and one state for both.

import { againOf, retryMillis } from "../context.ts";
import { pause, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ClosedError, StatuswireError } from "../errors.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import { isNotTheirs } from "../stores/access.ts";
import { Following, type Standing } from "../stores/following.ts";
import { isLoss, mayRegain } from "../stores/loss.ts";
import { MissingConversation } from "../stores/missing.ts";
import type { Site } from "../stores/site.ts";
import type { SubscriptionState } from "../subscription.ts";

export type Host = Pick<Site, "client" | "lingering">;

export abstract class Tracker implements Standing {
  protected readonly host: Host;
  protected readonly conversation: string;
  readonly #changed: () => void;
  /** Aborted at the end. `retry` makes a new one. */
  protected session = new AbortController();
  /** Why a request has to be repeated. */
  protected obstacle: StatuswireError | undefined;
  /** The value is not complete yet. */
  protected isLoading = true;
  /** It is reported as ended, and has no subscription, but the value may change again. */
  isDormant = false;
  /** Whether a missing conversation stays `waiting`, instead of being reported as `ended` when it is overdue. */
  waitsForAccess = true;
  readonly #missing: MissingConversation;
  #following: Following<Status["metadata"]> | undefined;
  #failure: StatuswireError | undefined;
  #hasAccess = false; // a request has succeeded, and nothing was lost since

  constructor(host: Host, conversation: string, changed: () => void) {
    this.host = host;
    this.conversation = conversation;
    this.#changed = changed;
    this.#missing = new MissingConversation(host, conversation, () => this.changed());
  }

  /** Loads the value and keeps it up to date. Called again by `retry`. */
  abstract start(): void;
  protected abstract onStatus(status: Status): void;
  /** The subscription has begun, waits for a limit, or has missed statuses for good. */
  protected abstract onGap(): void;

  /** Drops the value, by the rule of stores/loss.ts. */
  protected abstract forget(): void;

  /** Statuses have expired before they could be delivered. */
  protected onTruncated(): void {
    this.onGap();
  }

  /** The conversation was deleted, with its runs. */
  protected onDeleted(): void {
    this.forget();
    this.onGap();
    this.changed();
  }

  /** It is reported as ended because the conversation is missing, but begins if access arrives. */
  get isOverdue(): boolean {
    if (this.#missing.loss) return true;
    if (this.waitsForAccess) return false;
    const isStillMissing = this.#missing.isOverdue && isNotTheirs(this.obstacle);
    return isStillMissing || this.#following?.isOverdue === true;
  }

  get state(): SubscriptionState {
    if (this.session.signal.aborted || this.isDormant || this.isOverdue) return "ended";
    if (this.host.client.state !== "connected") return "offline";
    if (this.obstacle || this.#following?.isOverdue) return "waiting";
    const state = this.#following?.state ?? "offline";
    return state === "offline" || (state === "live" && this.isLoading) ? "catching up" : state;
  }

  get reason(): StatuswireError | undefined {
    if (this.session.signal.aborted || this.isDormant) return this.#failure;
    return this.#missing.loss ?? this.#following?.reason ?? this.obstacle;
  }

  readonly retry = (): void => {
    if (this.isOverdue) {
      this.#missing.retry();
      this.#following?.retry();
    }
    if (this.#failure === undefined) return;
    this.session = new AbortController();
    this.#failure = this.obstacle = undefined;
    this.start();
    this.changed();
  };

  /** Ends it for good, without a report. */
  stop(): void {
    this.#failure = undefined;
    this.isDormant = false;
    this.session.abort();
    this.#missing.reset();
    this.#unsubscribe();
  }

  /** Makes the reported end of an overdue wait permanent, until `retry`. */
  giveUp(): void {
    const { reason } = this;
    this.stop();
    this.#failure = reason;
  }

  #unsubscribe(): void {
    this.#following?.stop();
    this.#following = undefined;
  }

  protected changed(): void {
    if (!this.isDormant) this.#changed();
  }

  protected end(error?: unknown): void {
    if (this.session.signal.aborted) return;
    const wasDormant = this.isDormant;
    const { client } = this.host;
    if (isLoss(client, error)) {
      this.#hasAccess = false;
      this.forget();
      if (this.session.signal.aborted) return; // the application has stopped it in a callback
    }
    this.stop();
    if (mayRegain(client, error)) void this.#regain(error as StatuswireError);
    else if (!(error instanceof ClosedError)) this.#failure = error as StatuswireError | undefined;
    if (!wasDormant || this.reason) this.changed();
  }

  async #regain(loss: StatuswireError): Promise<void> {
    const { signal } = (this.session = new AbortController());
    this.obstacle = loss;
    await this.#missing.waitAfter(loss, signal);
    if (!signal.aborted) this.start();
  }

  /** Reports a change of the value also while it is dormant. */
  protected valueChanged(): void {
    this.#changed();
  }

  protected becomeDormant(): void {
    if (this.isDormant) return;
    this.isDormant = true;
    this.#unsubscribe();
    this.#changed();
  }

  protected get isSubscribed(): boolean {
    return this.#following !== undefined;
  }

  /** The epoch of the statuses that the subscription delivers. */
  protected get epoch(): string | undefined {
    return this.#following?.place?.epoch;
  }

  /** Subscribes after a place, or with the last status of each category. */
  protected subscribe(categories: readonly string[] | undefined, from?: Place): void {
    const changed = (): void => {
      const { state, reason, isOverdue } = this.#following ?? {};
      if (state !== "ended" || isOverdue) this.changed();
      else this.end(reason);
    };
    const onLost = (error: StatuswireError): void => {
      from = undefined;
      if (this.#following?.hasBegun) this.end(error);
      else if (this.#hasAccess) this.onGap(); // a request decides: the grant may cover only that
    };
    const onReady = (): void => (from ? undefined : this.onGap());
    this.#following = new Following(
      this.host,
      this.conversation,
      categories,
      {
        onStatus: (status) => this.onStatus(status),
        onTruncated: () => this.onTruncated(),
        onDeleted: () => this.onDeleted(),
        onRunDeleted: () => {},
        onLost,
        onReady,
        onLimited: onReady,
        changed,
      },
      from,
    );
  }

  /** Repeats a request until it succeeds or fails for good. Rejects once the signal is aborted. */
  protected async persist<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (let attempt = 0; ;) {
      try {
        await unlessAborted(this.host.client.connected, signal);
        const reply = await request();
        throwIfAborted(signal);
        this.obstacle = undefined;
        this.#hasAccess = true;
        this.#missing.reset();
        return reply;
      } catch (error) {
        throwIfAborted(signal);
        const { state } = this.host.client;
        if (!(error instanceof StatuswireError) || state === "closed" || state === "refused") throw error;
        if (againOf(error) === "never" && (!isNotTheirs(error) || this.#hasAccess)) {
          this.#missing.reset();
          throw error;
        }
        this.obstacle = error;
        this.changed();
        if (isNotTheirs(error)) await this.#missing.wait(signal);
        else await pause(retryMillis(attempt++, error.retryAfterMillis), signal);
      }
    }
  }
}
