// Recent rejected publishes and failed webhooks.

import type { VNode } from "preact";
import { withQuery } from "../api/client.ts";
import { refreshMillis, useResource, useSlice } from "../api/hooks.ts";
import type { Failure, FailuresReply } from "../api/types.ts";
import { href } from "../router.ts";
import { count, sentence } from "../ui/format.ts";
import { Filters } from "../ui/forms.tsx";
import { Card, type Column, Page, Pager, Table, Tabs } from "../ui/layout.tsx";
import { Empty, Loaded, Silent } from "../ui/states.tsx";
import { ConversationLink, Tag, Time } from "../ui/values.tsx";

const conversationField = { name: "conversation", label: "Conversation", placeholder: "Exact id" };
const keyField = { name: "key", label: "Key", placeholder: "Exact name" };

const publishColumns: readonly Column<Failure>[] = [
  { name: "Key", render: ({ key }) => (key ? <strong><bdi>{key}</bdi></strong> : <span class="quiet">unknown</span>) },
  { name: "Request", kind: "short", render: ({ operation, transport }) => <>{operation} <Tag>{transport?.toUpperCase()}</Tag></> },
];
const webhookColumns: readonly Column<Failure>[] = [
  { name: "Receiver", render: ({ receiver }) => <strong>{receiver}</strong> },
  { name: "Event", kind: "short", render: ({ operation }) => operation },
];

export function Failures({ tab, query }: { tab: string | undefined; query: URLSearchParams }): VNode {
  const webhooks = tab === "webhooks";
  const [conversation, key] = [query.get("conversation") ?? "", query.get("key") ?? ""];
  const reply = useResource<FailuresReply>(withQuery("/failures", { conversation, key }), refreshMillis);
  const page = useSlice("failures", (webhooks ? reply.data?.webhooks : reply.data?.publishes) ?? []);
  const title = webhooks ? "Failed webhooks" : "Rejected publishes";
  return (
    <Page title="Failures" lead="The last 24 hours on all nodes, with repeats counted. A node forgets its own when it restarts.">
      <Tabs label="Failures" tabs={[
        { name: "Publishes", href: href("failures", { conversation }), current: !webhooks },
        { name: "Webhooks", href: href("failures/webhooks", { conversation }), current: webhooks },
      ]} />
      <Silent nodes={reply.data?.silent} />
      <Card key={title} title={title} lead={!webhooks && "A NATS publish outside its key’s permissions appears only in the server’s log."}>
        <Filters path={webhooks ? "failures/webhooks" : "failures"} query={query} fields={webhooks ? [conversationField] : [conversationField, keyField]} />
        <Loaded from={reply}>
          {() => page.items.length === 0 ? <Empty title={`No ${title.toLowerCase()}`}>{(conversation || key) && "Remove a filter to see others."}</Empty> : (
            <Table
              label={title}
              rows={page.items}
              rowKey={(f) => JSON.stringify([f.key, f.receiver, f.transport, f.operation, f.code, f.conversation, f.other_conversations])}
              columns={[
                { name: "Last", kind: "short", render: ({ last }) => <Time at={last} /> },
                ...(webhooks ? webhookColumns : publishColumns),
                { name: "Conversation", render: (f) => (f.conversation ? <ConversationLink id={f.conversation} /> : f.other_conversations && <span class="quiet">others</span>) },
                { name: "Reason", kind: "wide", render: ({ reason, code }) => <><bdi>{sentence(reason)}</bdi> {!webhooks && <span class="quiet">({code})</span>}</> },
                { name: "Count", kind: "number", render: (f) => <>{count(f.count)}{f.count > 1 && <p class="hint">since <Time at={f.first} /></p>}</> },
              ]}
            />
          )}
        </Loaded>
        {reply.data?.more && <p class="hint">Older failures are left out. Use a filter to find them.</p>}
        <Pager paging={page} />
      </Card>
      {webhooks && reply.data && <Receivers receivers={reply.data.receivers} />}
    </Page>
  );
}

function Receivers({ receivers }: Pick<FailuresReply, "receivers">): VNode {
  return (
    <Card title="Receivers" lead="Failed events wait for a retry.">
      {receivers.length === 0 ? <Empty title="No receivers">Add one with the setting <code>webhooks</code>.</Empty> : (
        <Table
          label="Receivers"
          rows={receivers}
          rowKey={({ name }) => name}
          columns={[
            { name: "Receiver", render: ({ name }) => <strong>{name}</strong> },
            { name: "Last delivery", render: ({ last_delivered }) => (last_delivered ? <Time at={last_delivered} /> : <span class="quiet">none since the start</span>) },
            { name: "Waiting", kind: "number", render: ({ backlog }) => count(backlog) },
            { name: "Dropped", kind: "number", render: ({ dropped }) => count(dropped) },
          ]}
        />
      )}
    </Card>
  );
}
