// Keeps one run up to date: gets it, then applies the statuses after the place of that reply.
// After a gap or a restart it gets the run again, and holds what arrives meanwhile.

import { RequestError, type StatuswireError } from "../errors.ts";
import { callSafely } from "../events.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import type { Standing } from "../stores/following.ts";
import { lookoutOf } from "../stores/lookout.ts";
import { isLoss, watchLosses } from "../stores/loss.ts";
import { Coalescer } from "./coalescer.ts";
import { whenToCheck } from "./ended.ts";
import { checkId } from "./ids.ts";
import { isNotFound, RunRequests, type Snapshot } from "./requests.ts";
import {
  afterEvent,
  attemptOf,
  canRestart,
  entryOf,
  hasEnded,
  parentOf,
  revOf,
  type Run,
  withChildren,
  withText,
} from "./run.ts";
import { type Host, Tracker } from "./tracker.ts";

/** A run at one moment. `state` is that of the subscription; the run's own is `run.state`. */
export interface RunView extends Standing {
  /**
   * Undefined until it is loaded, after its deletion, and when access has ended; `reason` says which.
   * A run that has not started is waited for, with the code `run_not_found`.
   */
  readonly run: Run | undefined;
  /** Asks the worker to cancel the run. */
  cancel(): Promise<void>;
  /**
   * Answers a question of the attempt that this view shows.
   * Rejects with the code `question_closed` if another answer came first, or a later attempt has asked again.
   */
  answer(question: string | number, value: unknown): Promise<void>;
}

export interface RunCallbacks {
  /** Called with every piece of every part, once and in order: first the stored text, then what is appended. */
  readonly onText?: (part: string, text: string) => void;
  /**
   * Called when the text of a part is void: discard it, and `onText` gives any new text. The cause is a restart, a
   * replacement, a deletion or lost access. With `onText` but no `onReset`, following ends at that point.
   */
  readonly onReset?: (part: string) => void;
  /** Called with the run's statuses that arrive while it is followed. Those in a gap are not repeated. */
  readonly onStatus?: (status: Status) => void;
}

const textOf = (run: Run | undefined, part: string): string => (run && entryOf(run.parts, part)) ?? "";

/** The fields of a delta that have a meaning only if a start of the run had them too. */
type OptInField = "attempt" | "replace";

/**
 * Before an end, at most so many statuses of others are read, plus one for each `statusCharacters` of
 * text that a get would download.
 */
const otherStatuses = 50;
const statusCharacters = 200;

export class RunFollower extends Tracker {
  readonly #requests: RunRequests;
  readonly #id: string;
  readonly #callbacks: RunCallbacks;
  #run: Run | undefined;
  #lostRun: Run | undefined; // if the application still has its text, because it has no `onReset`
  #place: Place = { after: 0, seen: {} }; // of the last get
  readonly #applied = new Map<string, number>(); // the last sequence since then, by category
  readonly #appended = new Map<string, number>(); // the same for deltas
  #loading: AbortController | undefined;
  #held: Status[] = []; // while loading
  #seen: { attempt: number | undefined } = { attempt: undefined }; // of #answer
  readonly #ordinary = new Set<OptInField>(); // those that are known to be the worker's own data
  #unwatch: (() => void) | undefined; // while it is dormant
  #isFinal = false; // it is dormant, but expects no restart
  #hasSteps = false; // an event of one has arrived
  #hasDeletionNotice = false; // since the last get that found the run, which was there
  #awaitsSuccessor = false; // the run was deleted with its conversation, and its id may be used again
  readonly #refresh = new Coalescer(() => (this.isDormant ? this.#checkEnded() : this.#countSteps()));
  /** Whether it stays dormant after any end, to notice changes of the run's steps and its loss. */
  outlivesEnd = false;
  /** Whether its owner is sure to stop it. */
  isOwned = false;

