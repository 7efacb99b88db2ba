// The runs of the watched conversation: lists them, and follows those that get a card.

import type { Client, Status } from "@statuswire/client";
import { hasEnded, type Live, type Runs, runsOf, type RunSummary, type RunsView, type RunView } from "@statuswire/client/runs";
import type { Event } from "./model.ts";

/** The newest runs get a card whatever their state; older ones only while they are open. */
const newestCards = 2;
const maxCards = 6;
const listLimit = 100;

export class RunsWatch {
  readonly #runs: Runs;
  readonly #emit: (event: Event) => void;
  readonly #signal: AbortSignal;
  readonly #list: Live<RunsView>;
  readonly #followed = new Map<string, Live<RunView>>();
  /** Runs whose events have arrived. Their first deltas come before the list has them. */
  readonly #announced = new Set<string>();

  constructor(client: Client, conversation: string, emit: (event: Event) => void, signal: AbortSignal) {
    this.#runs = runsOf(client, conversation);
    this.#emit = emit;
    this.#signal = signal;
    this.#list = this.#runs.watch({ limit: listLimit, signal, onChange: ({ runs, isLoading }) => isLoading || this.#show(runs) });
  }

  /** Whether a status is a piece of a run's text. If its `run` names no run, it is an ordinary status. */
  isDelta({ run, append, metadata }: Status): boolean {
    if (run === undefined) return false;
    if (metadata["run_event"] === "ended") this.#announced.delete(run);
    if (metadata["run_event"] === "started") this.#announced.add(run);
    const { runs, isLoading } = this.#list.current;
    return append !== undefined && (isLoading || this.#announced.has(run) || runs.some(({ id }) => id === run));
  }

  #show(runs: readonly RunSummary[]): void {
    const wanted = runs.filter(({ state }, i) => i < newestCards || !hasEnded(state));
    const ids = wanted.slice(0, maxCards).map(({ id }) => id);
    for (const [id, live] of this.#followed) {
      if (ids.includes(id)) continue;
      live.stop();
      this.#followed.delete(id);
    }
    this.#emit({ type: "runs", ids, more: wanted.length - ids.length });
    for (const id of ids) {
      if (!this.#followed.has(id)) this.#followed.set(id, this.#runs.follow(id, { signal: this.#signal, onChange: (view) => this.#emit({ type: "run", id, view }) }));
    }
  }
}
