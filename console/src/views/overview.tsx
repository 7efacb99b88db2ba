import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { useResource } from "../api/hooks.ts";
import type { NodeInfo, OverviewReply, StreamInfo, Traffic } from "../api/types.ts";
import { recordedSamples, type Sample, sampleOf } from "../rates.ts";
import { Chart, type ChartSpec } from "../ui/chart.tsx";
import { bytes, count, duration, figure, plural, sentence } from "../ui/format.ts";
import { Card, Page, Table } from "../ui/layout.tsx";
import { Empty, FormError, Loaded, Notice } from "../ui/states.tsx";
import { Tag, Time } from "../ui/values.tsx";
import { RunCountTiles } from "./run-counts.tsx";

const pollMillis = 2000;
const trafficMillis = 15_000;
/** The newest part of a chart comes from the overviews, and the rest from the server's record. */
const liveSeconds = 30;

const charts: readonly ChartSpec[] = [
  { title: "Connections", series: [{ name: "Open", field: "connections" }], format: figure, least: 4 },
  { title: "Statuses per second", series: [{ name: "Published", field: "published" }, { name: "Delivered", field: "delivered" }], format: figure, least: 1 },
  { title: "Delivery latency", series: [{ name: "Median", field: "p50" }, { name: "99th percentile", field: "p99" }], format: duration, least: 0.001 },
  { title: "Refusals per second", series: [{ name: "Clients", field: "refused" }, { name: "Publishers", field: "rejected" }], format: figure, least: 1 },
];

function useSamples(reply: OverviewReply, traffic: Traffic | undefined): readonly Sample[] {
  const previousRef = useRef<OverviewReply | undefined>(undefined);
  const [samples, setSamples] = useState<readonly Sample[]>([]);
  useEffect(() => {
    const sample = sampleOf(reply, previousRef.current);
    previousRef.current = reply;
    setSamples((old) => [...old.filter(({ time }) => time < sample.time && time >= sample.time - liveSeconds), sample]);
  }, [reply]);
  const recorded = traffic ? recordedSamples(traffic) : [];
  const live = samples.filter(({ published }) => published !== null || recorded.length === 0); // the first has no rates
  return [...recorded.filter(({ time }) => time < (live[0]?.time ?? Infinity)), ...live];
}

export function Overview(): VNode {
  const overview = useResource<OverviewReply>("/overview", pollMillis);
  return (
    <Page title="Overview" lead="The charts add up all nodes and cover the last 15 minutes.">
      <Loaded from={overview}>{(reply) => <Figures reply={reply} current={!overview.error} />}</Loaded>
    </Page>
  );
}

