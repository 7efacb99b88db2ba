// Keeps one run up to date: gets it, then applies the statuses after the place of that reply.
// After a gap it gets the run again, and holds what arrives meanwhile.

import type { StatuswireError } from "../errors.ts";
import { callSafely } from "../events.ts";
import type { Place } from "../recovery.ts";
import type { Status } from "../status.ts";
import type { Standing } from "../stores/following.ts";
import { checkId, isNotFound, RunRequests, type Snapshot } from "./requests.ts";
import { afterEvent, entryOf, hasEnded, revOf, type Run, withText } from "./run.ts";
import { type Host, Tracker } from "./tracker.ts";

/** A run at one moment. `state` is that of the subscription; the run's own is `run.state`. */
export interface RunView extends Standing {
  /** Undefined until it is loaded. A run that has not started is waited for, with `reason.code` `run_not_found`. */
  readonly run: Run | undefined;
  /** Asks the worker to cancel the run. */
  cancel(): Promise<void>;
  /** Answers a question. Rejects with the code `question_closed` if another answer came first. */
  answer(question: string, value: unknown): Promise<void>;
}

export interface RunCallbacks {
  /** Called with every piece of every part, once and in order: first the stored text, then what is appended. */
  readonly onText?: (part: string, text: string) => void;
  /** Called with the run's statuses that arrive while it is followed. Those in a gap are not repeated. */
  readonly onStatus?: (status: Status) => void;
}

export class RunFollower extends Tracker {
  readonly #requests: RunRequests;
  readonly #id: string;
  readonly #callbacks: RunCallbacks;
  #run: Run | undefined;
  #place: Place = { after: 0, seen: {} }; // of the last get
  readonly #applied = new Map<string, number>(); // the last sequence since then, by category
  readonly #appended = new Map<string, number>(); // the same for deltas
  #loading: AbortController | undefined;
  #held: Status[] = []; // while loading

  constructor(host: Host, conversation: string, id: string, changed: () => void, callbacks: RunCallbacks = {}) {
    const requests = new RunRequests(host.client, conversation);
    super(host, requests.conversation, changed);
    this.#requests = requests;
    this.#id = checkId("run", id);
    this.#callbacks = callbacks;
  }

  get view(): RunView {
    return { run: this.#run, state: this.state, reason: this.reason, retry: this.retry, cancel: this.#cancel, answer: this.#answer };
  }

  readonly #cancel = (): Promise<void> => this.#requests.cancel(this.#id);
  readonly #answer = (question: string, value: unknown): Promise<void> => this.#requests.answer(this.#id, question, value);

  start(): void {
    void this.#load();
  }

  override stop(): void {
    super.stop();
    this.#loading?.abort();
  }

  protected onGap(): void {
    void this.#load();
  }

  protected onStatus(status: Status): void {
    if (status.run !== this.#id || this.session.signal.aborted) return;
    if (this.#loading) this.#held.push(status);
    else if (this.#run) this.#take(this.#run, status);
    else if (revOf(status) !== undefined) void this.#load();
  }

  /** Replaces a load that is under way. */
  async #load(): Promise<void> {
    const { signal } = this.#beginLoading();
    try {
      this.#replace(await this.persist(() => this.#requests.get(this.#id, true), signal));
    } catch (error) {
      if (signal.aborted) return;
      // A run that was there has been deleted, or the server's data was reset.
      if (isNotFound(error) && !this.#run) this.#awaitStart(error as StatuswireError);
      else this.end(error);
    }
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

  #replace({ run, place }: Snapshot): void {
    const before = this.#run?.parts ?? {};
    this.#run = run;
    this.#place = place;
    this.#applied.clear();
    this.#appended.clear();
    this.#loading = undefined;
    this.isLoading = false;
    for (const [part, text] of Object.entries(run.parts)) this.#tellText(part, text.slice(entryOf(before, part)?.length));
    if (hasEnded(run.state) || this.session.signal.aborted) return this.end();
    if (!this.isSubscribed) this.subscribe(undefined, place);
    this.changed();
    for (const status of this.#held.splice(0)) this.onStatus(status);
  }

  #take(run: Run, status: Status): void {
    if (!this.#isNew(status)) return;
    const rev = revOf(status);
    if (rev !== undefined && rev > run.rev + 1) void this.#load();
    else if (rev !== undefined && status.metadata.run_event === "ended") void this.#finish(status);
    else {
      this.#apply(status);
      if (!this.session.signal.aborted) this.changed();
    }
  }

  #isNew({ category, sequence }: Status): boolean {
    return sequence > (this.#applied.get(category) ?? this.#place.after);
  }

  #apply(status: Status): void {
    const run = this.#run as Run;
    const { category, sequence, append, text } = status;
    this.#applied.set(category, sequence);
    if (append !== undefined) {
      this.#appended.set(category, sequence);
      this.#run = { ...run, parts: withText(run.parts, append, text) };
      this.#tellText(append, text);
    } else if (revOf(status) === run.rev + 1) this.#run = afterEvent(run, status.metadata);
    else if (category === "progress") this.#run = { ...run, progress: status };
    if (!this.session.signal.aborted) callSafely(() => this.#callbacks.onStatus?.(status));
  }

  /**
   * A subscription notices a lost status only at the next one of its category, and after the
   * end none comes. So the history between the last delta and the end is read first.
   */
  async #finish(ended: Status): Promise<void> {
    const { signal } = this.#beginLoading();
    let isComplete = true;
    const after = { ...this.#place, after: this.#appended.size > 0 ? Math.min(...this.#appended.values()) : this.#place.after, seen: Object.fromEntries(this.#appended) };
    try {
      const tail = ended.replayed ? [] : this.host.client.conversation(this.conversation).history({ after, signal, onTruncated: () => (isComplete = false) });
      for await (const status of tail) {
        if (!isComplete || status.sequence >= ended.sequence) break;
        if (status.run === this.#id && this.#isNew(status)) this.#apply(status);
      }
    } catch {
      isComplete = false; // the get reports an error that lasts
    }
    if (signal.aborted) return;
    if (!isComplete) return this.#load();
    this.#apply(ended);
    this.end();
  }

  #tellText(part: string, text: string): void {
    if (text !== "" && !this.session.signal.aborted) callSafely(() => this.#callbacks.onText?.(part, text));
  }
}
