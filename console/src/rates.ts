// Turns the recorded traffic, and the counters of two consecutive overviews, into the values of the charts.

import type { Counters, OverviewReply, Traffic } from "./api/types.ts";

/** Rates are per second and latencies in seconds. Null is a gap in the chart. */
export interface Sample {
  /** Unix time in seconds. */
  readonly time: number;
  readonly connections: number;
  readonly published: number | null;
  readonly delivered: number | null;
  readonly refused: number | null;
  readonly rejected: number | null;
  readonly p50: number | null;
  readonly p99: number | null;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** Estimates a quantile by linear interpolation within its bucket, as Prometheus does. */
export function quantile(q: number, bounds: readonly number[], counts: readonly number[]): number | null {
  let rank = q * sum(counts);
  if (rank === 0) return null;
  for (const [i, upper] of bounds.entries()) {
    const inBucket = counts[i] ?? 0;
    const lower = bounds[i - 1] ?? 0;
    if (rank <= inBucket) return lower + ((upper - lower) * rank) / inBucket;
    rank -= inBucket;
  }
  return bounds.at(-1) ?? null;
}

/** A node counts only if it answered both times and did not restart in between. */
export function sampleOf(now: OverviewReply, before: OverviewReply | undefined): Sample {
  const time = Date.parse(now.time) / 1000;
  const seconds = before ? time - Date.parse(before.time) / 1000 : 0;
  const pairs = now.nodes.flatMap(({ node, since, counters }) => {
    const old = before?.nodes.find((other) => other.node === node && other.since === since)?.counters;
    return counters && old ? [{ counters, old }] : [];
  });
  const increase = (read: (counters: Counters) => number): number => sum(pairs.map(({ counters, old }) => Math.max(0, read(counters) - read(old))));
  const rate = (read: (counters: Counters) => number): number | null => (seconds > 0 && pairs.length > 0 ? increase(read) / seconds : null);
  const latency = Array.from({ length: now.latency_bounds.length + 1 }, (_, i) => increase((counters) => counters.latency?.[i] ?? 0));
  return {
    time,
    connections: sum(now.nodes.map(({ browsers, silent_since }) => (silent_since ? 0 : browsers))),
    published: rate(({ statuses }) => statuses),
    delivered: rate(({ deliveries }) => deliveries),
    refused: rate(({ refusals }) => sum(Object.values(refusals ?? {}))),
    rejected: rate(({ rejected }) => rejected),
    p50: quantile(0.5, now.latency_bounds, latency),
    p99: quantile(0.99, now.latency_bounds, latency),
  };
}

export function recordedSamples({ samples, latency_bounds: bounds }: Traffic): Sample[] {
  return samples.map(({ time, connections, published, delivered, refused, rejected, latency = [] }) => (
    { time: Date.parse(time) / 1000, connections, published, delivered, refused, rejected, p50: quantile(0.5, bounds, latency), p99: quantile(0.99, bounds, latency) }
  ));
}
