// The table of client sessions, which several views show.

import type { VNode } from "preact";
import type { ClientSession } from "../api/types.ts";
import { bytes, count, plural } from "../ui/format.ts";
import { Table } from "../ui/layout.tsx";
import { Tag, Time, UserLink } from "../ui/values.tsx";

const transports: Readonly<Record<string, string>> = { websocket: "WebSocket", sse: "SSE", phoenix: "Phoenix" };
/** More subscriptions than this are collapsed. */
const maxListed = 3;

export function SessionTable({ sessions, withUser = false }: { sessions: readonly ClientSession[]; withUser?: boolean }): VNode {
  return (
    <Table
      label="Sessions"
      rows={sessions}
      rowKey={({ id }) => id}
      columns={[
        withUser && { name: "User", render: ({ user }) => <strong><UserLink user={user} /></strong> },
        { name: "Session", render: ({ id, address }) => <>{id}<p class="hint">{address}</p></> },
        { name: "Transport", kind: "short", render: ({ transport }) => transport && (transports[transport] ?? transport) },
        { name: "Connected", kind: "short", render: ({ connected_at }) => <Time at={connected_at} /> },
        { name: "Subscriptions", render: (session) => <Subscriptions session={session} /> },
        { name: "Delivered", kind: "number", render: ({ delivered }) => count(delivered) },
        { name: "Backlog", kind: "number", render: ({ queue_bytes }) => (queue_bytes > 0 ? <Tag tone="wait">{bytes(queue_bytes)}</Tag> : bytes(0)) },
      ]}
    />
  );
}

function Subscriptions({ session }: { session: ClientSession }): VNode {
  const all = session.subscriptions ?? [];
  if (all.length === 0) return <span class="quiet">none</span>;
  const list = <ul>{all.map(({ subject, queue }) => <li key={`${subject} ${queue}`}><code>{subject}</code>{queue && <> in group <bdi>{queue}</bdi></>}</li>)}</ul>;
  return all.length > maxListed ? <details><summary>{plural(all.length, "subscription")}</summary>{list}</details> : list;
}
