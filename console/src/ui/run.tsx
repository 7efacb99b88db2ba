// How the fields of a run are shown, in lists and on its own page.

import type { VNode } from "preact";
import type { Run } from "../api/types.ts";
import { count, duration, plural } from "./format.ts";
import { Ago, Tag, type Tone } from "./values.tsx";

const tones: Readonly<Record<string, Tone>> = {
  queued: "wait", running: "good", waiting: "wait", completed: "plain", failed: "bad", cancelled: "plain", timed_out: "bad",
};

const words = (state: string): string => state.replace("_", " ");
export const hasFailed = ({ state }: Run): boolean => tones[state] === "bad";

export function State({ run }: { run: Run }): VNode {
  const state = run.queued && run.state === "running" ? "queued" : run.state;
  const label = state === "queued" && run.error != null ? "queued for a retry" : words(state);
  return <span class="state"><Tag tone={tones[state] ?? "plain"}>{label}</Tag> {run.cancel_requested && !run.ended_at && <Tag tone="wait">cancel requested</Tag>}</span>;
}

/** Until now, if there is no end. */
const between = (start: string, end: string | undefined): string =>
  duration(end ? Math.max(0, Date.parse(end) - Date.parse(start)) / 1000 : Math.max(1, Math.round((Date.now() - Date.parse(start)) / 1000)));

const awaitsFirstWorker = ({ queued, rev, children }: Run): boolean => queued === true && rev === 1 && !children;

export const queueWait = (run: Run): string | undefined => (run.taken_at || awaitsFirstWorker(run) ? between(run.started_at, run.taken_at) : undefined);
export const runDuration = (run: Run): string | undefined => (awaitsFirstWorker(run) ? undefined : between(run.taken_at ?? run.started_at, run.ended_at));

export function Heartbeat({ run }: { run: Run }): VNode {
  if (run.queued) return <span class="quiet">no worker</span>;
  return run.last_heartbeat ? <Ago at={run.last_heartbeat} /> : <span class="quiet">unknown</span>;
}

/** Says why a run ended badly. An error can be any JSON value. */
export function errorMessage({ error, state }: Pick<Run, "error" | "state">): string | undefined {
  if (error == null) return state === "timed_out" ? "No worker reported in time." : state === "failed" ? "No error was reported." : undefined;
  if (typeof error === "string") return error;
  return typeof error === "object" && "message" in error && typeof error.message === "string" && error.message ? error.message : JSON.stringify(error);
}

export const stepCount = ({ children }: Run): number => Object.values(children ?? {}).reduce((total, n) => total + n, 0);

/** Returns a text such as "3 steps: 1 running, 2 completed". */
export function stepSummary(run: Run): string {
  const states = Object.entries(run.children ?? {}).filter(([, n]) => n > 0).map(([state, n]) => `${count(n)} ${words(state)}`);
  return `${plural(stepCount(run), "step")}: ${states.join(", ")}`;
}
