// The runs that `useRuns` lists. A page that takes the newest run means the job, not its latest step. So a step is
// listed only if steps or a label are asked for, or while it waits in a list of waiting runs, where its question must show.

import type { RunsOptions, RunsView } from "../runs/list.ts";
import { runListOf } from "./runs.ts";
import type { Site } from "./site.ts";
import { live, type Store } from "./store.ts";

export function shownRunsOf(site: Site, conversation: string | undefined, options: RunsOptions = {}): Store<RunsView> {
  const { states, queued, exclusive, parent, steps, limit } = options;
  const listOf = (changes: RunsOptions): Store<RunsView> => runListOf(site, conversation, { ...options, ...changes });
  if (steps !== undefined || parent !== undefined || exclusive !== undefined) return listOf({});
  if (!Array.isArray(states) || !states.includes("waiting")) return listOf({ steps: false });
  if (!queued && states.every((state) => state === "waiting")) return listOf({});

  const jobs = listOf({ steps: false });
  const waiting = listOf({ states: ["waiting"], queued: undefined });
  return site.shared(["runs and waiting steps", conversation, states, queued, limit], () =>
    live(
      jobs.initial,
      (changed) => {
        const stops = [jobs.subscribe(changed), waiting.subscribe(changed)];
        changed();
        return {
          value: () => withSteps(jobs.get(), waiting.get(), limit),
          stop: () => stops.forEach((stop) => stop()),
        };
      },
      site.lingering,
      conversation,
    ),
  );
}

function withSteps(jobs: RunsView, waiting: RunsView, limit = 50): RunsView {
  const steps = waiting.runs.filter(
    ({ id, parent }) => parent !== undefined && !jobs.runs.some((job) => job.id === id),
  );
  const runs = [...steps, ...jobs.runs];
  runs.sort((a, b) => b.startedAt.getTime() - a.startedAt.getTime());
  const { state, reason } = jobs.state === "live" ? waiting : jobs;
  return {
    runs: runs.slice(0, limit),
    hasMore: jobs.hasMore || waiting.hasMore || runs.length > limit,
    isLoading: jobs.isLoading || waiting.isLoading,
    state,
    reason,
    retry() {
      jobs.retry();
      waiting.retry();
    },
  };
}
