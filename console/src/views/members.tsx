// Who belongs to a conversation, and who is connected to it.

import type { VNode } from "preact";
import { path } from "../api/client.ts";
import { refreshMillis, usePaged, useSlice } from "../api/hooks.ts";
import type { Conversation, PresencePage } from "../api/types.ts";
import { href } from "../router.ts";
import { directoryOf, useSession } from "../session.ts";
import { count, plural } from "../ui/format.ts";
import { ActionButton, Field, type Values } from "../ui/forms.tsx";
import { Card, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { Tag, Time, UserLink } from "../ui/values.tsx";

export function Members({ conversation: { id, owner, members = [] }, onChange }: { conversation: Conversation; onChange: () => void }): VNode {
  const { api, key, may } = useSession();
  const all = owner ? [owner, ...members] : members;
  const decider = directoryOf(key) === "token" ? "The users’ tokens decide" : "An external directory decides";
  const list = useSlice("members", all);
  const add = async (value: Values): Promise<string> => {
    await api.send("POST", path`/conversations/${id}/members`, { member: value("user") });
    return `Added ${value("user")}.`;
  };
  const remove = async (user: string): Promise<string> => {
    await api.send("DELETE", path`/conversations/${id}/members/${user}`);
    return `Removed ${user}.`;
  };
  const actions = (user: string): VNode => (
    <>
      {may.inspect && <a class="button small" href={href("why", { user, conversation: id })} aria-label={`Explain ${user}`}>Explain</a>}
      {may.edit && user !== owner && (
        <ActionButton label="Remove" target={user} title={`Remove ${user}?`} look="danger" small perform={() => remove(user)} onDone={onChange}>
          <p>The user’s subscriptions to {id} end at once.</p>
        </ActionButton>
      )}
    </>
  );
  return (
    <div class="columns">
      <Card
        title="Members"
        lead={all.length > 0 && `${plural(all.length, "user")} may subscribe.`}
        actions={may.edit && (
          <ActionButton label="Add member" title="Add a member" small perform={add} onDone={onChange}>
            <Field name="user" label="User id" required hint="The user can then read this conversation, including its history." />
          </ActionButton>
        )}
      >
        {all.length === 0 ? <Empty title="No members are listed">{decider} who has access. Use “Explain access” to check a user.</Empty> : (
          <Table
            label="Members"
            rows={list.items}
            rowKey={(user) => user}
            columns={[
              { name: "User", render: (user) => <><UserLink user={user} /> {user === owner && <Tag>owner</Tag>}</> },
              { name: "Actions", kind: "actions", render: actions },
            ]}
          />
        )}
        <Pager paging={list} />
      </Card>
      {may.inspect && <Present conversation={id} />}
    </div>
  );
}

function Present({ conversation }: { conversation: string }): VNode {
  const list = usePaged<PresencePage>(path`/conversations/${conversation}/presence`, {}, refreshMillis);
  return (
    <Card title="Presence" lead={list.data && `${plural(list.data.total, "user")} connected now.`}>
      <Loaded from={list}>
        {({ members }) => members.length === 0 ? <Empty title="Nobody is here" paging={list}>Users appear when they subscribe to this conversation.</Empty> : (
          <Table
            label="Presence"
            rows={members}
            rowKey={({ user }) => user}
            columns={[
              { name: "User", render: ({ user }) => <UserLink user={user} /> },
              { name: "Since", kind: "short", render: ({ since }) => <Time at={since} /> },
              { name: "Connections", kind: "number", render: ({ connections }) => count(connections) },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </Card>
  );
}
