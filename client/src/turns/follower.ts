// Keeps the turns of a conversation up to date, in order and with their text. Every page that
// follows a conversation arrives at the same view, whatever it missed on the way.

import type { Client } from "../client.ts";
import { deferred, pause, throwIfAborted, unlessAborted } from "../deferred.ts";
import { ClosedError, UnavailableError } from "../errors.ts";
import { RunFollower } from "../runs/follower.ts";
import { isRunId } from "../runs/ids.ts";
import { isNotFound, type ListOptions, maxPageSize, type RunPage, RunRequests } from "../runs/requests.ts";
import { hasEnded, isDeletion, revOf, type Run, type RunSummary } from "../runs/run.ts";
import { type Host, Tracker } from "../runs/tracker.ts";
import type { Status } from "../status.ts";
import type { Standing } from "../stores/following.ts";
import { approvalLabel, approvalRunOf, isCurrent, isRequested, neverBegan, turnLabel } from "./turn.ts";

export interface TurnsOptions {
  /** `metadata.format` of the turns to show. */
  readonly format: string;
  /** How many turns to load, 1 to 100. Later ones are added. */
  readonly limit: number;
  /** For turns that each hold the whole thread: fewer are loaded if their text would be longer than this. */
  readonly maxLength?: number | undefined;
  /** A turn that the page had when it last followed the conversation. If it has expired, later ones may have too. */
  readonly seen?: string | undefined;
}

export interface TurnsView extends Standing {
  /** The turns in the wanted format, oldest first. */
  readonly turns: readonly Run[];
  /** The newest turn of any format. Its id is the `after` of the next one. */
  readonly newest: Run | undefined;
  /** The run with the questions that the newest turn has left. It may have ended. */
  readonly approvals: Run | undefined;
  /** False once the stored turns are there, and for a conversation that does not exist yet. */
  readonly isLoading: boolean;
}

const concurrentGets = 8;
/** How many turns `loadEarlier` goes back. */
const maxTurns = 1_000;
/** How long a request waits for a connection that is being restored. */
const confirmMillis = 15_000;
/** The hint of a deletion, in place of a rev. */
const deleted = Infinity;
const cachedConversations = 20;
/** The runs of the conversations that a client followed last, so that going back costs one list. */
const caches = new WeakMap<Client, Map<string, Map<string, Run>>>();

const withoutText = (summary: RunSummary): Run => ({
  parts: {},
  questions: {},
  progress: undefined,
  error: undefined,
  result: undefined,
  ...summary,
});
const oldestFirst = (a: RunSummary, b: RunSummary): number => a.startedAt.getTime() - b.startedAt.getTime();
// oxlint-disable-next-line unicorn/no-array-sort -- the array is new, and React Native lacks toSorted
const inOrder = <T extends RunSummary>(runs: Iterable<T>): T[] => [...runs].sort(oldestFirst);

export class TurnFollower extends Tracker {
  readonly requests: RunRequests;
  readonly #options: TurnsOptions;
  readonly #listeners: Set<() => void>;
  readonly #runs = new Map<string, Run>();
  readonly #followers = new Map<string, RunFollower>(); // of the open runs
  readonly #hints = new Map<string, number>(); // the rev of the last event, by run
  readonly #announced = new Set<string>(); // turns whose start was reported, until they are loaded
  readonly #others = new Set<string>(); // runs that are no part of the chat
  #limit: number;
  #hasEarlier = false; // more turns are stored than were loaded
  #gap: { readonly after: string | undefined } | undefined; // events are missing since this turn was the newest
  #unwatched: Promise<void> | undefined; // the connection that listed the turns, until the subscription has begun
  #needsList = false;
  #working: AbortSignal | undefined; // of the session that has a loop running
  #hasLoaded = false;
  #needsClearing = false;
  /** How often all turns were dropped, because the conversation was deleted or access had ended. */
  losses = 0;
  /** How many single turns were dropped because they were deleted. */
  deletedTurns = 0;
  /** A turn may have expired before this page got it. The page's messages are then no basis for a request. */
  mayHaveMissed = false;

