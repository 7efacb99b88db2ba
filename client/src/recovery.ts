// The rule by which a subscription has every status exactly once and in order.
// Pure: events in, actions out; no socket, no clock, no chance.
//
//   offline ──connected──▶ subscribing ──subscribed──▶ joining │ replaying ──▶ live
//      ▲                       ▲                            │      ▲  ▲           │
//      └──── disconnected ──── (from everywhere)            └──────┘  │      a hole, or
//                                                           paused ───┘    a refresh: replaying
//
// The *place* says how far everything is known: `after` for all categories, and
// what came live since for single ones. It moves in two ways only: by a live
// status whose predecessor is known, and by a page of the history or a slice of one. So a
// page that breaks off is continued from there, and what retention has dropped is
// reported before what follows it, once.
//
// Other categories may be wanted at any time. Each keeps its own position while it is
// not: so one that comes back goes on where it was left, and one that was never wanted
// begins where everything did. A page that is under way counts for those that it is of:
// else who clicks quickly, of a server that is slow, would never have one.
//
// An *epoch* names the server's start that the place is of. When the server has lost
// data, it uses sequences again, which may well be above the place: so every question
// for the history says the epoch. If the server refuses the place, everything begins from
// nothing. If it answers with another epoch, the place is valid in that one too.
//
// A subscription that was up to date when its connection ended offers its place with the
// next SUBs. If the server resumes all of them, the missed statuses arrive like live ones,
// with the same checks, and no page is requested.
//
// A deletion is reported at once, and what it covers is no longer delivered. The server may repeat
// it, with a higher sequence too. It is news only if it covers something that the consumer may have.
//
// While a page is asked for, live statuses are held. There is room for a bounded
// number; when it does not do, they are thrown away, and the history is read on
// until it has them. A consumer that is too slow is treated in the same way:
// nothing is held for it, and it goes on from the history when it has room.

/** How far everything is known. */
export interface Place {
  /** The server's start that the sequences are of. Without it, it is not checked. */
  readonly epoch?: string | undefined;
  /** Everything up to this sequence of the stream. */
  readonly after: number;
  /** Category → a later sequence, for single categories. */
  readonly seen: Readonly<Record<string, number>>;
}

export const highestOf = ({ after, seen }: Place): number => Math.max(after, ...Object.values(seen));

/** One status; the machine does not look into the value. */
export interface Item<T> {
  readonly category: string;
  readonly sequence: number;
  readonly value: T;
  /** First sequence that can be had, when the server says that statuses before this one are gone. */
  readonly truncated?: number | undefined;
}

/** A live status. */
export interface Live<T> extends Item<T> {
  /** Sequence of the status before it in its category, if that was still stored; else 0. */
  readonly last: number;
}

export type Origin = "snapshot" | "replay" | "live";

/**
 * Why statuses are missing: retention dropped them, the server's data was reset,
 * or the snapshot of a join was too large for one answer.
 */
export type TruncationReason = "retention" | "reset" | "snapshot";

/** Whether asking again may help: always, only for what was there before, or never. */
export type Again = "always" | "restoring" | "never";

export interface Failure {
  readonly error: Error;
  readonly again: Again;
  /** The place lies beyond the end of the stream, or is another stream's. */
  readonly ahead?: boolean;
  readonly retryAfterMillis?: number | undefined;
}

export type Event<T> =
  | { readonly type: "connected" }
  | { readonly type: "disconnected" }
  /** All of the subjects are subscribed to: from here on everything arrives live. If `resumed`, from `resumeFrom` on, which is valid in `epoch` too. */
  | { readonly type: "subscribed"; readonly resumed?: boolean; readonly epoch?: string | undefined }
  /** The server has refused or ended a subject. */
  | ({ readonly type: "refused" } & Failure)
  | { readonly type: "live"; readonly live: Live<T> }
  /** The conversation was deleted, with everything up to this sequence. */
  | { readonly type: "deleted"; readonly upTo: number }
  | {
      readonly type: "joined";
      /** `upTo` of a deletion before the join. */
      readonly deleted?: number | undefined;
      readonly id: number;
      readonly epoch?: string | undefined;
      readonly upTo: number;
      readonly statuses: readonly Item<T>[];
      readonly truncated: boolean;
    }
  | {
      readonly type: "page";
      /** `upTo` of a deletion, if the place was not beyond it. */
      readonly deleted?: number | undefined;
      readonly id: number;
      readonly epoch?: string | undefined;
      /** In the order of the stream. */
      readonly items: readonly Item<T>[];
      readonly nextAfter: number;
      readonly more: boolean;
      /** Set for a slice: the rest of the page follows with the same id. */
      readonly rest?: unknown;
      /** First sequence that can be had, when some of what was asked for are gone and no item says so. */
      readonly truncated?: number | undefined;
    }
  /** A join or a page came to nothing. */
  | ({ readonly type: "failed"; readonly id: number } & Failure)
  /** The time of a `wait` is over. */
  | { readonly type: "due"; readonly id: number }
  /** The consumer has taken so many of what was delivered. */
  | { readonly type: "consumed"; readonly count: number }
  /** Others are wanted from now on, all if there are none; their subjects are subscribed to already. */
  | { readonly type: "categories"; readonly categories: readonly string[] | undefined }
  /** It was quiet for long: see to it that the place does not grow old. */
  | { readonly type: "refresh" }
  /** Nothing more is wanted, or nothing more will come. */
  | { readonly type: "stop"; readonly error?: Error | undefined };

