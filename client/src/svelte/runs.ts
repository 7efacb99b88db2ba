// Stores for runs, below a component that has called setStatuswire. On a server they connect to nothing.

import type { RunView } from "../runs/follower.ts";
import type { RunsOptions, RunsView } from "../runs/list.ts";
import { runOf } from "../stores/runs.ts";
import { shownRunsOf } from "../stores/shown-runs.ts";
import { type Readable, useStore } from "./site.ts";

export type { Question, Run, RunState, RunSummary } from "../runs/run.ts";
export type { RunsOptions, RunsView, RunView };

/** One run, kept up to date, with `cancel` and `answer`. Does nothing while an id is undefined. */
export const useRun = (conversation: string | undefined, id: string | number | undefined): Readable<RunView> =>
  useStore((site) => runOf(site, conversation, id));

/**
 * The newest runs of a conversation, kept up to date, without their text. Steps need `steps: true` or `parent`,
 * but waiting steps are listed if `states` has `waiting`.
 */
export const useRuns = (conversation: string | undefined, options?: RunsOptions): Readable<RunsView> =>
  useStore((site) => shownRunsOf(site, conversation, options));
