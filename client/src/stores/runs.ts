// One run, and the list of a conversation's runs, as stores.

import { RequestError, type StatuswireError } from "../errors.ts";
import { RunFollower, type RunView } from "../runs/follower.ts";
import { RunList, type RunsOptions, type RunsView } from "../runs/list.ts";
import type { Tracker } from "../runs/tracker.ts";
import type { Standing } from "./following.ts";
import type { Site } from "./site.ts";
import { idle, live, type Running, type Store } from "./store.ts";

const standing: Standing = { state: "offline", reason: undefined, retry: () => {} };
const refuse = (): Promise<never> =>
  Promise.reject(new RequestError("bad_request", "no run is loaded: wait until `run` is defined"));
const noRun: RunView = { ...standing, run: undefined, cancel: refuse, answer: refuse };
const noRuns: RunsView = { ...standing, runs: [], hasMore: false, isLoading: false };
const loadingRuns: RunsView = { ...noRuns, isLoading: true };

export const runOf = (site: Site, conversation: string | undefined, id: string | number | undefined): Store<RunView> =>
  conversation === undefined || id === undefined
    ? idle(noRun)
    : site.shared(["run", conversation, id], () =>
        followedBy(site, conversation, (changed) => new RunFollower(site, conversation, id, changed)),
      );

export const followedBy = (
  site: Site,
  conversation: string,
  make: (changed: () => void) => RunFollower,
): Store<RunView> =>
  live(
    noRun,
    (changed) => track(noRun, () => Object.assign(make(changed), { outlivesEnd: true, isOwned: true }), changed),
    site.lingering,
    conversation,
  );

export function runListOf(
  site: Site,
  conversation: string | undefined,
  { states, queued, exclusive, parent, steps, limit }: RunsOptions = {},
): Store<RunsView> {
  if (conversation === undefined) return idle(noRuns);
  // The caller may change its array later.
  const options = { states: Array.isArray(states) ? [...states] : states, queued, exclusive, parent, steps, limit };
  return site.shared(["runs", conversation, options], () =>
    live(
      loadingRuns,
      (changed) => track(noRuns, () => new RunList(site, conversation, options, changed), changed),
      site.lingering,
      conversation,
    ),
  );
}

/** An invalid id or option becomes the `reason`, as in the other stores. */
export function track<View extends Standing>(
  empty: View,
  make: () => Tracker & { readonly view: View },
  changed: () => void,
): Running<View> {
  changed();
  try {
    const tracker = make();
    tracker.waitsForAccess = false;
    tracker.start();
    return { value: () => tracker.view, stop: () => tracker.stop() };
  } catch (error) {
    return { value: () => ({ ...empty, state: "ended", reason: error as StatuswireError }), stop: () => {} };
  }
}