export type Action<T> =
  /** Subscribe to the subjects that are not yet; answer with `subscribed`. */
  | { readonly type: "subscribe" }
  | { readonly type: "unsubscribe" }
  | { readonly type: "join"; readonly id: number }
  | { readonly type: "history"; readonly id: number; readonly place: Place; readonly limit: number }
  /** Answer with `due`, later the higher the attempt. The error is what the server refuses for the moment. */
  | { readonly type: "wait"; readonly id: number; readonly attempt: number; readonly error?: Error | undefined; readonly retryAfterMillis?: number | undefined }
  | { readonly type: "deliver"; readonly item: Item<T>; readonly origin: Origin }
  /** Something between the last delivery and the next one is missing. */
  | { readonly type: "truncated"; readonly firstSequence: number; readonly reason: TruncationReason }
  /** What was delivered up to this sequence has been deleted. */
  | { readonly type: "deleted"; readonly upTo: number }
  /** Everything up to this place has been delivered. */
  | { readonly type: "known"; readonly place: Place }
  /** The subscription has begun. Once. */
  | { readonly type: "started" }
  /** It has ended, by itself when there is an error. Once, and the last action. */
  | { readonly type: "end"; readonly error?: Error };

export interface RecoveryOptions {
  /** Where to begin; else at now. */
  readonly from?: Place | undefined;
  /** Deliver the last status of each category first. */
  readonly snapshot?: boolean;
  /** The only categories that are wanted at first; none means all. */
  readonly categories?: readonly string[] | undefined;
  /** How many delivered statuses may wait for the consumer; Infinity if it never lets one wait. */
  readonly room?: number;
  /** How many live statuses are held meanwhile. */
  readonly hold?: number;
  /** How many statuses to ask for at once. */
  readonly page?: number;
}

const defaultHold = 1_000;
const defaultPage = 1_000;

/**
 * How often in a row the server must say that it does not have the place before it
 * is believed: the answer of a server that lags behind the others looks the same.
 */
const aheadBelieved = 3;

type Phase =
  | "offline"
  | "subscribing" // SUBs are on their way
  | "joining" // held: the answer to a join is on its way
  | "replaying" // held: a page is on its way
  | "waiting" // held: a failure is to be tried again
  | "live"
  | "paused" // thrown away: the consumer has no room
  | "ended";

export class Recovery<T> {
  readonly #snapshot: boolean;
  #wanted: ReadonlySet<string> | null;
  #asked: ReadonlySet<string> | null = null; // of which the page is that is under way
  #isMore = false; // others are wanted since
  readonly #capacity: number;
  readonly #holdLimit: number;
  readonly #page: number;

  #phase: Phase = "offline";
  #epoch: string | undefined; // of #after and #seen
  #after = 0;
  readonly #seen = new Map<string, number>();
  #placed: boolean; // #after and #seen say something
  /** Where each category stands that is not wanted just now, as far as that is not `#begin`. */
  #left: ReadonlyMap<string, number> = new Map();
  #begin = 0;
  #deleted = 0; // everything up to here
  #newsFrom = 0; // a deletion that ends below it is not reported
  #room: number;
  #held: Live<T>[] = [];
  #thrownAway = 0; // highest sequence of what was held and is no longer
  #id = 0; // of the latest join, page or wait: an older one's outcome is ignored
  #next: "subscribe" | "ask" = "ask"; // after the wait
  #attempt = 0; // failures in a row
  #holes = 0; // replays in a row that did not fill the hole
  #ahead = 0;
  #started = false;
  #canResume = false; // nothing has called for the history since it was last live
  #out: Action<T>[] = [];

