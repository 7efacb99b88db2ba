// Keeps the list of a conversation's runs up to date. It subscribes to `workflow` alone, so it
// downloads no text. An event is only a hint to get that run: anybody's status may look like one.

import type { Status } from "../status.ts";
import type { Standing } from "../stores/following.ts";
import { Coalescer } from "./coalescer.ts";
import { isRunId } from "./ids.ts";
import { checkList, hasParent, isNotFound, isSelected, maxPageSize, type RunFilter, RunRequests } from "./requests.ts";
import { isDeletion, parentOf, revOf, type RunSummary } from "./run.ts";
import { type Host, Tracker } from "./tracker.ts";

export interface RunsOptions extends RunFilter {
  /** The newest so many, 1 to 1000. Default 50. */
  readonly limit?: number | undefined;
}

/** The runs of a conversation at one moment. */
export interface RunsView extends Standing {
  /** Newest first. */
  readonly runs: readonly RunSummary[];
  /** There are older runs beyond `limit`. */
  readonly hasMore: boolean;
  /** The first list has not arrived yet. */
  readonly isLoading: boolean;
}

/** With more changed runs than this, one list is cheaper than a get for each. */
const maxGets = 10;

const addHint = (hints: Map<string, number>, id: string, rev: number): void =>
  void hints.set(id, Math.max(rev, hints.get(id) ?? 0));

export class RunList extends Tracker {
  readonly #requests: RunRequests;
  readonly #filter: RunFilter;
  readonly #limit: number;
  #runs: readonly RunSummary[] = [];
  #hasMore = false;
  #needsList = false;
  readonly #hints = new Map<string, number>(); // the rev of the last event, by run
  /** Steps can change by the hundred, so their events wait here for `#stepChanges`. */
  readonly #stepHints = new Map<string, number>();
  readonly #parentHints = new Set<string>();
  readonly #stepChanges = new Coalescer(() => this.#takeStepHints());
  #working: AbortSignal | undefined; // of the session that has a loop running

  constructor(host: Host, conversation: string, options: RunsOptions, changed: () => void) {
    const requests = new RunRequests(host.client, conversation);
    super(host, requests.conversation, changed);
    checkList(options, 1_000);
    this.#requests = requests;
    const { states = [], queued, exclusive, parent, steps } = options;
    this.#filter = { states: [...states], queued, exclusive, parent, steps };
    this.#limit = options.limit ?? 50;
  }

  get view(): RunsView {
    const { state, reason, retry } = this;
    return {
      runs: this.#runs,
      hasMore: this.#hasMore,
      isLoading: this.isLoading && state !== "ended",
      state,
      reason,
      retry,
    };
  }

  start(): void {
    this.subscribe(["workflow"]);
  }

  override stop(): void {
    super.stop();
    this.#stepChanges.cancel();
  }

  protected forget(): void {
    this.#runs = [];
    this.#hasMore = false;
    for (const hints of [this.#hints, this.#stepHints, this.#parentHints]) hints.clear();
  }

  protected onGap(): void {
    this.#needsList = true;
    void this.#work();
  }

  protected onStatus(status: Status): void {
    const rev = revOf(status);
    if (status.snapshot || rev === undefined || !isRunId(status.run)) return;
    const parent = parentOf(status);
    // After a deletion, a new run with the same id counts its rev from 1.
    if (hasParent(parent, this.#filterFor(status.run))) {
      addHint(parent === undefined ? this.#hints : this.#stepHints, status.run, isDeletion(status) ? Infinity : rev);
    }
    if (parent === undefined) return void this.#work();
    if (isRunId(parent) && this.#filter.parent === undefined) this.#parentHints.add(parent);
    this.#stepChanges.request();
  }

  /** A list without steps still has the step that a link names. */
  #filterFor(id: string): RunFilter {
    return this.#runs.some((run) => run.id === id) ? { ...this.#filter, steps: undefined } : this.#filter;
  }

  async #takeStepHints(): Promise<void> {
    for (const [id, rev] of this.#stepHints) addHint(this.#hints, id, rev);
    // `children` changes without the rev. A request that is under way may add a parent to the list.
    for (const id of this.#parentHints) {
      if (this.#working || this.#runs.some((run) => run.id === id)) addHint(this.#hints, id, Infinity);
    }
    this.#stepHints.clear();
    this.#parentHints.clear();
    await this.#work();
  }

  /** Makes one request at a time, so that a later reply is never the older one. */
  async #work(): Promise<void> {
    const { signal } = this.session;
    this.#needsList ||= this.#hints.size > maxGets;
    if (this.#working === signal) return;
    this.#working = signal;
    try {
      while (this.#needsList || this.#hints.size > 0) {
        await (this.#needsList ? this.#list(signal) : this.#getNext(signal));
      }
    } catch (error) {
      if (!signal.aborted) this.end(error);
    }
    if (this.#working === signal) this.#working = undefined;
  }

  async #list(signal: AbortSignal): Promise<void> {
    this.#needsList = false;
    this.#hints.clear(); // no reply is older than an event that has arrived
    const runs: RunSummary[] = [];
    let cursor: string | undefined;
    do {
      const query = { ...this.#filter, limit: Math.min(maxPageSize, this.#limit - runs.length), cursor };
      const page = await this.persist(() => this.#requests.list(query, signal), signal);
      runs.push(...page.runs);
      cursor = page.next;
    } while (cursor !== undefined && runs.length < this.#limit);
    this.#runs = runs;
    this.#hasMore = cursor !== undefined;
    this.isLoading = false;
    this.changed();
  }

  async #getNext(signal: AbortSignal): Promise<void> {
    const [[id, rev]] = [...this.#hints] as [[string, number]];
    this.#hints.delete(id);
    if (this.#runs.some((run) => run.id === id && run.rev >= rev)) return;
    try {
      const { run } = await this.persist(() => this.#requests.get(id, false, signal), signal);
      const {
        parts: _parts,
        questions: _questions,
        progress: _progress,
        error: _error,
        result: _result,
        ...summary
      } = run;
      this.#put(id, isSelected(summary, this.#filterFor(id)) ? summary : undefined);
    } catch (error) {
      if (!isNotFound(error)) throw error;
      if (this.#runs.some((run) => run.id === id)) this.#put(id, undefined);
    }
  }

  /** Adds or replaces a run, or removes it. */
  #put(id: string, run: RunSummary | undefined): void {
    const known = !run || this.#runs.some((other) => other.id === id) ? this.#runs : [run, ...this.#runs];
    const runs = known.flatMap((other) => (other.id === id ? (run ?? []) : other));
    runs.sort((a, b) => b.startedAt.getTime() - a.startedAt.getTime());
    this.#needsList ||= this.#hasMore && runs.length < this.#limit;
    this.#hasMore ||= runs.length > this.#limit;
    this.#runs = runs.slice(0, this.#limit);
    this.changed();
  }
}
