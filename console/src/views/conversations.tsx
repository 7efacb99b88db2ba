import type { VNode } from "preact";
import { usePaged } from "../api/hooks.ts";
import type { ConversationPage } from "../api/types.ts";
import { conversationHref, navigate } from "../router.ts";
import { useSession } from "../session.ts";
import { count } from "../ui/format.ts";
import { ActionButton, Field, Filters, splitList, type Values } from "../ui/forms.tsx";
import { Page, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded, Notice } from "../ui/states.tsx";
import { ConversationLink, Time, UserLink } from "../ui/values.tsx";

export function Conversations({ query }: { query: URLSearchParams }): VNode {
  const { may } = useSession();
  const q = query.get("q") ?? "";
  const member = query.get("member") ?? "";
  const list = usePaged<ConversationPage>("/conversations", { q, member, activity: may.inspect || undefined });
  return (
    <Page title="Conversations" actions={may.manage && <Create />}>
      <div class="card">
        <Filters path="conversations" query={query} fields={[
          { name: "q", label: "Search", placeholder: "Part of an id, title, owner or member" },
          { name: "member", label: "Member", placeholder: "Exact user id" },
        ]} />
        {list.data?.activity_partial && <Notice tone="wait">The statuses cannot be read at the moment, so the last activity may be missing.</Notice>}
        <Loaded from={list}>
          {({ conversations }) => conversations.length > 0 ? (
            <Table
              label="Conversations"
              rows={conversations}
              rowKey={({ id }) => id}
              columns={[
                { name: "Conversation", render: ({ id }) => <strong><ConversationLink id={id} /></strong> },
                { name: "Title", render: ({ title }) => title && <bdi>{title}</bdi> },
                { name: "Owner", render: ({ owner }) => owner && <UserLink user={owner} /> },
                { name: "Members", kind: "number", render: ({ owner, members = [] }) => owner && count(1 + members.length) },
                may.inspect && { name: "Last activity", kind: "short", render: ({ last_activity }) => <Time at={last_activity} /> },
                { name: "Created", kind: "short", render: ({ owner, created }) => owner && <Time at={created} /> },
              ]}
            />
          ) : q || member ? (
            <Empty title="No conversation matches" paging={list}>Check the spelling, or search for a shorter part.</Empty>
          ) : (
            <Empty title="No conversations yet" paging={list}>Create one with <code>statuswire conversation create ID --owner USER</code>.</Empty>
          )}
        </Loaded>
        <Pager paging={list} />
      </div>
    </Page>
  );
}

function Create(): VNode {
  const { api } = useSession();
  const create = async (value: Values): Promise<string> => {
    const id = value("id");
    await api.send("POST", "/conversations", { id, title: value("title"), owner: value("owner"), members: splitList(value("members")) });
    navigate(conversationHref(id));
    return `Created ${id}.`;
  };
  return (
    <ActionButton label="Create conversation" title="Create a conversation" look="primary" perform={create}>
      <Field name="id" label="Id" required hint="Letters, digits, - and _." />
      <Field name="title" label="Title" hint="Optional." />
      <Field name="owner" label="Owner" required hint="A user id." />
      <Field name="members" label="Other members" hint="User ids, separated by commas. Optional." />
    </ActionButton>
  );
}
