// A subscription: the recovery rule with its hands. It does what the rule says,
// tells it what came of it, and hands the statuses over.

import { readMissed } from "./catch-up.ts";
import { Change, type Changing, subjectsOf } from "./change.ts";
import { againOf, type Context, type Participant, retryMillis } from "./context.ts";
import { check, checkCallbacks, checkCategories, checkPlace, checkSignal } from "./checks.ts";
import { type Deferred, deferred, leavingQuietly, reasonOf, throwIfAborted } from "./deferred.ts";
import { AccessError, ClosedError, type StatuswireError } from "./errors.ts";
import { callSafely, type Deletion, type Truncation } from "./events.ts";
import type { Listener } from "./feeds.ts";
import { Handover } from "./handover.ts";
import { join } from "./join.ts";
import { keepPlace, keptPlace, keyOf, type Persist } from "./kept.ts";
import type { Message } from "./nats/message.ts";
import type { Wire } from "./nats/wire.ts";
import { type Action, type Event, type Failure, type Item, type Place, Recovery } from "./recovery.ts";
import { deletedHeader, type Metadata, ownHeaders, parseJson, readStatus, sequenceHeader, type Status, truncatedHeader } from "./status.ts";
import { Throttle, type ThrottleOptions } from "./throttle.ts";

export interface SubscribeOptions<M = Metadata> extends ThrottleOptions {
  /** Begin with the last status of each category. Default false: with the next one. */
  readonly snapshot?: boolean;
  /**
   * Begin where another subscription has ended: its `place`, kept over a reload of the page for instance.
   * Null, as JSON has it for what was never kept, is as if left out.
   */
  readonly from?: Place | null;
  /**
   * Go on after a reload of the page where it was, in place of all that says where to
   * begin. The place is kept in the tab's sessionStorage. Give each a name, in place of
   * `true`, where there are several of one conversation.
   */
  readonly persist?: Persist;
  /** Called with each status; then the subscription cannot be iterated. It must not take long. */
  readonly onStatus?: (status: Status<M>) => void;
  /** Called when statuses are missing for good, between the one before and the one after them. */
  readonly onTruncated?: (truncation: Truncation) => void;
  /**
   * Called when the conversation was deleted, before the statuses that are published afterwards: drop the
   * earlier ones. With access in the token, the subscription goes on if a new token lists the id. Otherwise it ends.
   */
  readonly onDeleted?: (deletion: Deletion) => void;
  /**
   * Called when its `state` has changed, from before it has begun on: a subscription
   * that a limit has wait tells so here, and begins by itself.
   */
  readonly onState?: (state: SubscriptionState, reason: StatuswireError | undefined) => void;
  /** Called at the end, with an error if it is not the application that wanted it. */
  readonly onEnd?: (error: StatuswireError | undefined) => void;
  /** How many statuses may wait to be taken; what is more is read from the history later. At least 100, default 1000. */
  readonly queue?: number;
  /** Unsubscribes. */
  readonly signal?: AbortSignal;
}

/**
 * `live`; `catching up` with the stream; `offline` while there is no connection; `ended`.
 * `waiting`: the server refuses something for the moment, a limit for instance, and it is
 * tried again by itself. What is subscribed to already goes on meanwhile.
 */
export type SubscriptionState = "live" | "catching up" | "waiting" | "offline" | "ended";

/** Statuses of a conversation: each once, in order within its category, whatever happens to the connection. */
export interface Subscription<M = Metadata> extends AsyncIterable<Status<M>>, AsyncDisposable {
  readonly conversation: string;
  /** The categories that are heard; undefined for all. */
  readonly categories: readonly string[] | undefined;
  readonly state: SubscriptionState;
  /** Why it is `waiting`: `reason.message` says it to a person. */
  readonly reason: StatuswireError | undefined;
  /** Everything up to here has been handed over: give it as `from` to go on later. */
  readonly place: Place;
  /** Resolves at the end, with an error if it is not the application that wanted it. */
  readonly closed: Promise<StatuswireError | undefined>;
  /**
   * Has it hear other categories, or all. Each comes as if it had been heard from the
   * beginning: first what was missed of it, then what is new, nothing twice. Resolves when
   * the server has them; rejects when it refuses them for good, and nothing has changed
   * then. Of several calls the last one counts.
   */
  setCategories(categories?: readonly string[]): Promise<void>;
  /** Ends it. What waits to be taken is dropped. */
  unsubscribe(): void;
}

const defaultQueue = 1_000;
const leastQueue = 100;