  constructor(
    host: Host,
    conversation: string,
    id: string | number,
    changed: () => void,
    callbacks: RunCallbacks = {},
  ) {
    const requests = new RunRequests(host.client, conversation);
    super(host, requests.conversation, changed);
    this.#requests = requests;
    this.#id = checkId("run", id);
    this.#callbacks = callbacks;
  }

  get view(): RunView {
    return {
      run: this.#run,
      state: this.state,
      reason: this.reason,
      retry: this.retry,
      cancel: this.#cancel,
      answer: this.#answer,
    };
  }

  override get isOverdue(): boolean {
    return (this.#awaitsSuccessor && isNotFound(this.obstacle)) || super.isOverdue;
  }

  /** It is dormant, and only a loss or its steps can change the view. */
  get isFinal(): boolean {
    return this.isDormant && this.#isFinal;
  }

  readonly #cancel = (): Promise<void> => this.#requests.cancel(this.#id);
  #answer = this.#answerer();

  /** Each attempt has its own function, so a button that was drawn for one cannot answer the next. */
  #answerer(): RunView["answer"] {
    const seen = (this.#seen = { attempt: this.#run?.attempt });
    return (question, value) => this.#requests.answer(this.#id, question, value, seen.attempt);
  }

  /** Whether the application can be told that text is void. */
  get #canReset(): boolean {
    return !this.#callbacks.onText || Boolean(this.#callbacks.onReset);
  }

  start(): void {
    void this.#load();
  }

  override stop(): void {
    super.stop();
    this.#awaitsSuccessor = false;
    this.#unwatch?.();
    this.#refresh.cancel();
    this.#loading?.abort();
  }

  protected onGap(): void {
    void this.#load();
  }

  protected override onDeleted(): void {
    this.#hasDeletionNotice ||= this.#run !== undefined;
    super.onDeleted();
  }

  protected forget(): void {
    const run = this.#run;
    if (!run) return;
    this.#run = undefined;
    this.#lostRun = this.#canReset ? undefined : run;
    for (const [part, text] of Object.entries(run.parts)) this.#tellChange(part, text, "");
  }

