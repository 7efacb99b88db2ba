import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useFeed } from "../api/feed.ts";
import { useResource } from "../api/hooks.ts";
import type { AuditKinds, AuditPage, AuditRecord } from "../api/types.ts";
import { href } from "../router.ts";
import { LiveSwitch, NoMatch, periodFields, periodOf } from "../ui/feed.tsx";
import { count } from "../ui/format.ts";
import { Filters } from "../ui/forms.tsx";
import { Card, Page, Pager, Table, Tabs } from "../ui/layout.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { ConversationLink, Tag, Time, UserLink } from "../ui/values.tsx";

type Stream = "admin" | "security";

const streams = {
  admin: { name: "Administrative actions", path: "audit", empty: "Changes to conversations, users and keys appear here as they happen." },
  security: { name: "Refusals", path: "audit/security", empty: "Rejected logins, denied subscriptions and exceeded limits appear here as they happen." },
};

const recordsOf = (reply: AuditPage): readonly AuditRecord[] => reply.records;

export function Audit({ tab, query }: { tab: string | undefined; query: URLSearchParams }): VNode {
  const stream = tab === "security" ? tab : "admin";
  const kinds = useResource<AuditKinds>("/audit/kinds");
  const kept = Object.fromEntries([...query].filter(([name]) => name !== "kind" && name !== "actor"));
  return (
    <Page title="Audit" lead="What keys did, and what clients were denied.">
      <Tabs label="Audit streams" tabs={Object.entries(streams).map(([id, { name, path }]) => ({ name, href: href(path, kept), current: id === stream }))} />
      <Loaded from={kinds}>{(all) => <Records key={stream} stream={stream} kinds={all[stream]} query={query} />}</Loaded>
    </Page>
  );
}

function Records({ stream, kinds, query }: { stream: Stream; kinds: readonly string[]; query: URLSearchParams }): VNode {
  const [live, setLive] = useState(true);
  const filters = Object.fromEntries(["kind", "user", "conversation", "actor"].map((name) => [name, query.get(name) ?? ""]));
  const feed = useFeed("/audit", { stream, ...filters, ...periodOf(query) }, recordsOf, live);
  return (
    <Card title="Records" lead="Newest first. Filters match whole values." actions={feed.page === 1 && <LiveSwitch live={live} failing={Boolean(feed.error)} onChange={setLive} />}>
      <Filters path={streams[stream].path} query={query} fields={[
        { name: "kind", label: "Kind", options: [["", "All"], ...kinds.toSorted()] },
        { name: "actor", label: "Key" },
        { name: "user", label: "User" },
        { name: "conversation", label: "Conversation" },
        ...periodFields,
      ]} />
      <Loaded from={feed}>
        {(records) => records.length > 0 ? <AuditTable records={records} />
          : query.size > 0 ? <NoMatch what="record" paging={feed} /> : <Empty title="No records yet" paging={feed}>{streams[stream].empty}</Empty>}
      </Loaded>
      <Pager paging={feed} />
    </Card>
  );
}

export function AuditTable({ records, label }: { records: readonly AuditRecord[]; label?: string }): VNode {
  return (
    <Table
      label={label ?? "Audit records"}
      rows={records}
      rowKey={({ kind, seq }) => `${kind} ${seq}`}
      columns={[
        { name: "Time", kind: "short", render: ({ time }) => <Time at={time} /> },
        { name: "Kind", kind: "short", render: (record) => <><Tag>{record.kind}</Tag>{record.count > 1 && ` ×${count(record.count)}`}</> },
        records.some(({ actor }) => actor) && { name: "Key", render: ({ actor }) => actor },
        { name: "User", render: ({ user }) => user && <UserLink user={user} /> },
        { name: "Conversation", render: ({ conversation }) => conversation && <ConversationLink id={conversation} /> },
        { name: "Details", kind: "wide", render: (record) => <Details record={record} /> },
      ]}
    />
  );
}

function Details({ record: { reason, subject, limit, address, origin, code, node, session, dry_run } }: { record: AuditRecord }): VNode {
  const facts = Object.entries({ subject, limit, address, origin, code, node, session }).filter(([, value]) => value).map(([name, value]) => `${name} ${value}`);
  return (
    <>
      {reason && <bdi>{reason}</bdi>} {dry_run && <Tag tone="wait">dry run</Tag>}
      {facts.length > 0 && <p class="hint"><bdi>{facts.join(" · ")}</bdi></p>}
    </>
  );
}
