// The runs of one conversation or of all, and one run with its text and questions.

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { path } from "../api/client.ts";
import { refreshMillis, usePaged, useResource } from "../api/hooks.ts";
import type { Question, Run, RunPage } from "../api/types.ts";
import { href, runHref } from "../router.ts";
import { useSession } from "../session.ts";
import { readChat } from "../text/chat.ts";
import { Confirmation, Dialog, Field, Filters, type Values } from "../ui/forms.tsx";
import { Card, Facts, Page, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { RunText } from "../ui/text.tsx";
import { Ago, ConversationLink, Json, Tag, Time, type Tone, UserLink } from "../ui/values.tsx";

const tones: Readonly<Record<string, Tone>> = {
  queued: "wait", running: "good", waiting: "wait", completed: "plain", failed: "bad", cancelled: "plain", timed_out: "bad",
};

const shownLines = 40;
const endAsFailed = ["failed", "Failed: a retry can restart it"] as const;

/** A retry can restart a run in any other state. */
const isFinal = ({ state }: Run): boolean => state === "completed" || state === "cancelled";
const words = (state: string): string => state.replace("_", " ");

function State({ run }: { run: Run }): VNode {
  const state = run.queued && run.state === "running" ? "queued" : run.state;
  return <span class="state"><Tag tone={tones[state] ?? "plain"}>{words(state)}</Tag> {run.cancel_requested && !run.ended_at && <Tag tone="wait">cancel requested</Tag>}</span>;
}

function Heartbeat({ run }: { run: Run }): VNode {
  if (run.queued) return <span class="quiet">no worker</span>;
  return run.last_heartbeat ? <Ago at={run.last_heartbeat} /> : <span class="quiet">unknown</span>;
}

/** The dialog is apart from the button, so that it stays open when newer runs push its row off the page. */
function useEnding(onDone: () => void): { button: (run: Run) => VNode | false; dialog: VNode | undefined } {
  const { api, may } = useSession();
  const [chosen, choose] = useState<Run>();
  const end = async ({ conversation, id }: Run, value: Values): Promise<string> => {
    await api.send("POST", path`/conversations/${conversation}/runs/${id}/end`, { state: value("state"), reason: value("reason") });
    return `Ended the run ${id}.`;
  };
  return {
    button: (run) => may.operate && !run.ended_at && <button type="button" class="danger small" aria-label={`End run ${run.id}`} aria-haspopup="dialog" onClick={() => choose(run)}>End run</button>,
    dialog: chosen && (
      <Dialog title={`End ${chosen.id} in ${chosen.conversation}?`} onClose={() => choose(undefined)}>
        {(close) => (
          <Confirmation label="End run" look="danger" perform={(value) => end(chosen, value)} onDone={onDone} close={close}>
            <p>Its worker can no longer write to it, and its questions close. Its text and the conversation stay.</p>
            <p>Ending it as failed does not stop the work: a command under <code>statuswire exec</code> goes on.</p>
            {chosen.no_return_attempt && <p>It has passed its point of no return, so its work may be committed and it cannot end as cancelled.</p>}
            <Field name="state" label="End as" options={chosen.no_return_attempt ? [endAsFailed] : [["cancelled", "Cancelled: final"], endAsFailed]} />
            <Field name="reason" label="Reason" hint="The run’s users can see it. Optional." />
          </Confirmation>
        )}
      </Dialog>
    ),
  };
}

const audited = "Newest first. Reading runs is recorded in the audit log.";
const stateOptions = Object.keys(tones).map((name) => [name, words(name)] as const);

export function AllRuns({ query }: { query: URLSearchParams }): VNode {
  const state = query.get("state") || "running,waiting";
  return (
    <Page title="Runs" lead={audited}>
      <div class="card">
        <Filters path="runs" query={query} fields={[
          { name: "state", label: "State", options: [["", "Open"], ["all", "All"], ...stateOptions] },
          { name: "conversation", label: "Conversation", placeholder: "Exact id" },
        ]} />
        <RunList conversation={query.get("conversation") ?? ""} state={state === "all" ? "" : state} />
      </div>
    </Page>
  );
}

export function Runs({ conversation, query }: { conversation: string; query: URLSearchParams }): VNode {
  return (
    <Card title="Runs" lead={audited}>
      <Filters path={`conversations/${conversation}/runs`} query={query} fields={[{ name: "state", label: "State", options: [["", "All"], ...stateOptions] }]} />
      <RunList conversation={conversation} state={query.get("state") ?? ""} />
    </Card>
  );
}

function RunList({ conversation, state }: { conversation: string; state: string }): VNode {
  const { may } = useSession();
  const list = usePaged<RunPage>(conversation ? path`/conversations/${conversation}/runs` : "/runs", { state }, refreshMillis);
  const ending = useEnding(list.reload);
  return (
    <>
      {ending.dialog}
      <Loaded from={list}>
        {({ runs }) => runs.length === 0 ? (
          <Empty title={state ? "No run is in this state" : "No runs"} paging={list}>{state ? "Choose another state." : "A run appears here when a service starts one."}</Empty>
        ) : (
          <Table
            label="Runs"
            rows={runs}
            rowKey={(run) => `${run.conversation}/${run.id}`}
            columns={[
              { name: "Run", render: (run) => <><a href={runHref(run.conversation, run.id)}><strong><bdi>{run.title || run.id}</bdi></strong></a>{run.title && run.title !== run.id && <p class="hint"><bdi>{run.id}</bdi></p>}</> },
              !conversation && { name: "Conversation", render: (run) => <ConversationLink id={run.conversation} /> },
              { name: "State", render: (run) => <><State run={run} />{run.ended_at && <p class="hint"><Ago at={run.ended_at} /></p>}</> },
              { name: "Attempt", kind: "short", render: ({ attempt = 1 }) => attempt },
              { name: "Started", kind: "short", render: ({ started_at }) => <Ago at={started_at} /> },
              { name: "Last heartbeat", kind: "short", render: (run) => !run.ended_at && <Heartbeat run={run} /> },
              { name: "Open question", render: ({ questions = {} }) => Object.entries(questions).map(([id, { text }]) => <bdi key={id}>{text}</bdi>) },
              may.operate && { name: "Actions", kind: "actions", render: ending.button },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </>
  );
}

export function RunView({ conversation, id }: { conversation: string; id: string }): VNode {
  const reply = useResource<Run>(path`/conversations/${conversation}/runs/${id}`, refreshMillis, { isFinal });
  const ending = useEnding(reply.reload);
  const statuses = <a class="button small" href={href(`conversations/${conversation}/history`, { run: id })}>Show its statuses</a>;
  if (reply.error?.code === 404) {
    return <Card title={id} actions={statuses}><Empty title="This run does not exist">It was never started, has expired or was deleted. Statuses may still carry its id.</Empty></Card>;
  }
  return (
    <Loaded from={reply}>
      {(run) => {
        const questions = Object.entries(run.questions ?? {});
        return (
          <>
            {ending.dialog}
            <Card title={run.title || run.id} actions={<>{statuses}{ending.button(run)}</>}>
              <Facts facts={{
                State: <State run={run} />,
                Id: <code>{run.id}</code>,
                Attempt: run.attempt ?? 1,
                "Last heartbeat": !run.ended_at && <Heartbeat run={run} />,
                Started: <Time at={run.started_at} />,
                Ended: run.ended_at && <Time at={run.ended_at} />,
                Timeout: run.timeout?.replace(/(?<=[hm])0[ms]/g, ""), // "24h0m0s" becomes "24h"
                "Cancelled by": run.cancelled_by && <UserLink user={run.cancelled_by} />,
                Progress: run.progress?.text && <bdi>{run.progress.text}</bdi>,
              }} />
              {Object.entries({ Error: run.error, Result: run.result, Metadata: run.metadata }).map(([name, value]) => value !== undefined && <div key={name}><h3>{name}</h3><Json value={value} /></div>)}
            </Card>
            <Text run={run} />
            <Card title="Questions">
              {questions.length > 0 ? <Questions questions={questions} /> : <Empty title="No questions">Questions appear here when the service asks a user.</Empty>}
            </Card>
          </>
        );
      }}
    </Loaded>
  );
}

function Text({ run }: { run: Run }): VNode {
  const [raw, setRaw] = useState(false);
  const parts = useMemo(() => new Map(Object.entries(run.parts ?? {})), [run]);
  const isChat = useMemo(() => readChat(parts) !== undefined, [parts]);
  return (
    <Card title="Text" actions={isChat && <button type="button" class="small" onClick={() => setRaw(!raw)}>{raw ? "Show messages" : "Show records"}</button>}>
      {parts.size > 0 ? <RunText parts={parts} lines={shownLines} raw={raw} /> : <Empty title="No text">Text appears here when the service appends to a part.</Empty>}
    </Card>
  );
}

function Questions({ questions }: { questions: readonly (readonly [string, Question])[] }): VNode {
  const answerOf = ({ answer }: Question): VNode | undefined => answer && (
    <>
      <bdi>{typeof answer.value === "string" ? answer.value : JSON.stringify(answer.value)}</bdi>
      <p class="hint"><UserLink user={answer.user} />, <Time at={answer.at} /></p>
    </>
  );
  return (
    <Table
      label="Questions"
      rows={questions}
      rowKey={([id]) => id}
      columns={[
        { name: "Question", render: ([, { text, approvers }]) => <><bdi>{text}</bdi>{approvers && <p class="hint">{approvers.length > 0 ? <>Only <bdi>{approvers.join(", ")}</bdi></> : "Nobody"} may answer.</p>}</> },
        { name: "Options", render: ([, { options }]) => options?.map((option) => <><Tag><bdi>{option}</bdi></Tag> </>) },
        { name: "State", render: ([, { state, expires_at }]) => (state === "open" ? <><Tag tone="wait">open</Tag> until <Time at={expires_at} /></> : <Tag>{state}</Tag>) },
        { name: "Answer", render: ([, question]) => answerOf(question) },
      ]}
    />
  );
}
