import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import type { Sample } from "../rates.ts";

const leastSeconds = 30;
const height = 140;
/** The least distance between time labels, in CSS pixels. */
const labelSpace = 90;
const seriesColors = ["--accent", "--focus"];
const font = "11px system-ui, sans-serif";
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });

export interface ChartSpec {
  readonly title: string;
  readonly series: readonly { readonly name: string; readonly field: keyof Sample }[];
  readonly format: (value: number) => string;
  /** The top of the axis is at least this. */
  readonly least: number;
}

const color = (name: string) => (): string => getComputedStyle(document.documentElement).getPropertyValue(name);

function timeRange(times: ArrayLike<number>): [number, number] {
  const last = times[times.length - 1] ?? Date.now() / 1000;
  return [Math.min(times[0] ?? last, last - leastSeconds), last];
}

/** Labels both ends, and evenly between them. uPlot picks round times, of which a narrow chart may have only one. */
function labelledTimes({ bbox }: uPlot, _axis: number, first: number, last: number): number[] {
  const gaps = Math.max(1, Math.floor(bbox.width / uPlot.pxRatio / labelSpace));
  return Array.from({ length: gaps + 1 }, (_, i) => first + ((last - first) * i) / gaps);
}

function optionsOf({ series, format, least }: ChartSpec, width: number): uPlot.Options {
  const axis = { font, stroke: color("--soft"), ticks: { show: false } };
  return {
    width,
    height,
    padding: [8, 28, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: { range: ({ data: [times] }) => timeRange(times) },
      y: { range: (_, _min, max) => [0, Math.max(least, (max || 0) * 1.1)] },
    },
    axes: [
      { ...axis, size: 28, gap: 9, splits: labelledTimes, grid: { show: false }, values: (_, times) => times.map((time) => clock.format(time * 1000)) },
      { ...axis, size: 56, space: 26, grid: { stroke: color("--line"), width: 1 }, values: (_, values) => values.map(format) },
    ],
    series: [
      {},
      ...series.map((_, i): uPlot.Series => {
        const stroke = color(seriesColors[i] ?? "--text");
        // The second line is dashed, so that colour is not the only difference.
        return { stroke, width: 2, spanGaps: true, points: { show: false }, ...(i === 0 ? { fill: () => `${stroke()}22` } : { dash: [5, 4] }) };
      }),
    ],
  };
}

/** A line chart with its current values as text. The spec must not change between renders. */
export function Chart({ spec, samples }: { spec: ChartSpec; samples: readonly Sample[] }): VNode {
  const boxRef = useRef<HTMLDivElement>(null);
  const plotRef = useRef<uPlot | undefined>(undefined);
  useEffect(() => {
    const element = boxRef.current;
    if (!element) return;
    const chart = new uPlot(optionsOf(spec, element.clientWidth), [[], ...spec.series.map(() => [])], element);
    plotRef.current = chart;
    const resizes = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }));
    resizes.observe(element);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const redraw = (): void => chart.redraw();
    scheme.addEventListener("change", redraw);
    return () => {
      scheme.removeEventListener("change", redraw);
      resizes.disconnect();
      chart.destroy();
    };
  }, [spec]);
  useEffect(() => {
    plotRef.current?.setData([samples.map(({ time }) => time), ...spec.series.map(({ field }) => samples.map((sample) => sample[field]))]);
  }, [spec, samples]);
  return (
    <section class="card chart">
      <h2>{spec.title}</h2>
      <dl>
        {spec.series.map(({ name, field }) => {
          const value = samples.at(-1)?.[field];
          return <div key={name}><dt>{name}</dt><dd>{value == null ? "–" : spec.format(value)}</dd></div>;
        })}
      </dl>
      <div ref={boxRef} class="plot" role="img" aria-label={`${spec.title} over time`} />
    </section>
  );
}