export class StatusSubscription implements Participant, Listener, Changing {
  readonly conversation: string;
  #categories: readonly string[] | undefined;
  readonly #context: Context;
  readonly #options: SubscribeOptions;
  readonly #key: ReturnType<typeof keyOf>; // of the place in the tab's storage
  #subjects: readonly string[];
  readonly #recovery: Recovery<Status>;
  readonly #handover: Handover;
  readonly #throttle: Throttle;
  readonly #started = deferred<void>();
  readonly #closed = deferred<StatuswireError | undefined>();
  readonly #awaited = new Set<string>(); // subjects whose SUB has not taken effect
  #isResumed = false; // every SUB that has taken effect was resumed
  #wasLive = false; // until the connection ended; set only while it handles the new SUBs
  #existing: readonly string[] = []; // categories of the conversation, as far as they were asked for
  #change: Change | undefined;
  #changed: Deferred<void> | undefined; // the last change has taken effect
  #refusal: StatuswireError | undefined; // why the recovery waits, when it does
  #objection: StatuswireError | undefined; // why the change waits
  #told: readonly [SubscriptionState, StatuswireError | undefined] | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #refresher: ReturnType<typeof setTimeout> | undefined;
  #tokenTries = 0; // how many new tokens it may still try after a deletion
  #ended = false;

