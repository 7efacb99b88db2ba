// Keeps the headings of a run's steps up to date. It lists them once, and then applies their events.
// A RunList would read up to 1,000 steps again twice a second, because events lack some fields
// of a summary. The element takes those fields, such as `canControl`, from a step that it follows.

import { maxPageSize, RunRequests } from "../runs/requests.ts";
import {
  attemptOf,
  hasEnded,
  isDeletion,
  parentOf,
  readSummary,
  revOf,
  type RunState,
  type RunSummary,
} from "../runs/run.ts";
import { type Host, Tracker } from "../runs/tracker.ts";
import type { Status } from "../status.ts";
import type { Standing } from "../stores/following.ts";
import { track } from "../stores/runs.ts";
import type { Site } from "../stores/site.ts";
import { live, type Store } from "../stores/store.ts";

export interface StepsView extends Standing {
  /** In the order of their creation. */
  readonly steps: readonly RunSummary[];
}

const noSteps: StepsView = { steps: [], state: "offline", reason: undefined, retry: () => {} };

export const stepsOf = (site: Site, conversation: string, parent: string): Store<StepsView> =>
  site.shared(["steps", conversation, parent], () =>
    live(
      noSteps,
      (changed) => track(noSteps, () => new StepList(site, conversation, parent, changed), changed),
      site.lingering,
      conversation,
    ),
  );

/** Changes `steps` as an event of one of them says, unless they have it already. */
export function applyEvent(steps: Map<string, RunSummary>, status: Status): void {
  const { run: id = "", metadata: event } = status;
  const rev = revOf(status) ?? 0;
  const before =
    steps.get(id) ??
    (event.run_event === "started" ? readSummary({ id, rev: 0, state: "running", started_at: event.at }) : undefined);
  if (isDeletion(status)) steps.delete(id);
  if (!before || rev <= before.rev || isDeletion(status)) return;
  const state = (event.state as RunState | undefined) ?? before.state;
  const at = new Date(event.at as string);
  const { retryAt: _retryAt, ...lasting } = before;
  const isFirstTake = before.queued && before.rev === 1 && event.queued !== true && !hasEnded(state);
  const endedAt = event.run_event === "ended" ? at : before.endedAt;
  steps.set(id, {
    ...lasting,
    ...(isFirstTake && { takenAt: at }),
    endedAt: hasEnded(state) ? endedAt : undefined,
    rev,
    state,
    attempt: attemptOf(event.attempt),
    ...(event.job === true && { job: true }),
    ...(typeof event.retries === "number" && { retries: event.retries }),
    queued: event.queued === true && !hasEnded(state),
    title: typeof event.title === "string" ? event.title : before.title,
    cancelRequested: before.cancelRequested || event.run_event === "cancel_requested",
  });
}

class StepList extends Tracker {
  readonly #requests: RunRequests;
  readonly #parent: string;
  #steps = new Map<string, RunSummary>();
  /** The events that have arrived since the current list began. */
  #held: Status[] | undefined;

  constructor(host: Host, conversation: string, parent: string, changed: () => void) {
    super(host, conversation, changed);
    this.#requests = new RunRequests(host.client, conversation);
    this.#parent = parent;
  }

  get view(): StepsView {
    const { state, reason, retry } = this;
    return { steps: [...this.#steps.values()], state, reason, retry };
  }

  start(): void {
    this.subscribe(["workflow"]);
  }

  protected forget(): void {
    this.#steps.clear();
  }

  protected onGap(): void {
    const { signal } = this.session;
    this.#list(signal).catch((error: unknown) => signal.aborted || this.end(error));
  }

  protected onStatus(status: Status): void {
    if (status.snapshot || parentOf(status) !== this.#parent) return;
    this.#held?.push(status);
    applyEvent(this.#steps, status);
    if (!this.isLoading) this.changed();
  }

  async #list(signal: AbortSignal): Promise<void> {
    const held: Status[] = (this.#held = []);
    const steps: RunSummary[] = [];
    let cursor: string | undefined;
    do {
      const query = { parent: this.#parent, limit: maxPageSize, cursor };
      const page = await this.persist(() => this.#requests.list(query, signal), signal);
      if (held !== this.#held) return; // a later gap has begun another list
      steps.push(...page.runs);
      cursor = page.next;
    } while (cursor !== undefined);
    this.#steps = new Map(steps.toReversed().map((step) => [step.id, step]));
    for (const status of held) applyEvent(this.#steps, status);
    this.#held = undefined;
    this.isLoading = false;
    this.changed();
  }
}