  constructor(host: Host, conversation: string, options: TurnsOptions) {
    const requests = new RunRequests(host.client, conversation);
    const listeners = new Set<() => void>();
    super(host, requests.conversation, () => listeners.forEach((listener) => listener()));
    this.requests = requests;
    this.#options = options;
    this.#listeners = listeners;
    this.#limit = options.limit;
    if (options.seen !== undefined) this.#gap = { after: options.seen };
  }

  get view(): TurnsView {
    const { state, reason, retry } = this;
    const runs = inOrder(this.#runs.values());
    const turns = runs.filter((run) => this.#isShown(run));
    const newest = runs.findLast(({ exclusive }) => exclusive === turnLabel);
    const asked = runs.findLast(({ exclusive }) => exclusive === approvalLabel);
    const begun = runs.filter((run) => !neverBegan(run));
    const latest = [
      begun.findLast(({ exclusive }) => exclusive === turnLabel),
      begun.findLast((run) => this.#isShown(run)),
    ];
    const approvals = asked && latest.every((turn) => isCurrent(asked, turn)) ? asked : undefined;
    this.#hasLoaded ||= !this.isLoading && [...this.#followers.values()].every(({ view }) => view.run !== undefined);
    return {
      turns,
      newest,
      approvals,
      isLoading: !this.#hasLoaded && state !== "ended" && reason?.kind !== "not_theirs",
      state,
      reason,
      retry,
    };
  }

  /** Any run of the chat that is known, by its id. */
  get(id: string): Run | undefined {
    return this.#runs.get(id);
  }

  /** Calls the listener after each change, until the result is called. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Resolves with the first view for which the condition holds. Rejects with the signal's reason. */
  async until(holds: (view: TurnsView) => unknown, signal?: AbortSignal): Promise<TurnsView> {
    const { promise, resolve } = deferred<TurnsView>();
    const test = (): void => {
      const { view } = this;
      if (holds(view)) resolve(view);
    };
    const leave = this.listen(test);
    test();
    return unlessAborted(promise, signal).finally(leave);
  }

  /**
   * All categories, so that following a turn is no further change of subscriptions. Stored text does not wait for it.
   */
  start(): void {
    this.subscribe(undefined);
    this.onGap();
  }

  /** Lists the runs again now, also if access was refused before. Resolves when that is done or has failed. */
  async refresh(signal?: AbortSignal): Promise<void> {
    if (this.state === "ended" || this.reason?.kind === "not_theirs") {
      if (this.view.newest !== undefined) this.#noteGap();
      this.stop();
      this.session = new AbortController();
      this.obstacle = undefined;
      this.start();
    } else this.onGap();
    await this.until(
      ({ state }) =>
        this.#working === undefined || this.obstacle !== undefined || state === "ended" || state === "offline",
      signal,
    );
  }

  /**
   * Resolves when the view has everything that happened before the call. A page that has just woken cannot know
   * otherwise, and a back end cannot tell that it has missed turns which have expired since.
   */
  async confirm(signal: AbortSignal): Promise<void> {
    const done = new AbortController();
    const hasCaughtUp = ({ state, reason }: TurnsView): boolean =>
      state === "ended" ||
      reason?.kind === "not_theirs" ||
      (this.#working === undefined && (state === "live" || state === "waiting"));
    const current = this.refresh(done.signal).then(() => this.until(hasCaughtUp, done.signal));
    const overdue = pause(confirmMillis, done.signal).then(() => {
      throw new UnavailableError("timeout", "The chat cannot be reached. Check your connection, then send again.");
    });
    await unlessAborted(Promise.race([current, overdue]), signal).finally(() => done.abort());
  }

  /** Forgets the turns and loads those that are stored, as a new page would. */
  async reload(signal: AbortSignal): Promise<void> {
    this.#needsClearing = true;
    await this.refresh(signal);
    await this.until(({ state }) => this.#working === undefined || state === "ended", signal);
  }

  /** Begins to load twice as many turns. False if there are no more. */
  loadEarlier(): boolean {
    if (this.#working !== undefined) return this.#hasEarlier;
    if (!this.#hasEarlier || this.#limit >= maxTurns || this.state === "ended") return false;
    this.#limit = Math.min(2 * Math.max(this.#limit, this.view.turns.length), maxTurns);
    this.onGap();
    return true;
  }

  override stop(): void {
    super.stop();
    this.#stopFollowers();
  }

  #stopFollowers(): void {
    for (const follower of this.#followers.values()) follower.stop();
    this.#followers.clear();
  }

  protected onGap(): void {
    this.#needsList = true;
    void this.#work();
  }

  protected override onTruncated(): void {
    this.#noteGap();
    this.onGap();
  }

  #noteGap(): void {
    this.#gap ??= { after: this.view.newest?.id };
  }

  protected forget(): void {
    this.#clear();
    this.#needsClearing = true; // a request that is under way could bring the turns back
    this.losses++;
  }

  #clear(): void {
    this.#needsClearing = false;
    this.#gap = undefined;
    this.mayHaveMissed = false;
    this.#stopFollowers();
    for (const runs of [this.#runs, this.#cache, this.#hints, this.#announced, this.#others]) runs.clear();
  }

  protected onStatus(status: Status): void {
    const rev = revOf(status);
    if (isDeletion(status)) this.#others.delete(status.run as string);
    if (status.snapshot || rev === undefined || !isRunId(status.run) || this.#others.has(status.run)) return;
    const { run_event: event, exclusive } = status.metadata;
    if (event === "started" && exclusive === turnLabel) this.#announced.add(status.run);
    // After a deletion, a new run with the same id counts its rev from 1.
    const isDeleted = isDeletion(status) || this.#hints.get(status.run) === deleted;
    this.#hints.set(status.run, isDeleted ? deleted : rev);
    void this.#work();
  }

  /** A chat run without the label counts too: a parallel answer, or one that release 0.3 has stored. */
  #isShown({ id, exclusive, metadata }: RunSummary): boolean {
    const { format = isRequested(id) ? "ai-sdk" : undefined, refused } = metadata;
    return format === this.#options.format && refused === undefined && exclusive !== approvalLabel;
  }

  #isWanted(run: RunSummary): boolean {
    return run.exclusive === turnLabel || run.exclusive === approvalLabel || this.#isShown(run);
  }

  /** The hint of a run that is being followed waits: the run may end and restart before its follower notices. */
  get #nextHint(): [string, number] | undefined {
    return [...this.#hints].find(([id]) => !this.#followers.has(id));
  }

  /** Does one thing at a time, so that a later reply is never the older one. */
  async #work(): Promise<void> {
    const { signal } = this.session;
    if (this.#working === signal || signal.aborted) return;
    this.#working = signal;
    try {
      for (let hint = this.#nextHint; this.#needsList || hint; hint = this.#nextHint) {
        await (this.#needsList || !hint ? this.#list(signal) : this.#check(...hint, signal));
      }
    } catch (error) {
      if (!signal.aborted) this.end(error);
    }
    if (this.#working !== signal) return;
    this.#working = undefined;
    this.changed();
  }

  async #list(signal: AbortSignal): Promise<void> {
    this.#needsList = false;
    if (this.#needsClearing) this.#clear();
    // A subscription that begins on a later connection does not report what happened in between.
    const isUnwatched = this.epoch === undefined;
    if (this.#unwatched !== undefined && this.#unwatched !== this.host.client.connected) this.#noteGap();
    this.#unwatched = undefined;
    const gap = this.#gap;
    const limit = this.#limit;
    const page = await this.#page({}, signal);
    if (isUnwatched) this.#unwatched = this.host.client.connected;
    // Other runs, such as background jobs, may have pushed the chat off that page.
    const further = page.next === undefined ? [] : await this.#listChat(limit + 1, signal);
    const listed = new Map([...page.runs, ...further].map((run) => [run.id, run]));
    const all = inOrder(listed.values());
    const shown = all.filter((run) => this.#isShown(run));
    // Turns expire in order, so none is missing after one that is still stored.
    const seen = shown.findIndex(({ id }) => id === gap?.after);
    const fillsGap = seen >= 0 && this.#options.maxLength === undefined;
    const wanted = new Set([
      ...(await this.#affordable(shown.slice(-limit), signal)),
      ...(fillsGap ? shown.slice(seen) : []),
      ...[turnLabel, approvalLabel].flatMap((label) => all.filter(({ exclusive }) => exclusive === label).slice(-1)),
      ...all.filter(({ id }) => this.#runs.has(id)),
    ]);
    const loaded: Run[] = [];
    for (const queue = [...wanted]; queue.length > 0;) {
      loaded.push(...(await Promise.all(queue.splice(0, concurrentGets).map((run) => this.#load(run, signal)))));
    }
    throwIfAborted(signal);
    // An old run that is missing has expired, and stays on the page. A newer one was lost in a restore.
    const held = all.findLastIndex((run) => this.#mayOutlast(run, listed));
    const expiringInOrder = all.slice(held + 1);
    const oldest = expiringInOrder.find(({ id }) => page.runs.some((run) => run.id === id));
    for (const run of this.#runs.values()) {
      if (oldest && !listed.has(run.id) && run.startedAt > oldest.startedAt) this.#runs.delete(run.id);
    }
    for (const run of loaded) this.#put(run);
    if (gap !== undefined && gap === this.#gap) {
      this.#gap = undefined;
      this.mayHaveMissed ||= !expiringInOrder.some(({ id }) => id === gap.after);
    }
    this.#hasEarlier = shown.length > limit;
    this.isLoading = false;
    this.changed();
  }

  /** A finished approval run and the turns before it may still be stored when later turns have expired. */
  #mayOutlast({ id, exclusive }: RunSummary, listed: ReadonlyMap<string, RunSummary>): boolean {
    const known = this.#runs.get(id);
    const asked = exclusive === approvalLabel ? id : known && approvalRunOf(known);
    return asked !== undefined && (listed.get(asked)?.state ?? "completed") === "completed";
  }

  #page(options: ListOptions, signal: AbortSignal): Promise<RunPage> {
    return this.persist(() => this.requests.list({ limit: maxPageSize, ...options }, signal), signal);
  }

  /** The newest approval run, and so many of the newest turns. */
  async #listChat(count: number, signal: AbortSignal): Promise<RunSummary[]> {
    const { runs: approvals } = await this.#page({ exclusive: approvalLabel, limit: 1 }, signal);
    const turns: RunSummary[] = [];
    let cursor: string | undefined;
    do {
      const page = await this.#page({ exclusive: turnLabel, cursor }, signal);
      turns.push(...page.runs);
      cursor = page.next;
    } while (cursor !== undefined && turns.length < count);
    return [...approvals, ...turns];
  }

  /**
   * The newest completed turn shows how long the earlier ones are.
   * The server limits the bytes that a user reads in a second.
   */
  async #affordable(turns: readonly RunSummary[], signal: AbortSignal): Promise<readonly RunSummary[]> {
    const { maxLength } = this.#options;
    const index = turns.findLastIndex(({ state }) => state === "completed");
    if (maxLength === undefined || index < 1) return turns;
    const run = await this.#load(turns[index] as RunSummary, signal);
    this.#cache.set(run.id, run);
    const length = Object.values(run.parts).reduce((sum, text) => sum + text.length, 1);
    return turns.slice(Math.max(index + 1 - Math.max(Math.floor(maxLength / length), 1), 0));
  }

  /** An event is only a hint: anybody's status may look like one. */
  async #check(id: string, rev: number, signal: AbortSignal): Promise<void> {
    this.#hints.delete(id);
    const isTurn = this.#announced.delete(id);
    if ((this.#runs.get(id)?.rev ?? 0) >= rev) return;
    const summary = await this.#get(id, false, signal);
    const known = this.#runs.get(id);
    if (rev === deleted && known && (!summary || oldestFirst(known, summary) !== 0)) this.#drop(id);
    if (summary === undefined) {
      this.mayHaveMissed ||= isTurn && rev !== deleted && this.#hints.get(id) !== deleted;
      return;
    }
    if (this.#isWanted(summary)) this.#put(await this.#load(summary, signal));
    else this.#others.add(id);
    this.changed();
  }

  /** An ended run with its text. An open one gets it from its follower. */
  async #load(summary: RunSummary, signal: AbortSignal): Promise<Run> {
    const known = this.#runs.get(summary.id);
    if (!hasEnded(summary.state)) return known && !hasEnded(known.state) ? known : withoutText(summary);
    const kept = [known, this.#cache.get(summary.id)].find(
      (run) => run?.rev === summary.rev && oldestFirst(run, summary) === 0,
    );
    // When storage is short, an ended run loses its text first.
    const run = kept ?? (await this.#get(summary.id, true, signal));
    const isNews = known === undefined && summary.exclusive === turnLabel && this.#isAfterKnown(summary);
    this.mayHaveMissed ||= run === undefined && isNews;
    return run ?? withoutText(summary);
  }

  #isAfterKnown(summary: RunSummary): boolean {
    const { newest } = this.view;
    return newest !== undefined && oldestFirst(newest, summary) < 0;
  }

  async #get(id: string, withParts: boolean, signal: AbortSignal): Promise<Run | undefined> {
    try {
      return (await this.persist(() => this.requests.get(id, withParts, signal), signal)).run;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  #put(run: Run): void {
    const { id } = run;
    if (this.#followers.has(id)) {
      this.#hints.set(id, Math.max(run.rev, this.#hints.get(id) ?? 0));
      return;
    }
    const known = this.#runs.get(id);
    // A follower may have got further since this was loaded.
    // After a restart, the old text stays until the new one is there.
    const replacesKnown =
      known === undefined || oldestFirst(known, run) !== 0 || (hasEnded(run.state) && run.rev >= known.rev);
    if (replacesKnown) this.#set(run);
    const hasEndedSince = known && hasEnded(known.state) && known.rev > run.rev;
    if (hasEnded(run.state) || this.session.signal.aborted || hasEndedSince) return;
    const follower = new RunFollower(this.host, this.conversation, id, () => this.#onChange(id, follower));
    this.#followers.set(id, follower);
    follower.start();
  }

  #onChange(id: string, follower: RunFollower): void {
    const { run, state, reason } = follower.view;
    if (this.#followers.get(id) !== follower) return;
    if (run !== undefined) this.#set(run);
    if (state === "ended" || isNotFound(reason)) {
      follower.stop();
      this.#followers.delete(id);
      if (isNotFound(reason)) {
        // It was deleted, or it has ended and expired while the page slept.
        this.mayHaveMissed ||= this.#runs.get(id)?.exclusive === turnLabel && this.#hints.get(id) !== deleted;
        this.#drop(id);
      } else if (reason !== undefined || run === undefined || !hasEnded(run.state)) {
        return this.end(reason ?? new ClosedError("the client was closed"));
      }
      void this.#work();
    }
    this.changed();
  }

  #drop(id: string): void {
    this.#runs.delete(id);
    this.#cache.delete(id);
    this.deletedTurns++;
  }

  #set(run: Run): void {
    this.#runs.set(run.id, run);
    if (hasEnded(run.state)) this.#cache.set(run.id, run);
  }

  get #cache(): Map<string, Run> {
    const all = caches.get(this.host.client) ?? new Map<string, Map<string, Run>>();
    const own = all.get(this.conversation) ?? new Map<string, Run>();
    all.delete(this.conversation);
    caches.set(this.host.client, all.set(this.conversation, own));
    for (const oldest of [...all.keys()].slice(0, -cachedConversations)) all.delete(oldest);
    for (const oldest of own.size > 2 * maxPageSize ? [...own.keys()].slice(0, -maxPageSize) : []) own.delete(oldest);
    return own;
  }
}
