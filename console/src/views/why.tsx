// Why a user does or does not receive a conversation's statuses.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { withQuery } from "../api/client.ts";
import { useResource } from "../api/hooks.ts";
import type { Diagnosis, Step } from "../api/types.ts";
import { conversationHref, href, userHref } from "../router.ts";
import { sentence } from "../ui/format.ts";
import { Filters } from "../ui/forms.tsx";
import { Card, Page } from "../ui/layout.tsx";
import { Empty, Loaded, Prose, Silent } from "../ui/states.tsx";
import { Tag, Time, type Tone } from "../ui/values.tsx";
import { AuditTable } from "./audit.tsx";
import { SessionTable } from "./sessions.tsx";
import { Restrictions } from "./user.tsx";

const findings: Readonly<Record<string, readonly [string, Tone]>> = {
  blocked: ["Blocked", "bad"],
  refused: ["Access is denied", "bad"],
  not_connected: ["Allowed, but not connected", "wait"],
  not_subscribed: ["Connected, but not subscribed", "wait"],
  backlog: ["Subscribed, but reading slowly", "wait"],
  subscribed: ["Subscribed", "good"],
};

const notConnected = ["Not connected", "wait"] as const;

export function Why({ query }: { query: URLSearchParams }): VNode {
  const [asked, setAsked] = useState(0);
  const question = { user: query.get("user") ?? "", conversation: query.get("conversation") ?? "", category: query.get("category") ?? "" };
  return (
    <Page title="Why" lead="Find out why a user does or does not see a conversation’s statuses.">
      <div class="card">
        <Filters path="why" query={query} submit="Explain" onSubmit={() => setAsked(asked + 1)} fields={[
          { name: "user", label: "User", required: true },
          { name: "conversation", label: "Conversation", required: true },
          { name: "category", label: "Category", placeholder: "All" },
        ]} />
      </div>
      {question.user && question.conversation ? <Answer key={asked} url={withQuery("/diagnosis", question)} /> : (
        <div class="card"><Empty title="Enter a user and a conversation">The answer combines the access decision, current sessions, recent refusals and limits.</Empty></div>
      )}
    </Page>
  );
}

function Answer({ url }: { url: string }): VNode {
  return (
    <Loaded from={useResource<Diagnosis>(url)}>
      {(diagnosis) => {
        const { user, conversation, finding, access, sessions, limits, refusals } = diagnosis;
        const { delivery, unattributed_refusals: unattributed = [] } = diagnosis;
        const causes = [...(diagnosis.causes ?? []), ...(delivery?.causes ?? [])];
        const [headline, tone] = access.needs_token ? notConnected : (findings[finding] ?? [finding, "wait"]);
        return (
          <>
            <div class={`verdict ${tone}`} role="status">
              <strong>{headline}</strong>
              <p><Prose text={diagnosis.summary} /></p>
              <p><a href={userHref(user)}>Open the user</a> · <a href={conversationHref(conversation, "members")}>Open the conversation</a></p>
            </div>
            <Silent nodes={diagnosis.silent} />
            {causes.length > 0 && <Causes causes={causes} />}
            <Restrictions access={diagnosis} />
            <Card title="Access decision" lead={<>For a subscription to <code>{access.subject}</code></>} actions={!access.needs_token && <Tag tone={access.allowed ? "good" : "bad"}>{access.allowed ? "allowed" : "denied"}</Tag>}>
              <Steps steps={access.steps.filter(({ step }) => step !== "limits")} />
              {access.answer && <div><h3>The client receives</h3><pre>{access.answer}</pre></div>}
            </Card>
            {delivery && <Card title="From the publisher to the user"><Steps steps={delivery.steps} /></Card>}
            <Card title="Current sessions">
              {sessions.length > 0 ? <SessionTable sessions={sessions} /> : <Empty title="Not connected">The user has no session on any node that answered.</Empty>}
            </Card>
            <Card title="Recent refusals" lead={diagnosis.refusals_partial ? "Only the newest audit records were searched; the audit log may have more." : "The last 24 hours."} actions={<a class="button small" href={href("audit/security", { user })}>Open in the audit log</a>}>
              {refusals.length > 0 ? <AuditTable records={refusals} /> : <Empty title="No refusals">A login counts as this user’s only if its token has a valid signature.</Empty>}
            </Card>
            {unattributed.length > 0 && (
              <Card title="Unattributed logins" lead="The newest refusal of each kind. These may be anybody’s.">
                <AuditTable records={unattributed} label="Unattributed audit records" />
              </Card>
            )}
            <Card title="Limits">
              {limits.length > 0 ? <Steps steps={limits} /> : <Empty title="No limit was checked">Limits apply to the sessions of a user who has access.</Empty>}
            </Card>
          </>
        );
      }}
    </Loaded>
  );
}

function Causes({ causes }: { causes: NonNullable<Diagnosis["causes"]> }): VNode {
  return (
    <Card title="Possible causes">
      <ol class="steps">
        {causes.map(({ problem, fix, unattributed, last_seen }) => (
          <li key={problem}>
            <strong>{unattributed ? "unattributed" : "cause"}</strong>
            <div>
              <bdi>{problem}</bdi>
              <p>Fix: <Prose text={fix} /></p>
              {last_seen && <p class="hint">Last seen <Time at={last_seen} /></p>}
            </div>
          </li>
        ))}
      </ol>
    </Card>
  );
}

/** Joins the steps that differ only in their node. */
function acrossNodes(steps: readonly Step[]): { step: Step; nodes: string[] }[] {
  const groups = new Map<string, { step: Step; nodes: string[] }>();
  for (const step of steps) {
    const key = `${step.step} ${step.found}`;
    const group = groups.get(key) ?? { step, nodes: [] };
    if (step.node) group.nodes.push(step.node);
    groups.set(key, group);
  }
  return [...groups.values()];
}

function Steps({ steps }: { steps: readonly Step[] }): VNode {
  return (
    <ol class="steps">
      {acrossNodes(steps).map(({ step: { step, found, from }, nodes }) => {
        const where = nodes.length > 0 && `${nodes.length > 1 ? "nodes" : "node"} ${nodes.join(", ")}`;
        const hint = [from && `source: ${from}`, where].filter(Boolean).join(", ");
        return (
          <li key={`${step} ${found}`}>
            <strong>{step}</strong>
            <div>
              <bdi>{found}</bdi>
              {hint && <p class="hint"><bdi>{sentence(hint)}</bdi></p>}
            </div>
          </li>
        );
      })}
    </ol>
  );
}