  constructor(context: Context, conversation: string, categories: readonly string[] | undefined, options: SubscribeOptions) {
    const { snapshot = false, onStatus, onTruncated, onDeleted, onState, onEnd, queue = defaultQueue, signal } = options;
    this.#categories = checkCategories(categories);
    checkPlace("from", options.from ?? undefined);
    this.#key = keyOf("place", conversation, options.persist);
    const from = keptPlace(this.#key) ?? options.from ?? undefined;
    check("queue", queue, queue >= leastQueue, `a number of at least ${leastQueue}`);
    checkCallbacks({ onStatus, onTruncated, onDeleted, onState, onEnd });
    checkSignal(signal);
    this.#context = context;
    this.#options = options;
    this.conversation = conversation;
    this.#subjects = subjectsOf(conversation, this.#categories);
    this.#handover = new Handover({ onStatus, onDeleted, onTruncated: (truncation) => this.#truncated(truncation) }, from);
    this.#throttle = new Throttle(options, this.#handover, () => this.#handle({ type: "consumed", count: 0 })); // saves the place
    this.#recovery = new Recovery({
      from,
      snapshot,
      room: onStatus ? Infinity : Math.floor(queue),
      categories: this.#categories,
    });
  }

  /** Resolves when it has begun; rejects if it ends before. */
  async start(): Promise<Subscription> {
    const { signal } = this.#options;
    throwIfAborted(signal);
    signal?.addEventListener("abort", this.#abort, { once: true });
    this.#context.participants.add(this);
    this.#refreshLater();
    const { link } = this.#context;
    if (link.isClosed) this.shut(link.reason);
    else if (link.wire) this.#handle({ type: "connected" });
    await this.#started.promise;
    return this.#face();
  }

  /** The subscription as the application has it. */
  #face(): Subscription {
    const self = this;
    return {
      conversation: this.conversation,
      get categories() {
        return self.#categories;
      },
      get state() {
        return self.#state;
      },
      get reason() {
        return self.#reason;
      },
      get place() {
        return self.#handover.place;
      },
      setCategories: (wanted) => leavingQuietly(this.#setCategories(wanted), this.#options.signal),
      closed: this.#closed.promise,
      unsubscribe: this.#abort,
      [Symbol.asyncIterator]: () =>
        this.#handover.iterate(
          () => this.#handle({ type: "consumed", count: 1 }),
          this.#abort,
        ),
      [Symbol.asyncDispose]: async () => this.#unsubscribe(),
    };
  }

  get #state(): SubscriptionState {
    const { phase } = this.#recovery;
    if (phase === "offline" || phase === "ended") return phase;
    if (this.#reason) return "waiting";
    return phase === "live" ? "live" : "catching up";
  }

  get #reason(): StatuswireError | undefined {
    const { phase } = this.#recovery;
    return phase === "offline" || phase === "ended" ? undefined : (this.#objection ?? (phase === "waiting" ? this.#refusal : undefined));
  }

  #tellState(): void {
    const [state, reason] = [this.#state, this.#reason];
    if (this.#told?.[0] === state && this.#told[1] === reason) return;
    this.#told = [state, reason];
    callSafely(() => this.#options.onState?.(state, reason));
  }

  #unsubscribe(): void {
    this.#throttle.clear();
    this.#handover.clear();
    this.#handle({ type: "stop" });
  }

  // Of a change.

  async #setCategories(categories: readonly string[] | undefined): Promise<void> {
    const wanted = checkCategories(categories);
    if (this.#ended) throw new ClosedError("the subscription has ended: subscribe again");
    const isUnchecked = !!wanted?.some((name) => !this.#existing.includes(name));
    const before = this.#change;
    this.#change = new Change(this.#context, this.conversation, wanted, isUnchecked, this);
    this.#changed ??= deferred();
    const { promise } = this.#changed;
    if (this.#context.link.wire) this.#change.connected();
    before?.end();
    await promise;
  }

  changed(early: readonly Message[]): void {
    const change = this.#change as Change;
    const before = this.#subjects;
    this.#categories = change.categories;
    this.#subjects = change.subjects;
    for (const subject of this.#subjects) this.#context.feeds.listen(subject, this);
    for (const subject of before) if (!this.#subjects.includes(subject)) this.#context.feeds.leave(subject, this);
    const changed = this.#endChange();
    const isAwaited = this.#awaited.size > 0;
    this.#awaited.clear();
    this.#handle({ type: "categories", categories: this.#categories });
    if (isAwaited) this.#handle({ type: "subscribed" });
    for (const message of early) this.message(message);
    changed?.resolve();
  }

  waits(error: StatuswireError | undefined): void {
    this.#objection = error;
    this.#tellState();
  }

  failed(error: StatuswireError): void {
    this.#endChange()?.reject(error);
  }

  #endChange(): Deferred<void> | undefined {
    const changed = this.#changed;
    this.#change?.end();
    this.#change = this.#changed = this.#objection = undefined;
    return changed;
  }

  // Of the connection.

  connected(): void {
    this.#handle({ type: "connected" });
    this.#change?.connected();
  }

  disconnected(): void {
    this.#awaited.clear();
    this.#change?.disconnected();
    this.#handle({ type: "disconnected" });
  }

  shut(error: StatuswireError | undefined): void {
    if (!error) this.#unsubscribe();
    else this.#handle({ type: "stop", error });
  }

  // Of the feeds.

  get resumeFrom(): Place | undefined {
    return this.#recovery.resumeFrom;
  }

  ready(subject: string, resumed = false, epoch?: string): void {
    if (!this.#awaited.delete(subject)) return;
    this.#isResumed &&= resumed;
    if (this.#awaited.size > 0) return;
    this.#wasLive = this.resumeFrom !== undefined;
    this.#handle({ type: "subscribed", resumed: this.#isResumed, epoch });
    this.#wasLive = false;
  }

  message(message: Message): void {
    const { subject, headers } = message;
    const upTo = deletedHeader(headers);
    if (upTo) {
      this.#noteDeletion();
      return this.#handle({ type: "deleted", upTo });
    }
    const sequence = sequenceHeader(headers, "Nats-Sequence");
    const truncated = truncatedHeader(headers);
    // A link to a run gets a notice in place of the skipped status that followed the gap.
    if (truncated && !sequence) return this.#handover.truncated({ conversation: this.conversation, firstSequence: truncated, reason: "retention" });
    const value = readStatus(subject, sequence, parseJson(message.string()), ownHeaders(headers));
    const last = sequenceHeader(headers, "Nats-Last-Sequence");
    this.#handle({ type: "live", live: { category: value.category, sequence, value, last, truncated } });
  }

  refused(_subject: string, error: StatuswireError): void {
    // A poll over HTTP is refused without a notice. The next token gets that.
    if (error.kind === "not_theirs" && this.#recovery.phase === "live") this.#noteDeletion();
    this.#handle({ type: "refused", ...this.#failureOf(error) });
  }

  #noteDeletion(): void {
    // The deletion goes on after its notice, so it can revoke the first new token too.
    this.#tokenTries = this.#context.noteDeletion() ? 2 : 0;
  }

  /** A new SUB that is refused brings a new token. */
  #failureOf(error: StatuswireError): Failure {
    const again = error instanceof AccessError && this.#tokenTries > 0 ? "always" : againOf(error);
    return { error, again, ahead: error.kind === "ahead_of_stream", retryAfterMillis: error.retryAfterMillis };
  }

  // Of the rule.

  #handle(event: Event<Status>): void {
    let skipped = 0;
    for (const action of this.#recovery.handle(event)) {
      // Held statuses go first, so that neither the place, a gap, the end nor a run's event overtakes them.
      if (action.type !== "deliver" || action.item.value.metadata.run_event) this.#throttle.flush();
      if (this.#ended) return; // the application has ended it meanwhile
      if (action.type !== "deliver") this.#do(action);
      else if (this.#throttle.take(action.origin === "replay" ? { ...action.item.value, replayed: true } : action.item.value)) skipped++;
    }
    if (skipped > 0) this.#handle({ type: "consumed", count: skipped });
    if (this.#key) keepPlace(this.#key, this.#handover.place);
    this.#tellState();
  }

  #do(action: Exclude<Action<Status>, { type: "deliver" }>): void {
    switch (action.type) {
      case "subscribe":
        this.#isResumed = true;
        this.#tokenTries = Math.max(this.#tokenTries - 1, 0);
        for (const subject of this.#subjects) this.#awaited.add(subject);
        for (const subject of this.#subjects) this.#context.feeds.listen(subject, this);
        break;
      case "unsubscribe":
        for (const subject of this.#subjects) this.#context.feeds.leave(subject, this);
        break;
      case "join":
      case "history":
        void this.#request(action);
        break;
      case "wait":
        clearTimeout(this.#timer);
        this.#refusal = action.error as StatuswireError | undefined;
        this.#timer = setTimeout(() => this.#handle({ type: "due", id: action.id }), retryMillis(action.attempt, action.retryAfterMillis));
        break;
      case "truncated":
        this.#handover.truncated({ conversation: this.conversation, firstSequence: action.firstSequence, reason: action.reason });
        break;
      case "deleted":
        this.#handover.deleted({ conversation: this.conversation, lastSequence: action.upTo });
        break;
      case "known":
        this.#handover.known(action.place);
        break;
      case "started":
        this.#started.resolve();
        break;
      case "end":
        this.#end(action.error as StatuswireError | undefined);
        break;
    }
  }

  async #join(id: number, wire: Wire): Promise<Event<Status>> {
    const { epoch, snapshot, categories, deleted } = await join(this.#context.requests, wire, this.conversation, this.#categories, this.#options.signal);
    this.#existing = categories;
    return { type: "joined", id, epoch, deleted, ...snapshot, statuses: snapshot.statuses.map(itemOf) };
  }

  async #page({ id, place, limit }: Extract<Action<Status>, { type: "history" }>, wire: Wire): Promise<Event<Status>> {
    let reading = readMissed(this.#context.requests, wire, { conversation: this.conversation, categories: this.#categories, place, limit }, this.#wasLive, this.#options.signal);
    for (;;) {
      const { parts, ...page } = await reading;
      const event = { type: "page" as const, id, items: parts.map(({ status, truncated }) => ({ ...itemOf(status), truncated })), ...page };
      if (!page.rest) return event;
      this.#handle(event);
      reading = page.rest;
    }
  }

  /** Sends a request, and tells the recovery what came of it. */
  async #request(action: Extract<Action<Status>, { type: "join" | "history" }>): Promise<void> {
    const { wire } = this.#context.link;
    if (!wire) return; // "disconnected" is on its way
    const answer = action.type === "join" ? this.#join(action.id, wire) : this.#page(action, wire);
    this.#handle(await answer.catch((error: StatuswireError) => ({ type: "failed" as const, id: action.id, ...this.#failureOf(error) })));
  }

  #truncated(truncation: Truncation): void {
    callSafely(() => this.#options.onTruncated?.(truncation));
    this.#context.events.tell({ type: "truncated", ...truncation });
  }

  #end(error: StatuswireError | undefined): void {
    this.#ended = true;
    this.#throttle.clear();
    clearTimeout(this.#timer);
    clearTimeout(this.#refresher);
    const { signal, onEnd } = this.#options;
    signal?.removeEventListener("abort", this.#abort);
    this.#context.participants.delete(this);
    this.#endChange()?.reject(error ?? new ClosedError("the subscription was closed"));
    this.#handover.end(error);
    const reason: unknown = signal?.aborted ? reasonOf(signal) : error;
    this.#started.reject(reason ?? new ClosedError("the subscription was closed before it started"));
    this.#closed.resolve(error);
    this.#tellState();
    callSafely(() => onEnd?.(error));
  }

  readonly #abort = (): void => this.#unsubscribe();

  #refreshLater(): void {
    const millis = this.#context.settings.refreshIntervalMillis * (0.9 + Math.random() / 5);
    this.#refresher = setTimeout(() => {
      this.#handle({ type: "refresh" });
      if (!this.#ended) this.#refreshLater();
    }, millis);
  }
}

const itemOf = (status: Status): Item<Status> => ({ category: status.category, sequence: status.sequence, value: status });
