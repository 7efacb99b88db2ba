// What the element says about times and durations.

import type { RunSummary } from "../runs/run.ts";
import { fill, type Labels } from "./labels.ts";
import { shownStateOf } from "./words.ts";

const units = [
  ["day", 86_400],
  ["hour", 3_600],
  ["minute", 60],
  ["second", 1],
] as const;
const styles = {
  clock: { timeStyle: "medium" },
  today: { timeStyle: "short" },
  date: { dateStyle: "medium", timeStyle: "short" },
} as const;
/** A format is slow to make, and a job can have 1,000 steps. */
const formats = new Map<string, { format(value: number): string }>();

function format(value: number, key: string, makeFormat: () => Intl.DateTimeFormat | Intl.NumberFormat): string {
  const known = formats.get(key) ?? makeFormat();
  formats.set(key, known);
  return Number.isNaN(value) ? "" : known.format(value);
}

/** By default it has the date unless that is today. */
export const timeOf = (
  at: Date,
  locale: string | undefined,
  style: keyof typeof styles = at.toDateString() === new Date().toDateString() ? "today" : "date",
): string => format(at.getTime(), `${locale} ${style}`, () => new Intl.DateTimeFormat(locale, styles[style]));

/** The two largest units, as in "3m 20s". */
export function durationOf(millis: number, locale: string | undefined): string {
  const amount = (value: number, unit: string): string =>
    format(
      value,
      `${locale} ${unit}`,
      () => new Intl.NumberFormat(locale, { style: "unit", unit, unitDisplay: "narrow" }),
    );
  const counts = units.map(
    ([unit, seconds], i) => [Math.floor(((millis / 1_000) % (units[i - 1]?.[1] ?? Infinity)) / seconds), unit] as const,
  );
  const first = counts.findIndex(([count]) => count > 0);
  return first < 0
    ? `<${amount(1, "second")}`
    : counts
        .slice(first, first + 2)
        .filter(([count]) => count > 0)
        .map(([count, unit]) => amount(count, unit))
        .join(" ");
}

/** For example "Started 2:05 PM · Took 12s · 3s in the queue". The short form is only the duration, or the next try. */
export function timesOf(
  run: RunSummary,
  now: number,
  isShort: boolean,
  labels: Labels,
  locale: string | undefined,
): string {
  const { startedAt, takenAt = startedAt, endedAt, retryAt } = run;
  const duration = durationOf((endedAt?.getTime() ?? now) - takenAt.getTime(), locale);
  const isQueued = shownStateOf(run) === "queued";
  const next =
    retryAt && retryAt.getTime() > now
      ? fill(labels.nextTry, { duration: durationOf(retryAt.getTime() - now, locale) })
      : "";
  if (isShort) return isQueued ? next : duration;
  if (isQueued && run.rev === 1) return fill(labels.inQueue, { duration });
  const wait = takenAt.getTime() - startedAt.getTime();
  const durationLabel = endedAt ? labels.took : labels.elapsed;
  return [
    fill(labels.started, { time: timeOf(takenAt, locale) }),
    isQueued ? next : fill(durationLabel, { duration }),
    wait >= 1_000 && fill(labels.inQueue, { duration: durationOf(wait, locale) }),
  ]
    .filter(Boolean)
    .join(" · ");
}
