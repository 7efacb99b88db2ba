// The runs of one conversation or of all, with each step under its parent.

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { shownAttempt } from "../../../client/src/runs/run.ts";
import { path, withQuery } from "../api/client.ts";
import { refreshMillis, usePaged, useResource } from "../api/hooks.ts";
import type { Run, RunPage } from "../api/types.ts";
import { href, type Params, runHref } from "../router.ts";
import { useSession } from "../session.ts";
import { plural } from "../ui/format.ts";
import { Filters } from "../ui/forms.tsx";
import { Card, type Column, NoteRow, Page, Pager, Row, TableFrame } from "../ui/layout.tsx";
import { errorMessage, hasFailed, Heartbeat, queueWait, runDuration, State, stepCount, stepSummary } from "../ui/run.tsx";
import { describe, Empty, Loaded } from "../ui/states.tsx";
import { Ago, ConversationLink } from "../ui/values.tsx";
import { useEnding } from "./run-ending.tsx";

const shownSteps = 10;
/** Each expanded parent costs a request per refresh, so only the first ones start that way. */
const expandedParents = 5;

const audited = "Newest first. Reading runs is recorded in the audit log.";

/** The choices of the field "State" that are not states of the API. */
const selections: ReadonlyMap<string, Params> = new Map([
  ["open", { state: "running,waiting" }],
  ["all", {}],
  ["silent", { silent: true }],
  ["recent_failures", { state: "failed,timed_out", ended_within: "24h" }],
]);
const stateOptions = [
  "queued", "running", "waiting", "silent", "completed", "cancelled", "failed", ["timed_out", "timed out"], ["recent_failures", "failed or timed out in 24 h"],
] as const;

export function AllRuns({ query }: { query: URLSearchParams }): VNode {
  const [conversation, q] = [query.get("conversation") ?? "", query.get("q") ?? ""];
  return (
    <Page title="Runs" lead={audited}>
      <div class="card">
        <Filters path="runs" query={query} fields={[
          { name: "q", label: "Search", placeholder: "Part of an id, title or conversation" },
          { name: "state", label: "State", options: [["", "Open"], ["all", "All"], ...stateOptions] },
          { name: "conversation", label: "Conversation", placeholder: "Exact id" },
        ]} />
        <RunList conversation={conversation} state={query.get("state") || "open"} q={q} allStates={href("runs", { q, state: "all", conversation })} />
      </div>
    </Page>
  );
}

export function Runs({ conversation, query }: { conversation: string; query: URLSearchParams }): VNode {
  const [view, q] = [`conversations/${conversation}/runs`, query.get("q") ?? ""];
  return (
    <Card title="Runs" lead={audited}>
      <Filters path={view} query={query} fields={[
        { name: "q", label: "Search", placeholder: "Part of an id or title" },
        { name: "state", label: "State", options: [["", "All"], ...stateOptions] },
      ]} />
      <RunList conversation={conversation} state={query.get("state") || "all"} q={q} allStates={href(view, { q })} />
    </Card>
  );
}

/** A run that is no step, and those of its steps that are on the page. The run itself may not be. */
interface Job {
  readonly key: string;
  readonly conversation: string;
  readonly id: string;
  run?: Run;
  readonly steps: Run[];
}

const keyOf = (conversation: string, id: string): string => `${conversation}/${id}`;

/** Puts the steps in the order of their creation. */
function groupSteps(runs: readonly Run[], isNewestFirst: boolean): Job[] {
  const jobs = new Map<string, Job>();
  for (const run of runs) {
    const { conversation, parent, id } = run;
    const key = keyOf(conversation, parent ?? id);
    const job = jobs.get(key) ?? { key, conversation, id: parent ?? id, steps: [] };
    jobs.set(key, job);
    if (!parent) job.run = run;
    else if (isNewestFirst) job.steps.unshift(run);
    else job.steps.push(run);
  }
  return [...jobs.values()];
}

interface ListProps {
  /** Empty for all conversations. */
  readonly conversation: string;
  readonly state?: string;
  readonly q?: string;
  /** Lists the steps of this run instead. */
  readonly parent?: string;
  /** The address of the same search in all states. */
  readonly allStates?: string;
}

