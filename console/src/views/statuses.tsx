// A conversation's statuses: the live tail, the history, and publishing a test status.

import type { VNode } from "preact";
import { useCallback, useMemo, useRef, useState } from "preact/hooks";
import { ApiError, path } from "../api/client.ts";
import { useReloadAfterDeletion } from "../api/deletions.ts";
import { useFeed } from "../api/feed.ts";
import { useAction } from "../api/hooks.ts";
import type { StatusPage, StoredStatus, TestPublished } from "../api/types.ts";
import { runHref } from "../router.ts";
import { useSession } from "../session.ts";
import { type Joined, joinDeltas, textOf } from "../text/deltas.ts";
import { isTerminalOutput } from "../../../client/src/element/terminal.ts";
import { LiveSwitch, NoMatch, periodFields, periodOf } from "../ui/feed.tsx";
import { plural } from "../ui/format.ts";
import { Field, Filters, Form, type Values } from "../ui/forms.tsx";
import { Card, Pager } from "../ui/layout.tsx";
import { Empty, FormError, Loaded } from "../ui/states.tsx";
import { Terminal } from "../ui/text.tsx";
import { Category, Json, Tag, Time } from "../ui/values.tsx";
import { JoinedText } from "./joined.tsx";

interface Props {
  readonly conversation: string;
  readonly categories: readonly string[];
}

const statusesOf = (reply: StatusPage): readonly StoredStatus[] => reply.statuses;
const countJoined = (statuses: readonly StoredStatus[]): number => joinDeltas(statuses).length;
const audited = "Newest first. Reading statuses is recorded in the audit log.";
/** A longer text is cut in the list; the details have all of it. */
const maxShownText = 600;

export function Live({ conversation, categories }: Props): VNode {
  const { may } = useSession();
  const [live, setLive] = useState(true);
  const feed = useFeed(path`/conversations/${conversation}/history`, {}, statusesOf, live, countJoined);
  useReloadAfterDeletion(conversation, feed.reload);
  return (
    <div class={may.operate ? "with-aside" : undefined}>
      {may.operate && <Publish conversation={conversation} categories={categories} />}
      <Card title="Live tail" lead={audited} actions={feed.page === 1 && <LiveSwitch live={live} failing={Boolean(feed.error)} onChange={setLive} />}>
        <Loaded from={feed}>
          {(statuses) => statuses.length > 0 ? <Statuses conversation={conversation} statuses={statuses} /> : (
            <Empty title="Waiting for the first status" paging={feed}>It appears here when a service publishes to <code>status.{conversation}.CATEGORY</code>.</Empty>
          )}
        </Loaded>
        <Pager paging={feed} />
      </Card>
    </div>
  );
}

export function History({ conversation, categories, query }: Props & { query: URLSearchParams }): VNode {
  const filters = Object.fromEntries(["q", "categories", "min_priority", "run"].map((name) => [name, query.get(name) ?? ""]));
  const separate = query.get("deltas") === "separate";
  const filtered = Boolean(filters.q || filters.categories || filters.min_priority);
  const feed = useFeed(path`/conversations/${conversation}/history`, { ...filters, ...periodOf(query) }, statusesOf, false, separate ? undefined : countJoined);
  useReloadAfterDeletion(conversation, feed.reload);
  return (
    <Card title="History" lead={audited} actions={<button type="button" class="small" onClick={feed.reload}>Refresh</button>}>
      <Filters path={`conversations/${conversation}/history`} query={query} fields={[
        { name: "q", label: "Text contains" },
        { name: "categories", label: "Category", options: [["", "All"], ...categories] },
        { name: "min_priority", label: "Priority", options: [["", "All"], ["normal", "normal or higher"], ["high", "high or urgent"], "urgent"] },
        { name: "run", label: "Run id" },
        ...periodFields,
        { name: "deltas", label: "Deltas", options: [["", "Joined"], ["separate", "One per row"]] },
      ]} />
      <Loaded from={feed}>{(statuses) => (statuses.length > 0 ? <Statuses conversation={conversation} statuses={statuses} separate={separate} filtered={filtered} /> : <NoMatch what="status" paging={feed} />)}</Loaded>
      <Pager paging={feed} />
    </Card>
  );
}