function Figures({ reply, current }: { reply: OverviewReply; current: boolean }): VNode {
  const traffic = useResource<Traffic>("/traffic", trafficMillis);
  const samples = useSamples(reply, traffic.data);
  const silent = traffic.data?.silent ?? [];
  const ready = reply.nodes.filter((node) => !node.not_ready && !node.silent_since).length;
  const serving = ready > 0 && Boolean(reply.streams?.every(({ leader }) => leader));
  const links = reply.nodes.flatMap((node) => node.external_nats ?? []);
  const unlinked = links.length > 0 && links.every(({ state }) => state !== "active");
  const [verdict, tone] = reply.ready ? ["Ready", "good"] : serving ? ["Degraded", "wait"] : ["Not ready", "bad"];
  return (
    <>
      {current && (
        <div class={`verdict ${tone}`} role="status">
          <strong>{verdict}</strong>
          <p>{ready} of {plural(reply.nodes.length, "node")} ready.{!reply.ready && " See the nodes below, and the log of any that is not."}</p>
        </div>
      )}
      {current && <FormError error={traffic.error} />}
      {silent.length > 0 && <Notice tone="wait">The charts lack the history of {silent.join(", ")}. Check the nodes’ state and version below.</Notice>}
      {unlinked && <Notice tone="wait">No node receives statuses from the external NATS. The nodes below give the cause.</Notice>}
      <RunCountTiles />
      <div class="columns">{charts.map((spec) => <Chart key={spec.title} spec={spec} samples={samples} />)}</div>
      <Card title="Nodes">
        <Table
          label="Nodes"
          rows={reply.nodes}
          rowKey={({ node }) => node}
          columns={[
            { name: "Node", render: ({ node }) => <><strong>{node}</strong> {node === reply.meta_leader && <Tag>cluster leader</Tag>}</> },
            { name: "State", render: (node) => <NodeState node={node} /> },
            reply.nodes.some((node) => node.external_nats) && { name: "External NATS", render: ({ external_nats }) => external_nats && <ExternalNATS link={external_nats} /> },
            { name: "Role", kind: "short", render: ({ role }) => role },
            { name: "Version", render: ({ version }) => version ?? <span class="quiet">unknown</span> },
            { name: "Started", kind: "short", render: ({ since }) => <Time at={since} /> },
            { name: "Connections", kind: "number", render: ({ browsers, silent_since }) => !silent_since && count(browsers) },
          ]}
        />
      </Card>
      <Card title="Storage" lead="What each stream holds, against its retention limits.">
        {reply.streams?.length ? <Streams reply={reply} streams={reply.streams} /> : <Empty title="No stream answered">Check that most nodes are running and can reach each other.</Empty>}
      </Card>
    </>
  );
}

function NodeState({ node }: { node: NodeInfo }): VNode {
  if (node.silent_since) return <><Tag tone="bad">no reply</Tag> since <Time at={node.silent_since} /></>;
  return node.not_ready ? <><Tag tone="wait">not ready</Tag> {sentence(node.not_ready)}</> : <Tag tone="good">ready</Tag>;
}

function ExternalNATS({ link: { state, server, error } }: { link: NonNullable<NodeInfo["external_nats"]> }): VNode {
  const tag = state === "standby" ? <Tag>{state}</Tag> : <Tag tone={state === "active" ? "good" : "bad"}>{state}</Tag>;
  return <>{tag} {error ?? <span class="quiet">{server}</span>}</>;
}

function Streams({ reply, streams }: { reply: OverviewReply; streams: readonly StreamInfo[] }): VNode {
  const age = ({ oldest }: StreamInfo): number => (oldest ? Math.max(1, Math.round((Date.parse(reply.time) - Date.parse(oldest)) / 1000)) : 0);
  return (
    <Table
      label="Streams"
      rows={streams}
      rowKey={({ name }) => name}
      columns={[
        { name: "Stream", render: ({ name }) => <strong>{name}</strong> },
        reply.nodes.length > 1 && { name: "Leader", render: (stream) => <Leader stream={stream} /> },
        { name: "Size", render: (stream) => <Usage label={`Size of ${stream.name}`} value={stream.bytes} limit={stream.max_bytes} format={bytes} /> },
        { name: "Oldest message", render: (stream) => stream.oldest && <Usage label={`Age of ${stream.name}`} value={age(stream)} limit={stream.max_age_seconds} format={duration} /> },
        { name: "Messages", kind: "number", render: ({ messages }) => count(messages) },
        { name: "Limit per subject", kind: "number", render: ({ max_per_subject }) => max_per_subject > 0 && count(max_per_subject) },
      ]}
    />
  );
}

function Leader({ stream: { leader, replicas = [] } }: { stream: StreamInfo }): VNode {
  return <>{leader ?? <Tag tone="bad">none</Tag>} {replicas.filter(({ current }) => !current).map(({ node }) => <Tag key={node} tone="wait">{node} is behind</Tag>)}</>;
}

function Usage({ label, value, limit, format }: { label: string; value: number; limit: number; format: (value: number) => string }): VNode {
  if (limit <= 0) return <>{format(value)}</>;
  return <>{format(value)} <span class="quiet">of {format(limit)}</span><progress aria-label={label} value={value} max={limit} /></>;
}
