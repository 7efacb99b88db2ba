// One conversation: its heading and tabs.

import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { path } from "../api/client.ts";
import { refreshMillis, useResource } from "../api/hooks.ts";
import type { Categories, ConversationReply } from "../api/types.ts";
import { conversationHref, href, navigate } from "../router.ts";
import { directoryOf, useSession } from "../session.ts";
import { plural } from "../ui/format.ts";
import { ActionButton } from "../ui/forms.tsx";
import { Page, Tabs } from "../ui/layout.tsx";
import { Empty, Loaded, Silent } from "../ui/states.tsx";
import { UserLink } from "../ui/values.tsx";
import { Members } from "./members.tsx";
import { Runs } from "./run-list.tsx";
import { RunView } from "./runs.tsx";
import { History, Live } from "./statuses.tsx";

const tabs = [["", "Live"], ["history", "History"], ["runs", "Runs"], ["members", "Members"]] as const;

const deletionEffects = {
  "built-in": "Its statuses and runs are deleted, and its members lose access.",
  token: "Its statuses and runs are deleted, and its links end. Tokens that list the id keep their access to it.",
  external: "Its statuses and runs are deleted. Remove it from the external directory first.",
};

interface Props {
  readonly id: string;
  readonly tab: string | undefined;
  readonly run: string | undefined;
  readonly query: URLSearchParams;
}

export function ConversationView({ id, tab = "", run, query }: Props): VNode {
  const { may } = useSession();
  const reply = useResource<ConversationReply>(path`/conversations/${id}`, refreshMillis);
  const categories = useResource<Categories>(path`/conversations/${id}/categories`);
  const { conversation, subscribers } = reply.data ?? {};
  const { reload: reloadCategories } = categories;
  const ownCategories = conversation && (conversation.categories ?? []).join();
  useEffect(reloadCategories, [reloadCategories, ownCategories]);
  const parent = { name: "Conversations", href: href("conversations") };
  if (reply.error?.code === 404) {
    return (
      <Page title={id} parent={parent}>
        <div class="card"><Empty title="This conversation does not exist">It may have been deleted. <a href={href("conversations", { q: id })}>Search for a similar id</a>.</Empty></div>
      </Page>
    );
  }
  const lead = conversation && (
    <>
      {conversation.title && <><code>{id}</code> · </>}
      {conversation.owner && <>Owned by <UserLink user={conversation.owner} /> · </>}
      {plural(subscribers?.connections ?? 0, "connection")} from {plural(subscribers?.users ?? 0, "user")}
    </>
  );
  const actions = conversation && (
    <>
      {may.inspect && <a class="button" href={href("why", { conversation: id })}>Explain access</a>}
      {may.inspect && <a class="button" href={href("failures", { conversation: id })}>Show failures</a>}
      {may.manage && tab !== "runs" && <Delete id={id} />}
    </>
  );
  return (
    <Page title={conversation?.title ?? id} parent={parent} lead={lead} actions={actions}>
      {may.inspect && <Tabs label="Conversation" tabs={tabs.map(([to, name]) => ({ name, href: conversationHref(id, to), current: to === tab }))} />}
      <Silent nodes={reply.data?.silent} />
      {/* A conversation that is deleted and created again has none of the old statuses. */}
      <Loaded key={`${conversation?.created} ${reply.data?.last_deleted}`} from={reply}>
        {(loaded) => {
          if (tab === "members" || !may.inspect) return <Members conversation={loaded.conversation} onChange={reply.reload} />;
          if (tab === "runs") return run ? <RunView conversation={id} id={run} /> : <Runs conversation={id} query={query} />;
          return (
            <Loaded from={categories}>
              {(all) => (tab === "history" ? <History conversation={id} categories={all.categories} query={query} /> : <Live conversation={id} categories={all.categories} />)}
            </Loaded>
          );
        }}
      </Loaded>
    </Page>
  );
}

function Delete({ id }: { id: string }): VNode {
  const { api, key } = useSession();
  const remove = async (): Promise<string> => {
    await api.send("DELETE", path`/conversations/${id}`);
    return `Deleted ${id}.`;
  };
  return (
    <ActionButton label="Delete conversation" target={id} title={`Delete ${id}?`} look="danger" perform={remove} onDone={() => navigate(href("conversations"))}>
      <p>{deletionEffects[directoryOf(key)]} This cannot be undone.</p>
    </ActionButton>
  );
}
