import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { path } from "../api/client.ts";
import { usePaged } from "../api/hooks.ts";
import type { Key, KeyPage, KeyReply } from "../api/types.ts";
import { href } from "../router.ts";
import { storeToken, useSession } from "../session.ts";
import { ActionButton, Dialog, Field, splitList, type Values } from "../ui/forms.tsx";
import { Page, Pager, Table } from "../ui/layout.tsx";
import { Loaded } from "../ui/states.tsx";
import { Tag, Time } from "../ui/values.tsx";

/** The console only creates and rotates keys with a bearer token, so the reply has one. */
type Issued = Required<KeyReply>;

const roles = [
  ["viewer", "viewer: reads everything"],
  ["operator", "operator: reads and changes everything"],
  ["manager", "manager: manages conversations"],
  ["service", "service: publishes statuses"],
] as const;

export function Keys(): VNode {
  const { api, key: own, may } = useSession();
  const list = usePaged<KeyPage>("/keys", {});
  const [issued, setIssued] = useState<Issued>();
  const create = async (value: Values): Promise<string> => {
    const limits = ["categories", "conversations"].filter(value).map((name) => [name, splitList(value(name))]);
    setIssued(await api.send<Issued>("POST", "/keys", { name: value("name"), role: value("role"), ...Object.fromEntries(limits) }));
    return `Created the key ${value("name")}.`;
  };
  const rotate = async (name: string): Promise<string> => {
    const request = api.send<Issued>("POST", path`/keys/${name}/rotate`);
    if (name === own.name) {
      api.switchTo(request.then(({ token }) => token));
      storeToken((await request).token);
    }
    setIssued(await request);
    return `Rotated the token of ${name}.`;
  };
  const revoke = async (name: string): Promise<string> => {
    await api.send("DELETE", path`/keys/${name}`);
    return `Revoked the key ${name}.`;
  };
  const actions = ({ name, bearer, built_in }: Key): VNode => (
    <>
      {(bearer || (built_in && (name === "operator" || name === "service"))) && (
        <ActionButton label="Rotate" target={name} title={`Rotate the token of ${name}?`} small perform={() => rotate(name)}>
          <p>The current token stops working at once. Everything that uses it needs the new one.</p>
        </ActionButton>
      )}
      {!built_in && (
        <ActionButton label="Revoke" target={name} title={`Revoke the key ${name}?`} look="danger" small perform={() => revoke(name)} onDone={list.reload}>
          <p>It stops working at once, its connections are closed, and its read-only links end. This cannot be undone.{name === own.name && " You are signed in with this key and will be signed out."}</p>
        </ActionButton>
      )}
    </>
  );
  return (
    <Page
      title="Keys"
      lead="Credentials of services and people. The audit log records actions under the key’s name."
      actions={may.operate && (
        <ActionButton label="Create key" title="Create a key" look="primary" perform={create} onDone={list.reload}>
          <Field name="name" label="Name" required />
          <Field name="role" label="Role" options={roles} />
          <Field name="categories" label="Categories" hint="Optional, for a service: the categories it may publish, separated by commas." />
          <Field name="conversations" label="Conversation prefixes" hint="Optional, for a service: how the ids of its conversations start, separated by commas." />
        </ActionButton>
      )}
    >
      <div class="card">
        <Loaded from={list}>
          {({ keys }) => (
            <Table
              label="Keys"
              rows={keys}
              rowKey={({ name }) => name}
              columns={[
                { name: "Name", render: ({ name }) => <><strong><a href={href("audit", { actor: name })}>{name}</a></strong> {name === own.name && <Tag tone="good">you</Tag>}</> },
                { name: "Role", kind: "short", render: (key) => <>{key.role} {key.act_for_users && <Tag>acts for users</Tag>} {key.manage_conversations && <Tag>manages conversations</Tag>}</> },
                { name: "Type", kind: "short", render: ({ built_in, bearer }) => (built_in ? "built-in" : bearer ? "bearer token" : "nkey") },
                { name: "Limited to", render: ({ categories = [], conversations = [] }) => [...categories, ...conversations.map((prefix) => `${prefix}*`)].join(", ") },
                { name: "Created", kind: "short", render: ({ created }) => <Time at={created} /> },
                may.operate && { name: "Actions", kind: "actions", render: actions },
              ]}
            />
          )}
        </Loaded>
        <Pager paging={list} />
      </div>
      {issued && <NewToken issued={issued} onClose={() => setIssued(undefined)} />}
    </Page>
  );
}

function NewToken({ issued: { key, token }, onClose }: { issued: Issued; onClose: () => void }): VNode {
  const [label, setLabel] = useState("Copy");
  const copy = (): void => void navigator.clipboard.writeText(token).then(() => setLabel("Copied"), () => setLabel("Could not copy"));
  return (
    <Dialog title={`Token of ${key.name}`} onClose={onClose}>
      {(close) => (
        <div class="stack">
          <p>Store this token now. It is not shown again.</p>
          <textarea aria-label="Token" readOnly rows={3} value={token} onFocus={(event) => event.currentTarget.select()} />
          <div class="buttons end">
            {isSecureContext && <button type="button" aria-live="polite" onClick={copy}>{label}</button>}
            <button type="button" class="primary" onClick={close}>Done</button>
          </div>
        </div>
      )}
    </Dialog>
  );
}
