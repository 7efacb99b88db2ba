// One user: sessions, conversations, and the actions that end access.

import type { VNode } from "preact";
import { path, withQuery } from "../api/client.ts";
import { refreshMillis, usePaged, useResource } from "../api/hooks.ts";
import type { ConversationPage, Kicked, SessionPage, UserAccess } from "../api/types.ts";
import { href } from "../router.ts";
import { directoryOf, useSession } from "../session.ts";
import { plural } from "../ui/format.ts";
import { ActionButton, Field, type Values } from "../ui/forms.tsx";
import { Card, Page, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded, Notice, Silent } from "../ui/states.tsx";
import { ConversationLink, Tag, Time } from "../ui/values.tsx";
import { SessionTable } from "./sessions.tsx";

export function UserView({ user }: { user: string }): VNode {
  const { key, may } = useSession();
  const access = useResource<UserAccess>(path`/users/${user}`, refreshMillis);
  const list = usePaged<SessionPage>("/sessions", { user }, refreshMillis);
  const reload = (): void => {
    access.reload();
    list.reload();
  };
  return (
    <Page
      title={user}
      parent={{ name: "Users", href: href("users") }}
      lead={<>In the audit log: <a href={href("audit", { user })}>administrative actions</a>, <a href={href("audit/security", { user })}>refusals</a></>}
      actions={may.operate && access.data && <Actions user={user} blocked={Boolean(access.data.block)} onDone={reload} />}
    >
      <Loaded from={access}>{(loaded) => <Restrictions access={loaded} />}</Loaded>
      <Card title="Sessions">
        <Silent nodes={list.data?.silent} />
        <Loaded from={list}>
          {({ sessions }) => (sessions.length > 0 ? <SessionTable sessions={sessions} /> : <Empty title="Not connected" paging={list}>If the user is trying to connect, look at the refusals in the audit log.</Empty>)}
        </Loaded>
        <Pager paging={list} />
      </Card>
      <Card title="Conversations" actions={<a class="button small" href={href("why", { user })}>Explain access</a>}>
        {directoryOf(key) === "token"
          ? <Empty title="The user’s token lists them">Use “Explain access” while the user is connected.</Empty>
          : <Memberships user={user} />}
      </Card>
    </Page>
  );
}

export function Restrictions({ access: { block, tokens_revoked_before } }: { access: UserAccess }): VNode {
  return (
    <>
      {block && <Notice tone="wait"><p>Blocked by {block.by} since <Time at={block.created} />{block.reason ? <>: <bdi>{block.reason}</bdi></> : "."}</p></Notice>}
      {tokens_revoked_before && <Notice tone="wait"><p>Tokens issued before <Time at={tokens_revoked_before} /> are revoked.</p></Notice>}
    </>
  );
}

function Memberships({ user }: { user: string }): VNode {
  const list = usePaged<ConversationPage>("/conversations", { member: user });
  return (
    <>
      <Loaded from={list}>
        {({ conversations }) => conversations.length === 0 ? <Empty title="Not a member of any conversation" paging={list}>Check the user id, or add the user on a conversation’s “Members” tab.</Empty> : (
          <Table
            label="Conversations"
            rows={conversations}
            rowKey={({ id }) => id}
            columns={[
              { name: "Conversation", render: ({ id, owner }) => <><ConversationLink id={id} /> {owner === user && <Tag>owner</Tag>}</> },
              { name: "Actions", kind: "actions", render: ({ id }) => <a class="button small" href={href("why", { user, conversation: id })} aria-label={`Explain ${id}`}>Explain</a> },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

function Actions({ user, blocked, onDone }: { user: string; blocked: boolean; onDone: () => void }): VNode {
  const { api } = useSession();
  const kick = async (value: Values): Promise<string> => {
    const { kicked, silent } = await api.send<Kicked>("DELETE", withQuery(path`/users/${user}/sessions`, { reason: value("reason") }));
    return `Closed ${plural(kicked, "session")}.${silent?.length ? ` No reply from ${silent.join(", ")}, where sessions may remain.` : ""}`;
  };
  const revoke = async (): Promise<string> => {
    await api.send("POST", "/revocations", { user });
    return `Revoked the tokens of ${user}.`;
  };
  const block = async (value: Values): Promise<string> => {
    await api.send("PUT", path`/users/${user}/block`, { reason: value("reason"), message: value("message") });
    return `Blocked ${user}.`;
  };
  return (
    <>
      <ActionButton label="Kick" title={`Kick ${user}?`} look="danger" perform={kick} onDone={onDone}>
        <p>All of the user’s sessions are closed, on every node. The user can connect again.</p>
        <Field name="reason" label="Reason" hint="Optional. The client receives it, and the audit log records it." />
      </ActionButton>
      <ActionButton label="Revoke tokens" title={`Revoke the tokens of ${user}?`} look="danger" perform={revoke} onDone={onDone}>
        <p>Every token issued until now is rejected, and the sessions that use one are closed. A new token works if it has the claim <code>iat</code>.</p>
      </ActionButton>
      {blocked ? <Unblock user={user} onDone={onDone} /> : (
        <ActionButton label="Block" title={`Block ${user}?`} look="danger" perform={block} onDone={onDone}>
          <p>The user’s sessions are closed, and no token works until you unblock the user.</p>
          <Field name="reason" label="Reason" hint="Optional. The audit log records it, and the user does not see it." />
          <Field name="message" label="Message to the user" hint="Optional. The user’s clients receive it." />
        </ActionButton>
      )}
    </>
  );
}

export function Unblock({ user, small = false, onDone }: { user: string; small?: boolean; onDone: () => void }): VNode {
  const { api } = useSession();
  const unblock = async (): Promise<string> => {
    await api.send("DELETE", path`/users/${user}/block`);
    return `Unblocked ${user}.`;
  };
  return (
    <ActionButton label="Unblock" target={user} title={`Unblock ${user}?`} small={small} perform={unblock} onDone={onDone}>
      <p>The user can connect again with any valid token.</p>
    </ActionButton>
  );
}
