import type { VNode } from "preact";
import { path } from "../api/client.ts";
import { usePaged } from "../api/hooks.ts";
import type { ConversationPage } from "../api/types.ts";
import { conversationHref, navigate } from "../router.ts";
import { directoryOf, useSession } from "../session.ts";
import { count } from "../ui/format.ts";
import { ActionButton, Field, Filters, splitList, type Values } from "../ui/forms.tsx";
import { Page, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded, Notice } from "../ui/states.tsx";
import { ConversationLink, Time, UserLink } from "../ui/values.tsx";

const memberField = { name: "member", label: "Member", placeholder: "Exact user id" };

export function Conversations({ query }: { query: URLSearchParams }): VNode {
  const { key, may } = useSession();
  const directory = directoryOf(key);
  const q = query.get("q") ?? "";
  const member = directory === "token" ? "" : (query.get("member") ?? "");
  const search = { name: "q", label: "Search", placeholder: directory === "built-in" ? "Part of an id, title, owner or member" : "Part of an id" };
  return (
    <Page
      title="Conversations"
      lead={directory === "token" && "The users’ tokens give access. These conversations have statuses or runs."}
      actions={directory === "built-in" ? may.edit && <Create /> : <Open />}
    >
      <div class="card">
        <Filters path="conversations" query={query} fields={directory === "token" ? [search] : [search, memberField]} />
        {directory === "external" && !member
          ? <Empty title="Enter a member">An external directory lists the conversations of one user at a time.</Empty>
          : <List q={q} member={member} />}
      </div>
    </Page>
  );
}

function List({ q, member }: { q: string; member: string }): VNode {
  const { key, may } = useSession();
  const isStored = directoryOf(key) === "built-in";
  const list = usePaged<ConversationPage>("/conversations", { q, member, activity: may.inspect || undefined });
  return (
    <>
      {list.data?.activity_partial && <Notice tone="wait">The statuses cannot be read at the moment, so the last activity may be missing.</Notice>}
      <Loaded from={list}>
        {({ conversations }) => conversations.length > 0 ? (
          <Table
            label="Conversations"
            rows={conversations}
            rowKey={({ id }) => id}
            columns={[
              { name: "Conversation", render: ({ id }) => <strong><ConversationLink id={id} /></strong> },
              isStored && { name: "Title", render: ({ title }) => title && <bdi>{title}</bdi> },
              isStored && { name: "Owner", render: ({ owner }) => owner && <UserLink user={owner} /> },
              isStored && { name: "Members", kind: "number", render: ({ owner, members = [] }) => owner && count(1 + members.length) },
              may.inspect && { name: "Last activity", kind: "short", render: ({ last_activity }) => <Time at={last_activity} /> },
              isStored && { name: "Created", kind: "short", render: ({ owner, created }) => owner && <Time at={created} /> },
            ]}
          />
        ) : q || member ? (
          <Empty title="No conversation matches" paging={list}>Check the spelling, or search for a shorter part.</Empty>
        ) : (
          <Empty title="No conversations yet" paging={list}>
            {isStored ? <>Create one with <code>statuswire conversation create ID --owner USER</code>.</> : "A conversation appears here when a service publishes to it."}
          </Empty>
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

/** For a conversation that the list lacks. The server checks the id. */
function Open(): VNode {
  const { api } = useSession();
  const open = async (value: Values): Promise<string> => {
    const id = value("id");
    await api.get(path`/conversations/${id}`);
    navigate(conversationHref(id));
    return `Opened ${id}.`;
  };
  return (
    <ActionButton label="Open conversation" title="Open a conversation" look="primary" perform={open}>
      <Field name="id" label="Id" required hint="The exact id. The conversation need not have a status yet." />
    </ActionButton>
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