function Statuses({ conversation, statuses, separate = false, filtered = false }: { conversation: string; statuses: readonly StoredStatus[]; separate?: boolean; filtered?: boolean }): VNode {
  const [restarted, setRestarted] = useState<ReadonlySet<string>>(() => new Set());
  const onRestarted = useCallback((run: string) => setRestarted((known) => (known.has(run) ? known : new Set(known).add(run))), []);
  const rows = useMemo(() => (separate ? statuses : joinDeltas(statuses, restarted)), [statuses, separate, restarted]);
  return (
    <ol class="statuses" aria-label="Statuses">
      {rows.map((row) => ("deltas" in row
        ? <Status key={row.key} conversation={conversation} stored={row.deltas[0]} joined={row}><JoinedText conversation={conversation} joined={row} filtered={filtered} onRestarted={onRestarted} /></Status>
        : <Status key={row.seq} conversation={conversation} stored={row} />))}
    </ol>
  );
}

function Status({ conversation, stored: { seq, time, category, status }, joined, children }: { conversation: string; stored: StoredStatus; joined?: Joined; children?: VNode }): VNode {
  const [open, setOpen] = useState(false);
  const [text, priority, run] = [textOf(status, "text"), textOf(status, "priority"), textOf(status, "run")];
  const shown = text.length > maxShownText ? `${text.slice(0, maxShownText)}…` : text;
  return (
    <li>
      <Time at={time} />
      <span class="category"><Category name={category} /></span>
      <p>
        {joined ? <span class="quiet">{plural(joined.deltas.length, "delta")}{joined.attempt > 1 && ` of attempt ${joined.attempt}`}</span> : isTerminalOutput(shown) ? <Terminal text={shown} /> : <bdi>{shown}</bdi>}{" "}
        {priority && priority !== "normal" && <Tag tone={priority === "low" ? "plain" : "wait"}>{priority}</Tag>}{" "}
        {/^(?!\.\.?$)[^\p{Cc}\p{Cs}]{1,256}$/u.test(run) && <a class="tag" href={runHref(conversation, run)}>run <bdi>{run}</bdi></a>}
      </p>
      <button type="button" class="seq" aria-expanded={open} aria-label={`Details of #${seq}`} onClick={() => setOpen(!open)}>#{seq}</button>
      {children}
      {open && <Json value={status} />}
    </li>
  );
}

/** Makes `JSON.stringify` write each number as it was typed. */
const asTyped = (_name: string, value: unknown, context?: { source: string }): unknown =>
  typeof value === "number" && context ? (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(context.source) : value;

function parseMetadata(text: string): unknown {
  try {
    return text ? JSON.parse(text, asTyped) : undefined;
  } catch {
    throw new ApiError(400, 'the metadata is not valid JSON; write an object such as {"step": 1}');
  }
}

function Publish({ conversation, categories }: Props): VNode {
  const { api, notify } = useSession();
  const action = useAction();
  // On a narrow screen the form would push the statuses out of sight.
  const [startsOpen] = useState(() => matchMedia("(min-width: 801px)").matches);
  // Sending the same status again after a failure reuses its id, so that it is stored once.
  const attemptRef = useRef<{ content: string; id: string } | undefined>(undefined);
  const publish = (value: Values): void => action.run(async () => {
    const status = { category: value("category"), text: value("text"), priority: value("priority"), metadata: parseMetadata(value("metadata")) };
    const content = JSON.stringify(status);
    if (attemptRef.current?.content !== content) attemptRef.current = { content, id: `console-${crypto.getRandomValues(new Uint32Array(2)).join("-")}` };
    const { seq } = await api.send<TestPublished>("POST", path`/conversations/${conversation}/statuses`, { ...status, id: attemptRef.current.id });
    attemptRef.current = undefined;
    notify(`Published status #${seq}.`);
  });
  return (
    <details class="card" open={startsOpen}>
      <summary><h2>Publish a test status</h2></summary>
      <Form onValues={publish}>
        <p class="hint">Members receive it like any other status.</p>
        <Field name="text" label="Text" required />
        <div class="pair">
          <Field name="category" label="Category" options={categories.toSorted((a, b) => Number(b === "info") - Number(a === "info"))} />
          <Field name="priority" label="Priority" options={["normal", "low", "high", "urgent"]} />
        </div>
        <Field name="metadata" label="Metadata" type="multiline" placeholder="Optional JSON object" />
        <FormError error={action.error} />
        <button type="submit" class="primary" aria-busy={action.busy}>Publish</button>
      </Form>
    </details>
  );
}