  protected onStatus(status: Status): void {
    if (this.session.signal.aborted || this.isDormant) return;
    if (parentOf(status) === this.#id) {
      this.#hasSteps = true;
      this.#refresh.request();
    }
    if (status.run !== this.#id) return;
    if (this.#loading) this.#held.push(status);
    else if (this.#run) this.#take(this.#run, status);
    else if (revOf(status) !== undefined) void this.#load();
  }

  protected fetch(signal: AbortSignal, parts: true | "tail" = true): Promise<Snapshot> {
    return this.#requests.get(this.#id, parts, signal);
  }

  /** Replaces the run with one that is at the same place in the stream. */
  protected amend(run: Run): void {
    this.#run = run;
    this.valueChanged();
  }

  /** Replaces a load that is under way. */
  async #load(): Promise<void> {
    const { signal } = this.#beginLoading();
    try {
      this.#replace(await this.persist(() => this.fetch(signal), signal));
    } catch (error) {
      if (signal.aborted) return;
      if (!isNotFound(error)) this.#fail(error);
      else if (this.#run || this.#hasDeletionNotice) await this.#lose(error, signal);
      else this.#awaitStart(error as StatuswireError);
    }
  }

  /** A run that can no longer change is reported again only if it is lost. */
  #fail(error: unknown): void {
    const isHarmless = this.isFinal && !isLoss(this.host.client, error);
    this.end(isHarmless ? undefined : error);
  }

  /** A run that was there is missing. It stays in the view if the history shows no deletion and no gap. */
  async #lose(error: unknown, signal: AbortSignal): Promise<void> {
    const deleted = this.#hasDeletionNotice
      ? "conversation"
      : await this.#requests.findDeletion(this.#id, this.#place, signal);
    if (signal.aborted) return;
    this.#hasDeletionNotice = false;
    if (deleted) this.forget();
    // Applications need not stop a follower after the run's end, so that one must not subscribe again.
    const mayGoOn = this.#canReset && (this.isOwned || !this.isDormant) && !signal.aborted;
    if (deleted === "conversation" && mayGoOn) return this.#awaitSuccessor(error as StatuswireError);
    if (deleted) return this.end(error);
    // The event of a deletion follows the deletion itself, so it may still come.
    if (!this.isDormant) return this.#endUntilDeleted(error);
    this.#loading = undefined;
    this.isLoading = false;
    this.#isFinal = true;
  }

  #endUntilDeleted(error: unknown): void {
    const forget = (): void => {
      this.#unwatch?.();
      this.forget();
      this.valueChanged();
    };
    this.end(error);
    if (!this.outlivesEnd || this.reason !== error) return;
    this.#unwatch = watchLosses(this.host.client, this.conversation, this.#place.after, {
      onLost: forget,
      onDeleted: forget,
      onRunDeleted: ({ run }) => run === this.#id && forget(),
    });
  }

  /** Gets the counts of the steps, which change without an event of the run. Statuses are not held meanwhile. */
  async #countSteps(): Promise<void> {
    if (this.#loading) return this.#refresh.request(); // its reply may be older than the step's event
    if (!this.#run) return;
    const place = this.#place;
    const stored = await this.#getWithoutText(this.session.signal); // an error that lasts ends the subscription too
    // If the counts are not taken here, a later reply has them.
    if (stored && place === this.#place && this.#run && !hasEnded(this.#run.state)) this.#takeCounts(stored);
  }

  #getWithoutText(signal: AbortSignal): Promise<Run | undefined> {
    return this.persist(() => this.#requests.get(this.#id, false, signal), signal).then(
      ({ run }) => run,
      (error: unknown) => {
        // Another request would count toward the user's limit, which could then hide the loss.
        if (!signal.aborted && isLoss(this.host.client, error)) this.end(error);
        return undefined;
      },
    );
  }

  #takeCounts(stored: Run): void {
    if (
      !this.#run ||
      this.session.signal.aborted ||
      JSON.stringify(stored.children) === JSON.stringify(this.#run.children)
    ) {
      return;
    }
    this.amend(withChildren(this.#run, stored));
  }

  /** Gets the run without its text, while statuses are held. Loads it if it differs, and calls `proceed` otherwise. */
  async #verify(differs: (stored: Run) => boolean, proceed: (stored: Run) => void): Promise<void> {
    this.#loading?.abort();
    const { signal } = (this.#loading = new AbortController());
    const stored = await this.#getWithoutText(signal); // the load reports an error that lasts
    if (signal.aborted) return;
    if (!stored || differs(stored)) return this.#load();
    this.#loading = undefined;
    proceed(stored);
  }

  #beginLoading(): AbortController {
    this.#loading?.abort();
    this.#held = []; // the reply will include them
    this.isLoading = true;
    return (this.#loading = new AbortController());
  }

  #awaitStart(error: StatuswireError): void {
    this.#loading = undefined;
    this.obstacle = error;
    if (!this.isSubscribed) this.subscribe(undefined);
    this.changed();
    if (this.#held.splice(0).some((status) => revOf(status) !== undefined)) void this.#load();
  }

  #awaitSuccessor(error: StatuswireError): void {
    this.#unwatch?.();
    this.#refresh.cancel();
    this.isDormant = false;
    this.#awaitsSuccessor = true;
    this.#answer = this.#answerer();
    this.#awaitStart(error);
  }

  #replace({ run, place }: Snapshot): void {
    this.#hasDeletionNotice = false;
    this.#awaitsSuccessor = false;
    const before = this.#run ?? this.#lostRun;
    const changes = Object.keys({ ...before?.parts, ...run.parts }).map(
      (part) => [part, textOf(before, part), textOf(run, part)] as const,
    );
    // After a restore or a power cut the run fails, and may have lost its last text. That mixes nothing.
    const hasLostText = run.state === "failed" && run.attempt === before?.attempt && !run.replace;
    if (
      this.#endIfMixed(changes.some(([, old, text]) => !text.startsWith(old) && !(hasLostText && old.startsWith(text))))
    ) {
      return;
    }
    this.#run = run;
    this.#lostRun = undefined;
    this.#seen.attempt ??= run.attempt;
    if (this.#seen.attempt !== run.attempt) this.#answer = this.#answerer();
    if (run.attempt !== before?.attempt) this.#ordinary.clear();
    this.#place = place;
    this.#applied.clear();
    this.#appended.clear();
    this.isDormant &&=
      run.rev === before?.rev &&
      !before.omitted &&
      run.state === before.state &&
      run.startedAt.getTime() === before.startedAt.getTime();
    for (const change of changes) this.#tellChange(...change);
    this.#settle();
  }

  /** Continues after a load or an end. */
  #settle(): void {
    const run = this.#run as Run;
    this.#loading = undefined;
    this.isLoading = false;
    if (this.session.signal.aborted) return;
    this.#unwatch?.();
    if (hasEnded(run.state)) return this.#rest(run);
    if (!this.isSubscribed) this.subscribe(undefined, this.#place);
    this.changed();
    for (const status of this.#held.splice(0)) this.onStatus(status);
  }

  /** Continues after the end of the run. */
  #rest(run: Run): void {
    this.#isFinal = !(canRestart(run) && this.#canReset);
    if (this.#isFinal && !this.outlivesEnd) return this.end();
    const hasChanged = this.#held.splice(0).some((status) => (revOf(status) ?? 0) > run.rev);
    this.becomeDormant();
    if (!this.isDormant) return; // the application has stopped it
    const check = (): void => void this.#checkEnded();
    const upTo = this.#applied.get("workflow") ?? this.#place.after;
    this.#unwatch = lookoutOf(this.host.client).add({
      conversation: this.conversation,
      isChecking: () => this.#loading !== undefined,
      check,
      compare: (before, now) => {
        const when = whenToCheck({ run, upTo, isFinal: this.#isFinal }, before, now);
        if (when === "now") check();
        if (when === "soon") this.#refresh.request();
      },
    });
    if (hasChanged) check();
  }

  #checkEnded(): Promise<void> {
    const run = this.#run as Run;
    return this.#verify(
      ({ rev, state, startedAt }) =>
        rev !== run.rev || state !== run.state || startedAt.getTime() !== run.startedAt.getTime(),
      (stored) => this.#takeCounts(stored),
    );
  }

  #take(run: Run, status: Status): void {
    if (!this.#isNew(status)) return;
    const rev = revOf(status);
    const unexpected = this.#unexpectedFields(run, status);
    if (rev !== undefined && rev > run.rev + 1) void this.#load();
    else if (unexpected.length > 0) this.#classify(run, status, unexpected);
    else if (status.append !== undefined && attemptOf(status.attempt) < run.attempt) return;
    else if (rev === run.rev + 1 && status.metadata.run_event === "ended") void this.#finish(status);
    else {
      this.#apply(status);
      if (!this.session.signal.aborted) this.changed();
    }
  }

  #unexpectedFields(run: Run, { append, attempt, replace }: Status): OptInField[] {
    const fields: OptInField[] = [];
    if (attemptOf(attempt) > run.attempt) fields.push("attempt");
    if (replace && !run.replace) fields.push("replace");
    return fields.filter((field) => append !== undefined && !this.#ordinary.has(field));
  }

  /**
   * Categories are not ordered among each other, so a delta can overtake the news of the start that
   * gave these fields a meaning. If the stored run has no such start, they are the worker's own.
   */
  #classify(run: Run, delta: Status, fields: readonly OptInField[]): void {
    this.#held.push(delta);
    void this.#verify(
      ({ attempt, replace }) => attempt !== run.attempt || replace !== run.replace,
      () => {
        for (const field of fields) this.#ordinary.add(field);
        this.#settle();
      },
    );
  }

  #isNew({ category, sequence }: Status): boolean {
    return sequence > (this.#applied.get(category) ?? this.#place.after);
  }

  #apply(status: Status): void {
    const run = this.#run as Run;
    const { category, sequence, append, text } = status;
    this.#applied.set(category, sequence);
    if (append !== undefined) this.#appended.set(category, sequence);
    if (append !== undefined && status.replace && run.replace) {
      if (this.#endIfMixed(!text.startsWith(textOf(run, append)))) return;
      this.#run = {
        ...run,
        parts: { ...run.parts, [append]: text },
        ...(run.omitted && { omitted: { ...run.omitted, [append]: 0 } }),
      };
      this.#tellChange(append, textOf(run, append), text);
    } else if (append !== undefined) {
      this.#run = { ...run, parts: withText(run.parts, append, text) };
      this.#tellText(append, text);
    } else if (revOf(status) === run.rev + 1) this.#run = afterEvent(run, status.metadata);
    else if (category === "progress") this.#run = { ...run, progress: status };
    if (!this.session.signal.aborted) callSafely(() => this.#callbacks.onStatus?.(status));
  }

  /**
   * A subscription notices a lost status only at the next one of its category, and after the
   * end none comes. So the history between the last delta and the end is read first. If that is
   * long, as for a parent of many steps, a get is faster, but would skip calls of `onStatus`.
   */
  async #finish(ended: Status): Promise<void> {
    const { signal } = this.#beginLoading();
    let isComplete = true;
    const after = {
      epoch: this.epoch ?? this.#place.epoch,
      after: this.#appended.size > 0 ? Math.min(...this.#appended.values()) : this.#place.after,
      seen: Object.fromEntries(this.#appended),
    };
    let othersLeft = this.#callbacks.onStatus
      ? Infinity
      : Object.values((this.#run as Run).parts).reduce(
          (sum, text) => sum + text.length / statusCharacters,
          otherStatuses,
        );
    try {
      const tail = this.host.client
        .conversation(this.conversation)
        .history({ after, signal, onTruncated: () => (isComplete = false) });
      for await (const status of tail) {
        if (status.run !== this.#id && --othersLeft < 0) isComplete = false;
        if (!isComplete || status.sequence >= ended.sequence) break;
        if (signal.aborted) return;
        if (status.run !== this.#id || !this.#isNew(status)) continue;
        if (this.#unexpectedFields(this.#run as Run, status).includes("replace")) isComplete = false;
        else this.#apply(status);
      }
    } catch {
      isComplete = false; // the get reports an error that lasts
    }
    const counted = isComplete && this.#hasSteps ? await this.#getWithoutText(signal) : undefined;
    if (signal.aborted) return;
    if (!isComplete) return this.#load();
    if (counted) this.#run = withChildren(this.#run as Run, counted);
    this.#apply(ended);
    this.#settle();
  }

  /** Ends with an error if the application would be left with a mix of old and new text. */
  #endIfMixed(isVoid: boolean): boolean {
    if (!isVoid || this.#canReset) return false;
    this.end(
      new RequestError(
        "refused",
        `the text of run ${JSON.stringify(this.#id)} was replaced: pass onReset with onText to follow it further`,
        { code: "text_replaced" },
      ),
    );
    return true;
  }

  #tellChange(part: string, before: string, after: string): void {
    if (after.startsWith(before)) return this.#tellText(part, after.slice(before.length));
    if (!this.#canReset) return;
    if (!this.session.signal.aborted) callSafely(() => this.#callbacks.onReset?.(part));
    this.#tellText(part, after);
  }

  #tellText(part: string, text: string): void {
    if (text !== "" && !this.session.signal.aborted) callSafely(() => this.#callbacks.onText?.(part, text));
  }
}
