// The lists of sessions, blocked users and revoked tokens.

import type { VNode } from "preact";
import { path } from "../api/client.ts";
import { refreshMillis, usePaged } from "../api/hooks.ts";
import type { Revocation, RevocationPage, SessionPage } from "../api/types.ts";
import { href, userHref } from "../router.ts";
import { useSession } from "../session.ts";
import { ActionButton, Field, Filters, type Values } from "../ui/forms.tsx";
import { Card, Page, Pager, Table, Tabs } from "../ui/layout.tsx";
import { Empty, Loaded, Silent } from "../ui/states.tsx";
import { Time, UserLink } from "../ui/values.tsx";
import { SessionTable } from "./sessions.tsx";
import { Unblock } from "./user.tsx";

export function Users({ tab, query }: { tab: string | undefined; query: URLSearchParams }): VNode {
  return (
    <Page title="Users" lead="Open a user to kick, block or revoke.">
      <Tabs label="Users" tabs={[
        { name: "Sessions", href: href("users"), current: tab !== "blocked" && tab !== "revoked" },
        { name: "Blocked", href: href("users/blocked"), current: tab === "blocked" },
        { name: "Revoked tokens", href: href("users/revoked"), current: tab === "revoked" },
      ]} />
      {tab === "revoked" ? <Revoked /> : <div class="card">{tab === "blocked" ? <Blocked /> : <Sessions query={query} />}</div>}
    </Page>
  );
}

function Sessions({ query }: { query: URLSearchParams }): VNode {
  const q = query.get("q") ?? "";
  const conversation = query.get("conversation") ?? "";
  const list = usePaged<SessionPage>("/sessions", { q, conversation }, refreshMillis);
  return (
    <>
      <Filters path="users" query={query} fields={[
        { name: "q", label: "Search", placeholder: "Part of a user id" },
        { name: "conversation", label: "Conversation", placeholder: "Exact id" },
      ]} />
      <Silent nodes={list.data?.silent} />
      <Loaded from={list}>
        {({ sessions }) => sessions.length > 0 ? <SessionTable sessions={sessions} withUser /> : (
          <Empty title={q || conversation ? "No session matches" : "Nobody is connected"} paging={list}>
            {q ? <a href={userHref(q)}>Open the user “<bdi>{q}</bdi>”</a> : "To open a user who is not connected, search for the whole user id."}
          </Empty>
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

function Blocked(): VNode {
  const { may } = useSession();
  const list = usePaged<RevocationPage>("/users", {}, refreshMillis);
  return (
    <>
      <Loaded from={list}>
        {({ revocations }) => revocations.length === 0 ? <Empty title="Nobody is blocked" paging={list}>To block a user, find them under “Sessions”.</Empty> : (
          <Table
            label="Blocked users"
            rows={revocations}
            rowKey={({ user = "" }) => user}
            columns={[
              { name: "User", render: ({ user = "" }) => <strong><UserLink user={user} /></strong> },
              { name: "Reason", render: ({ reason }) => reason && <bdi>{reason}</bdi> },
              { name: "Message to the user", render: ({ message }) => message && <bdi>{message}</bdi> },
              { name: "By", render: ({ by }) => by },
              { name: "Since", kind: "short", render: ({ created }) => <Time at={created} /> },
              may.operate && { name: "Actions", kind: "actions", render: ({ user = "" }) => <Unblock user={user} small onDone={list.reload} /> },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

function Revoked(): VNode {
  const { api, may } = useSession();
  const list = usePaged<RevocationPage>("/revocations", {}, refreshMillis);
  const revoke = async (value: Values): Promise<string> => {
    await api.send("POST", "/revocations", { jti: value("jti") });
    return "Revoked the token.";
  };
  const restore = async ({ user = "", jti }: Revocation): Promise<string> => {
    await api.send("DELETE", jti ? path`/revocations/tokens/${jti}` : path`/revocations/users/${user}`);
    return "Lifted the revocation.";
  };
  const lift = (revocation: Revocation): VNode => (
    <ActionButton label="Lift" target={revocation.jti ?? revocation.user ?? ""} title="Lift this revocation?" small perform={() => restore(revocation)} onDone={list.reload}>
      <p>Tokens that it covers are accepted again until they expire.</p>
    </ActionButton>
  );
  return (
    <Card
      title="Revocations"
      actions={may.operate && (
        <ActionButton label="Revoke a token" title="Revoke one token" look="danger" small perform={revoke} onDone={list.reload}>
          <Field name="jti" label="Token id" required hint="The token’s jti claim. Connections that use the token are closed." />
        </ActionButton>
      )}
    >
      <Loaded from={list}>
        {({ revocations }) => revocations.length === 0 ? <Empty title="No token is revoked" paging={list}>To revoke all of a user’s tokens, find the user under “Sessions”.</Empty> : (
          <Table
            label="Revoked tokens"
            rows={revocations}
            rowKey={({ user, jti }) => JSON.stringify([user, jti])}
            columns={[
              { name: "Tokens", render: ({ user = "", jti, before }) => (jti ? <>Id <code>{jti}</code></> : <>All of <UserLink user={user} /> issued before <Time at={before} /></>) },
              { name: "By", render: ({ by }) => by },
              { name: "Since", kind: "short", render: ({ created }) => <Time at={created} /> },
              { name: "Until", kind: "short", render: ({ until }) => <Time at={until} /> },
              may.operate && { name: "Actions", kind: "actions", render: lift },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </Card>
  );
}