  constructor(options: RecoveryOptions = {}) {
    this.#snapshot = options.snapshot ?? false;
    this.#wanted = options.categories?.length ? new Set(options.categories) : null;
    this.#capacity = this.#room = options.room ?? Infinity;
    this.#holdLimit = options.hold ?? defaultHold;
    this.#page = options.page ?? defaultPage;
    this.#placed = !!options.from;
    if (options.from) {
      this.#epoch = options.from.epoch;
      this.#move(options.from.after, options.from.seen);
      this.#begin = this.#after;
      this.#left = new Map(this.#seen);
      this.#newsFrom = Math.max(this.#after, ...this.#seen.values());
    }
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The place to send with the SUBs; undefined if the history must be read anyway. */
  get resumeFrom(): Place | undefined {
    return this.#canResume && this.#phase === "subscribing" ? this.#placeToJudge() : undefined;
  }

  /** Takes an event; answers what is to be done, in this order. */
  handle(event: Event<T>): Action<T>[] {
    this.#out = [];
    if (this.#phase !== "ended") this.#handle(event);
    return this.#out;
  }

  #handle(event: Event<T>): void {
    switch (event.type) {
      case "connected":
        this.#interrupt("subscribing");
        this.#do({ type: "subscribe" });
        break;
      case "disconnected":
        this.#interrupt("offline");
        break;
      case "subscribed":
        if (event.resumed && this.resumeFrom) this.#resume(event.epoch);
        else if (this.#phase === "subscribing") this.#ask();
        break;
      case "refused":
        if (this.#phase === "offline") break;
        this.#canResume = false;
        this.#throwAway(); // it is in the history
        // Each subject may be refused for the same reset: with nothing known there is none to tell.
        if (event.ahead && this.#knowsSome()) this.#forget();
        this.#fail(event, "subscribe");
        break;
      case "live":
        this.#takeLive(event.live);
        break;
      case "deleted":
        this.#takeDeletion(event.upTo);
        break;
      case "joined":
        if (this.#phase === "joining" && event.id === this.#id) this.#takeJoin(event);
        break;
      case "page":
        if (this.#phase === "replaying" && event.id === this.#id) this.#takePage(event);
        break;
      case "failed":
        if (event.id === this.#id && (this.#phase === "joining" || this.#phase === "replaying")) this.#takeFailure(event);
        break;
      case "due":
        if (this.#phase === "waiting" && event.id === this.#id) this.#retry();
        break;
      case "consumed":
        this.#room = Math.min(this.#capacity, this.#room + event.count);
        if (this.#phase === "paused") this.#ask();
        break;
      case "categories":
        this.#canResume &&= this.#phase === "live";
        this.#want(event.categories);
        break;
      case "refresh":
        this.#canResume = false; // only a page advances `after`
        if (this.#phase === "live") this.#ask();
        break;
      case "stop":
        this.#end(event.error);
        break;
    }
  }

  #do(action: Action<T>): void {
    this.#out.push(action);
  }

  /** Drops what is under way; the place stays. */
  #interrupt(phase: Phase): void {
    this.#phase = phase;
    this.#held = [];
    this.#thrownAway = 0;
    this.#attempt = 0;
    this.#holes = 0;
    this.#ahead = 0;
  }

  #end(error?: Error): void {
    this.#interrupt("ended");
    this.#do({ type: "unsubscribe" });
    this.#do(error ? { type: "end", error } : { type: "end" });
  }

  /** Asks for what is missing: the next page, or where to begin. */
  #ask(): void {
    this.#canResume = false;
    if (!this.#placed) {
      this.#phase = "joining";
      this.#do({ type: "join", id: ++this.#id });
      return;
    }
    // In halves, so that a slow consumer does not make a request for each status.
    if (this.#room * 2 < this.#capacity) {
      this.#pause();
      return;
    }
    this.#phase = "replaying";
    this.#asked = this.#wanted;
    this.#isMore = false;
    this.#do({ type: "history", id: ++this.#id, place: this.#placeToJudge(), limit: Math.min(this.#page, this.#room) });
  }

  #resume(epoch = this.#epoch): void {
    this.#take(epoch);
    this.#held.sort((a, b) => a.sequence - b.sequence); // each subject was replayed separately
    this.#settle("replay");
  }

  #pause(): void {
    this.#phase = "paused";
    this.#held = [];
    this.#thrownAway = 0;
  }

  #wait(next: "subscribe" | "ask", attempt: number, { error, retryAfterMillis }: Partial<Failure> = {}): void {
    this.#phase = "waiting";
    this.#next = next;
    this.#do({ type: "wait", id: ++this.#id, attempt, error, retryAfterMillis });
  }

  #retry(): void {
    if (this.#next === "ask") {
      this.#ask();
      return;
    }
    this.#phase = "subscribing";
    this.#do({ type: "subscribe" });
  }

  #fail(failure: Failure, next: "subscribe" | "ask"): void {
    const again = failure.again === "always" || (failure.again === "restoring" && this.#started);
    if (!again) this.#end(failure.error);
    // Subjects that are refused together are subscribed to again together, and have failed once.
    else if (this.#phase !== "waiting" || this.#next !== "subscribe") this.#wait(next, this.#attempt++, failure);
  }

  #takeFailure(event: Extract<Event<T>, { type: "failed" }>): void {
    if (!event.ahead) {
      this.#ahead = 0;
      this.#fail(event, "ask");
      return;
    }
    if (++this.#ahead < aheadBelieved) {
      this.#wait("ask", this.#ahead - 1);
      return;
    }
    this.#forget();
    this.#ask();
  }

  #knowsSome(): boolean {
    return [this.#after, this.#begin, ...this.#seen.values(), ...this.#left.values()].some((position) => position > 0);
  }

  /** It is another stream: nothing of it is known. */
  #forget(): void {
    this.#ahead = 0;
    this.#throwAway(); // some may be of the old one
    this.#epoch = undefined;
    this.#seen.clear();
    this.#after = 0;
    this.#left = new Map();
    this.#begin = 0;
    this.#deleted = 0;
    this.#newsFrom = 0;
    this.#do({ type: "truncated", firstSequence: 1, reason: "reset" });
  }

  /** Goes on from where each of them stands: what it has missed is asked for, of the others nothing comes twice. */
  #want(categories: readonly string[] | undefined): void {
    const wanted = categories ? new Set(categories) : null;
    const names = [...this.#seen.keys(), ...this.#left.keys(), ...(this.#wanted ?? []), ...(wanted ?? [])];
    const positions = new Map(names.map((name) => [name, this.#position(name)]));
    if (!this.#wanted) this.#begin = this.#after; // of those that have no name here
    this.#isMore ||= !covers(this.#wanted, wanted);
    const isWanted = ([name]: [string, number]): boolean => wanted?.has(name) !== false;
    const now = [...positions].filter(isWanted);
    this.#wanted = wanted;
    this.#left = new Map([...positions].filter((one) => !isWanted(one)));
    this.#after = Math.min(...(wanted ? [] : [this.#begin]), ...now.map(([, position]) => position));
    this.#seen.clear();
    this.#move(this.#after, Object.fromEntries(now));
    if (this.#isMore && (this.#phase === "live" || this.#phase === "paused")) this.#ask();
  }

  #takeDeletion(upTo = 0): void {
    if (upTo <= this.#deleted) return;
    this.#deleted = upTo;
    if (upTo < this.#newsFrom) return;
    this.#newsFrom = Infinity;
    this.#do({ type: "deleted", upTo });
  }

  #takeJoin(event: Extract<Event<T>, { type: "joined" }>): void {
    this.#attempt = 0;
    this.#placed = true;
    this.#take(event.epoch);
    this.#begin = event.upTo;
    this.#deleted = Math.max(this.#deleted, event.deleted ?? 0);
    if (this.#snapshot) {
      const others = event.statuses.filter((status) => !this.#wants(status));
      this.#left = new Map(others.map(({ category, sequence }) => [category, sequence - 1])); // it comes first when it is wanted
      if (event.truncated) this.#do({ type: "truncated", firstSequence: event.upTo + 1, reason: "snapshot" });
      for (const item of event.statuses.filter((status) => this.#wants(status) && status.sequence > this.#deleted)) {
        this.#move(item.sequence - 1, {}); // who goes on from here wants nothing that is older
        this.#deliver(item, "snapshot");
      }
    }
    this.#move(event.upTo, {});
    this.#begun();
    this.#settle();
  }

  #takePage(event: Extract<Event<T>, { type: "page" }>): void {
    this.#attempt = 0;
    this.#ahead = 0;
    if (event.epoch !== undefined && event.epoch !== this.#epoch) this.#throwAway(); // it may be of the stream before
    this.#take(event.epoch);
    this.#takeDeletion(event.deleted);
    this.#reportGap(event.truncated);
    // The first status after a gap is marked; it may be one that is left out here.
    for (const item of event.items) {
      this.#reportGap(item.truncated);
      if (this.#wants(item) && this.#isNew(item)) this.#deliver(item, "replay");
    }
    const isWhole = covers(this.#asked, this.#wanted);
    if (!isWhole) for (const name of this.#asked ?? []) if (this.#wanted?.has(name) !== false) this.#seen.set(name, Math.max(this.#position(name), event.nextAfter));
    this.#move(isWhole ? event.nextAfter : 0, {});
    this.#begun();
    if (event.rest && covers(this.#wanted, this.#asked)) return;
    // A slice that has skipped a category ends its page, as that category may be wanted again.
    if (event.more) this.#ask();
    else this.#settle();
  }

  #takeLive(live: Live<T>, origin: Origin = "live"): void {
    if (!this.#wants(live)) return;
    switch (this.#phase) {
      case "offline":
      case "paused":
        return; // it will be in the history
      case "live":
        this.#accept(live, origin);
        return;
      default:
        this.#hold(live);
    }
  }

  #hold(live: Live<T>): void {
    this.#held.push(live);
    if (this.#held.length > this.#holdLimit) this.#throwAway();
  }

  #throwAway(): void {
    for (const { sequence } of this.#held) this.#thrownAway = Math.max(this.#thrownAway, sequence);
    this.#held = [];
  }

  /** Not only when all pages are in: until it has begun nobody makes room for the next one. */
  #begun(): void {
    if (this.#started) return;
    this.#started = true;
    this.#do({ type: "started" });
  }

  /** A page or a join is in: what was held follows it, unless some had to be thrown away, or was not wanted yet. */
  #settle(origin?: Origin): void {
    const missed = this.#isMore || this.#thrownAway > this.#after;
    this.#thrownAway = 0;
    if (missed) {
      this.#held = [];
      this.#ask();
      return;
    }
    const held = this.#held;
    this.#held = [];
    this.#phase = "live";
    this.#canResume = true;
    for (const live of held) this.#takeLive(live, origin);
  }

  #accept(live: Live<T>, origin: Origin): void {
    if (!this.#isNew(live)) return;
    if (this.#room < 1) {
      this.#pause();
      return;
    }
    // Never "≠": the number goes back when what was before has expired.
    if (live.truncated === undefined && live.last > this.#position(live.category)) {
      this.#held = [live];
      if (this.#holes++ === 0) this.#ask();
      else this.#wait("ask", this.#holes - 2);
      return;
    }
    this.#holes = 0;
    this.#reportGap(live.truncated);
    this.#deliver(live, origin);
  }

  #reportGap(firstSequence: number | undefined): void {
    if (firstSequence !== undefined) this.#do({ type: "truncated", firstSequence, reason: "retention" });
  }

  #deliver(item: Item<T>, origin: Origin): void {
    this.#room--;
    this.#newsFrom = Math.min(this.#newsFrom, item.sequence);
    this.#seen.set(item.category, item.sequence);
    this.#do({ type: "deliver", item: { category: item.category, sequence: item.sequence, value: item.value }, origin });
  }

  /** What follows is of this stream. */
  #take(epoch: string | undefined): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#do({ type: "known", place: this.#place() });
  }

  #wants({ category }: Item<T>): boolean {
    return !this.#wanted || this.#wanted.has(category);
  }

  #isNew({ category, sequence }: Item<T>): boolean {
    return sequence > Math.max(this.#position(category), this.#deleted);
  }

  #position(category: string): number {
    const isWanted = this.#wanted?.has(category) !== false;
    return isWanted ? Math.max(this.#after, this.#seen.get(category) ?? 0) : (this.#left.get(category) ?? this.#begin);
  }

  #place(): Place {
    return { epoch: this.#epoch, after: this.#after, seen: Object.fromEntries(this.#seen) };
  }

  /** The server judges the highest sequence, and that may be of a category that was left. */
  #placeToJudge(): Place {
    const place = this.#place();
    return { ...place, seen: { ...place.seen, ...Object.fromEntries([...this.#left].filter(([, position]) => position > highestOf(place))) } };
  }

  #move(after: number, seen: Readonly<Record<string, number>>): void {
    this.#after = Math.max(this.#after, after);
    for (const [category, sequence] of Object.entries(seen)) this.#seen.set(category, sequence);
    for (const [category, sequence] of this.#seen) if (sequence <= this.#after) this.#seen.delete(category);
    this.#do({ type: "known", place: this.#place() });
  }
}

/** Whether what was asked for some categories, null for all, has all that is wanted. */
const covers = (asked: ReadonlySet<string> | null, wanted: ReadonlySet<string> | null): boolean =>
  !asked || (!!wanted && [...wanted].every((name) => asked.has(name)));
