// Composables for runs, in an application that uses createStatuswire. On a server they connect to nothing.

import { type MaybeRefOrGetter, type ShallowRef, toValue } from "vue";
import type { RunView } from "../runs/follower.ts";
import type { RunsOptions, RunsView } from "../runs/list.ts";
import { runOf } from "../stores/runs.ts";
import { shownRunsOf } from "../stores/shown-runs.ts";
import { useSite, useStore } from "./site.ts";

export type { Question, Run, RunState, RunSummary } from "../runs/run.ts";
export type { RunsOptions, RunsView, RunView };

/** One run, kept up to date, with `cancel` and `answer`. Does nothing while an id is undefined. */
export function useRun(
  conversation: MaybeRefOrGetter<string | undefined>,
  id: MaybeRefOrGetter<string | number | undefined>,
): Readonly<ShallowRef<RunView>> {
  const site = useSite();
  return useStore(() => runOf(site.value, toValue(conversation), toValue(id)));
}

/**
 * The newest runs of a conversation, kept up to date, without their text. Steps need `steps: true` or `parent`,
 * but waiting steps are listed if `states` has `waiting`.
 */
export function useRuns(
  conversation: MaybeRefOrGetter<string | undefined>,
  options?: MaybeRefOrGetter<RunsOptions>,
): Readonly<ShallowRef<RunsView>> {
  const site = useSite();
  return useStore(() => shownRunsOf(site.value, toValue(conversation), toValue(options)));
}