/** Without a filter, a page holds parents, which load their own steps. With one, it holds exactly the runs and steps that match. */
export function RunList({ conversation, state = "all", q = "", parent, allStates }: ListProps): VNode {
  const { may } = useSession();
  const nested = !q && !parent && (state === "open" || state === "all");
  const order = parent ? { oldest_first: true } : {};
  const filters = { ...(selections.get(state) ?? { state }), ...order, q, parent, nested: nested || undefined };
  const list = usePaged<RunPage>(conversation ? path`/conversations/${conversation}/runs` : "/runs", filters, refreshMillis);
  const ending = useEnding(list.reload);
  const [toggled, setToggled] = useState<ReadonlyMap<string, boolean>>(new Map());
  const runs = list.data?.runs ?? [];
  const firstParents = runs.filter(({ children }) => children).slice(0, expandedParents);
  const isExpanded = (run: Run): boolean => nested && Boolean(run.children) && (toggled.get(keyOf(run.conversation, run.id)) ?? firstParents.includes(run));
  const toggle = (run: Run): void => setToggled(new Map(toggled).set(keyOf(run.conversation, run.id), !isExpanded(run)));
  const columns: (Column<Run> | false)[] = [
    {
      name: "Run",
      render: (run) => (
        <>
          <a href={runHref(run.conversation, run.id)}><strong><bdi>{run.title || run.id}</bdi></strong></a>
          {run.title && run.title !== run.id && <p class="hint"><bdi>{run.id}</bdi></p>}
          {run.children && <p class="hint">{nested ? <button type="button" class="disclosure" aria-expanded={isExpanded(run)} onClick={() => toggle(run)}>{stepSummary(run)}</button> : stepSummary(run)}</p>}
        </>
      ),
    },
    !conversation && { name: "Conversation", render: (run) => <ConversationLink id={run.conversation} /> },
    { name: "State", render: (run) => <><State run={run} />{run.ended_at && <p class="hint"><Ago at={run.ended_at} /></p>}</> },
    { name: "Attempt", kind: "short", render: shownAttempt },
    { name: "Started", kind: "short", render: ({ started_at }) => <Ago at={started_at} /> },
    { name: "Duration", kind: "short", render: (run) => <>{runDuration(run)}{queueWait(run) && <p class="hint">waited {queueWait(run)}</p>}</> },
    { name: "Last heartbeat", kind: "short", render: (run) => !run.ended_at && <Heartbeat run={run} /> },
    { name: "Question or error", render: questionOrError },
    may.operate && { name: "Actions", kind: "actions", render: ending.button },
  ];
  const rowsOf = ({ key, id, run, steps, ...job }: Job): ComponentChildren[] => [
    run ? <Row key={key} columns={columns} row={run} /> : !parent && <NoteRow key={key} columns={columns}>Steps of <a href={runHref(job.conversation, id)}><bdi>{id}</bdi></a></NoteRow>,
    run && isExpanded(run) ? <StepRows key={`steps ${key}`} parent={run} columns={columns} /> : steps.map((step) => <Row key={keyOf(step.conversation, step.id)} columns={columns} row={step} nested={!parent} />),
  ].flat();
  return (
    <>
      {ending.dialog}
      <Loaded from={list}>
        {() => runs.length > 0 ? <TableFrame label={parent ? "Steps" : "Runs"} columns={columns}>{groupSteps(runs, !parent).flatMap(rowsOf)}</TableFrame> : state !== "all" ? (
          <Empty title={q ? "No run in this state matches" : "No run is in this state"} paging={list}>{allStates && <a href={allStates}>{q ? "Search" : "Show"} all runs</a>}</Empty>
        ) : q ? (
          <Empty title="No run matches" paging={list}>Check the spelling, or search for a shorter part.</Empty>
        ) : (
          <Empty title="No runs" paging={list}>A run appears here when a service starts one.</Empty>
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

function questionOrError(run: Run): ComponentChildren {
  const message = errorMessage(run);
  if (message) return <bdi class={hasFailed(run) ? "error" : undefined}>{message}</bdi>;
  return Object.entries(run.questions ?? {}).map(([id, { text }]) => <bdi key={id}>{text}</bdi>);
}

/** The first steps of a run. */
function StepRows({ parent, columns }: { parent: Run; columns: readonly (Column<Run> | false)[] }): VNode {
  const { conversation, id } = parent;
  const query = { parent: id, oldest_first: true, limit: shownSteps };
  const url = withQuery(path`/conversations/${conversation}/runs`, query);
  const { data, error } = useResource<RunPage>(url, refreshMillis);
  return (
    <>
      {data?.runs.map((step) => <Row key={step.id} columns={columns} row={step} nested />)}
      {error ? <NoteRow columns={columns} nested>{describe(error)}</NoteRow> : !data && <NoteRow columns={columns} nested>Loading…</NoteRow>}
      {data?.next_cursor && <NoteRow columns={columns} nested><a href={runHref(conversation, id)}>Show all {plural(stepCount(parent), "step")}</a></NoteRow>}
    </>
  );
}
