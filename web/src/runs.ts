// The list of the watched conversation's runs, as far as the timeline needs it. <statuswire-run> shows them.

import type { Client, Status } from "@statuswire/client";
import { type Live, runsOf, type RunsView } from "@statuswire/client/runs";
import type { Event } from "./model.ts";

const listLimit = 100;

export class RunsWatch {
  readonly #list: Live<RunsView>;
  /** Runs whose events have arrived. Their first deltas come before the list has them. */
  readonly #announced = new Set<string>();

  constructor(client: Client, conversation: string, emit: (event: Event) => void, signal: AbortSignal) {
    this.#list = runsOf(client, conversation).watch({ limit: listLimit, signal, onChange: ({ runs, isLoading }) => isLoading || emit({ type: "runs", client, hasRuns: runs.length > 0 }) });
  }

  /** Whether a status is a piece of a run's text. If its `run` names no run, it is an ordinary status. */
  isDelta({ run, append, metadata }: Status): boolean {
    if (run === undefined) return false;
    if (metadata["run_event"] === "ended") this.#announced.delete(run);
    if (metadata["run_event"] === "started") this.#announced.add(run);
    const { runs, isLoading } = this.#list.current;
    return append !== undefined && (isLoading || this.#announced.has(run) || runs.some(({ id }) => id === run));
  }
}
