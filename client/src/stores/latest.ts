// What is so just now: the last status of each category, and how far a job has come.

import type { Status } from "../status.ts";
import { readNewest } from "./backfill.ts";
import { Following, type Standing } from "./following.ts";
import { Deletions } from "./loss.ts";
import type { Site } from "./site.ts";
import { idle, live, type Store } from "./store.ts";

export interface Latest<M> extends Standing {
  /** Category → its last status, of those that have any. */
  readonly latest: Readonly<Record<string, Status<M>>>;
  /** Of the last status that says it; undefined while none has. */
  readonly progress: Progress<M> | undefined;
}

/** How far a job has come, by `step` and `total_steps` in a status's metadata. */
export interface Progress<M> {
  /** 0 to `total`. */
  readonly step: number;
  readonly total: number;
  readonly status: Status<M>;
}

/** The progress, with the state of its subscription: `ended` when access was lost. */
export type ProgressState<M> = Omit<Latest<M>, "latest">;

const nothing: Latest<never> = { latest: {}, progress: undefined, state: "offline", reason: undefined, retry: () => {} };

/** How many stored statuses are searched for the progress, when the newest one does not have it. */
const searchedStatuses = 100;

export const latestOf = <M>(site: Site, conversation: string | undefined, categories?: readonly string[]): Store<Latest<M>> =>
  conversation === undefined ? idle<Latest<M>>(nothing) : site.shared(["latest", conversation, categories], () =>
    live<Latest<M>>(nothing, (changed) => {
      let latest: Record<string, Status<M>> = {};
      let progress: Progress<M> | undefined;
      let searching = new AbortController();
      let deletions = new Deletions();
      const note = (status: Status<M>): void => {
        following.holds(status);
        if (!deletions.covers(status) && status.sequence >= (progress?.status.sequence ?? 0)) progress = readProgress(status) ?? progress;
      };
      const search = async ({ signal }: AbortController): Promise<void> => {
        // An error that matters ends the subscription too, which reports it.
        const stored = await readNewest<M>(site, conversation, { categories, last: searchedStatuses, deltas: false }, signal).catch(() => []);
        if (signal.aborted) return;
        stored.forEach(note);
        changed();
      };
      const dropDeleted = (): void => {
        latest = Object.fromEntries(Object.entries(latest).filter(([, other]) => !deletions.covers(other)));
        if (progress && deletions.covers(progress.status)) progress = undefined;
      };
      const take = (status: Status<M>): void => {
        if (deletions.note(status)) dropDeleted();
        if (deletions.covers(status)) return;
        latest = { ...latest, [status.category]: status };
        note(status);
        changed();
      };
      const searchIfNeeded = (): void => {
        if (Object.values(latest).some(({ sequence }) => sequence > (progress?.status.sequence ?? 0))) void search(searching);
      };
      const preview = async ({ signal }: AbortController): Promise<void> => {
        const welcome = await site.client.conversation(conversation).join().catch(() => undefined);
        if (signal.aborted) return;
        for (const status of (welcome?.snapshot.statuses ?? []) as readonly Status<M>[]) {
          const isWanted = !categories?.length || categories.includes(status.category);
          if (isWanted && !Object.hasOwn(latest, status.category)) take(status);
        }
        searchIfNeeded();
      };
      const forget = (): void => {
        searching.abort();
        [latest, progress, searching, deletions] = [{}, undefined, new AbortController(), new Deletions()];
      };
      const following: Following<M> = new Following<M>(site, conversation, categories, {
        onStatus: take,
        onTruncated({ reason }) {
          if (reason === "reset") forget();
          changed();
        },
        onDeleted({ lastSequence }) {
          deletions.upTo = lastSequence;
          dropDeleted();
          changed();
        },
        held: () => [...Object.values(latest), ...(progress ? [progress.status] : [])],
        onRunDeleted(deletion) {
          if (deletions.add(deletion)) dropDeleted();
          changed();
        },
        onLost: forget,
        onReady: searchIfNeeded,
        onLimited: () => void preview(searching),
        changed,
      });
      return {
        value: () => ({ latest, progress, state: following.state, reason: following.reason, retry: following.retry }),
        stop() {
          following.stop();
          searching.abort();
        },
      };
    }, site.lingering, conversation),
  );

function readProgress<M>(status: Status<M>): Progress<M> | undefined {
  const { step, total_steps: total } = status.metadata as Readonly<Record<string, unknown>>;
  if (typeof step !== "number" || typeof total !== "number" || total <= 0) return undefined;
  return { step: Math.min(Math.max(step, 0), total), total, status };
}
