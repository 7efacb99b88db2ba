// A conversation's runs, and one run with its text and questions.

import type { VNode } from "preact";
import { path } from "../api/client.ts";
import { refreshMillis, usePaged, useResource } from "../api/hooks.ts";
import type { Question, Run, RunPage } from "../api/types.ts";
import { conversationHref, href } from "../router.ts";
import { Filters } from "../ui/forms.tsx";
import { Card, Facts, Pager, Table } from "../ui/layout.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { Json, Tag, Time, type Tone, UserLink } from "../ui/values.tsx";

const tones: Readonly<Record<string, Tone>> = {
  running: "good", waiting: "wait", completed: "plain", failed: "bad", cancelled: "plain", timed_out: "bad",
};

const hasEnded = (run: Run): boolean => run.ended_at !== undefined;
const words = (state: string): string => state.replace("_", " ");

function State({ run }: { run: Run }): VNode {
  return <><Tag tone={tones[run.state] ?? "plain"}>{words(run.state)}</Tag> {run.cancel_requested && !run.ended_at && <Tag tone="wait">cancel requested</Tag>}</>;
}

export function Runs({ conversation, query }: { conversation: string; query: URLSearchParams }): VNode {
  const state = query.get("state") ?? "";
  const list = usePaged<RunPage>(path`/conversations/${conversation}/runs`, { state }, refreshMillis);
  return (
    <Card title="Runs" lead="Newest first. Reading runs is recorded in the audit log.">
      <Filters path={`conversations/${conversation}/runs`} query={query} fields={[
        { name: "state", label: "State", options: [["", "All"], ...Object.keys(tones).map((name) => [name, words(name)] as const)] },
      ]} />
      <Loaded from={list}>
        {({ runs }) => runs.length === 0 ? (
          <Empty title={state ? "No run is in this state" : "No runs"} paging={list}>{state ? "Choose another state." : "A run appears here when a service starts one in this conversation."}</Empty>
        ) : (
          <Table
            label="Runs"
            rows={runs}
            rowKey={({ id }) => id}
            columns={[
              { name: "Run", render: ({ id, title }) => <a href={conversationHref(conversation, `runs/${id}`)}><strong><bdi>{title || id}</bdi></strong></a> },
              { name: "Id", render: ({ id }) => <code>{id}</code> },
              { name: "State", render: (run) => <State run={run} /> },
              { name: "Started", kind: "short", render: ({ started_at }) => <Time at={started_at} /> },
              { name: "Ended", kind: "short", render: ({ ended_at }) => <Time at={ended_at} /> },
            ]}
          />
        )}
      </Loaded>
      <Pager paging={list} />
    </Card>
  );
}

export function RunView({ conversation, id }: { conversation: string; id: string }): VNode {
  const reply = useResource<Run>(path`/conversations/${conversation}/runs/${id}`, refreshMillis, { isFinal: hasEnded });
  const statuses = <a class="button small" href={href(`conversations/${conversation}/history`, { run: id })}>Show its statuses</a>;
  if (reply.error?.code === 404) {
    return <Card title={id} actions={statuses}><Empty title="This run does not exist">It was never started, or has expired. Statuses may still carry its id.</Empty></Card>;
  }
  return (
    <Loaded from={reply}>
      {(run) => {
        const parts = Object.entries(run.parts ?? {});
        const questions = Object.entries(run.questions ?? {});
        return (
          <>
            <Card title={run.title || run.id} actions={statuses}>
              <Facts facts={{
                State: <State run={run} />,
                Id: <code>{run.id}</code>,
                Started: <Time at={run.started_at} />,
                Ended: run.ended_at && <Time at={run.ended_at} />,
                Timeout: run.timeout?.replace(/(?<=[hm])0[ms]/g, ""), // "24h0m0s" becomes "24h"
                "Cancelled by": run.cancelled_by && <UserLink user={run.cancelled_by} />,
                Progress: run.progress?.text && <bdi>{run.progress.text}</bdi>,
              }} />
              {Object.entries({ Error: run.error, Result: run.result, Metadata: run.metadata }).map(([name, value]) => value !== undefined && <div key={name}><h3>{name}</h3><Json value={value} /></div>)}
            </Card>
            <Card title="Text">
              {parts.map(([name, text]) => <div key={name}><h3>{name}</h3><p class="prose" dir="auto">{text}</p></div>)}
              {parts.length === 0 && <Empty title="No text">Text appears here when the service appends to a part.</Empty>}
            </Card>
            <Card title="Questions">
              {questions.length > 0 ? <Questions questions={questions} /> : <Empty title="No questions">Questions appear here when the service asks a user.</Empty>}
            </Card>
          </>
        );
      }}
    </Loaded>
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
        { name: "Question", render: ([, { text }]) => <bdi>{text}</bdi> },
        { name: "Options", render: ([, { options }]) => options?.map((option) => <><Tag><bdi>{option}</bdi></Tag> </>) },
        { name: "State", render: ([, { state, expires_at }]) => (state === "open" ? <><Tag tone="wait">open</Tag> until <Time at={expires_at} /></> : <Tag>{state}</Tag>) },
        { name: "Answer", render: ([, question]) => answerOf(question) },
      ]}
    />
  );
}
