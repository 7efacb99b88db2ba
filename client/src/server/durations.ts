// Durations as the server reads and writes them, such as `1m30s` or `7d`.

import { bad, check, shown } from "../checks.ts";

export interface Timeout {
  readonly timeout?: string | undefined;
  readonly timeoutMillis?: number | undefined;
}

const unitMillis: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

/** 0 for anything that is not a duration. */
export function millisOf(duration: unknown): number {
  if (typeof duration !== "string" || !/^(\d+(\.\d+)?(ms|[dhms]))+$/.test(duration)) return 0;
  return [...duration.matchAll(/([\d.]+)(ms|[dhms])/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * (unitMillis[unit ?? ""] ?? 0),
    0,
  );
}

/** The `timeout` of a request. `name` is that of the option, for errors. */
export function timeoutOf({ timeout, timeoutMillis }: Timeout, name = "timeout"): string | undefined {
  check(
    name,
    timeout,
    millisOf(timeout) > 0,
    `a duration such as "90s", "12h" or "7d"; for a number, use ${name}Millis`,
  );
  const millis = timeout === undefined ? timeoutMillis : millisOf(timeout);
  if (millis === undefined) return undefined;
  if (!(Number.isFinite(millis) && millis > 0)) bad(`${name}Millis must be a positive number, not ${shown(millis)}`);
  return `${Math.ceil(millis)}ms`;
}
