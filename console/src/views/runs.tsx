// One run with its steps, text and questions.

import type { VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import { shownAttempt } from "../../../client/src/runs/run.ts";
import { path } from "../api/client.ts";
import { useReloadAfterDeletion } from "../api/deletions.ts";
import { refreshMillis, useResource } from "../api/hooks.ts";
import type { Question, Run } from "../api/types.ts";
import { href, runHref } from "../router.ts";
import { readChat } from "../text/chat.ts";
import { Card, Facts, Table } from "../ui/layout.tsx";
import { errorMessage, hasFailed, Heartbeat, queueWait, runDuration, State, stepSummary } from "../ui/run.tsx";
import { Empty, Loaded } from "../ui/states.tsx";
import { RunText } from "../ui/text.tsx";
import { Json, Tag, Time, UserLink } from "../ui/values.tsx";
import { useEnding } from "./run-ending.tsx";
import { RunList } from "./run-list.tsx";

const shownLines = 40;

/** A retry can restart a run in any other state. */
const isFinal = ({ state }: Run): boolean => state === "completed" || state === "cancelled";
/** "24h0m0s" becomes "24h". */
const shortDuration = (text: string | undefined): string | undefined => text?.replace(/(?<=[hm])0[ms]/g, "");

export function RunView({ conversation, id }: { conversation: string; id: string }): VNode {
  const reply = useResource<Run>(path`/conversations/${conversation}/runs/${id}`, refreshMillis, { isFinal });
  useReloadAfterDeletion(conversation, reply.reload);
  const ending = useEnding(reply.reload);
  const statuses = <a class="button small" href={href(`conversations/${conversation}/history`, { run: id })}>Show its statuses</a>;
  if (reply.error?.code === 404) {
    return <Card title={id} actions={statuses}><Empty title="This run does not exist">It was never started, has expired or was deleted. Statuses may still carry its id.</Empty></Card>;
  }
  return (
    <Loaded from={reply}>
      {(run) => {
        const questions = Object.entries(run.questions ?? {});
        const message = errorMessage(run);
        const details = { "Error details": typeof run.error === "object" ? run.error : undefined, Result: run.result, Metadata: run.metadata };
        return (
          <>
            {ending.dialog}
            <Card title={run.title || run.id} actions={<>{statuses}{ending.button(run)}</>}>
              {message && <p class={`notice run-error ${hasFailed(run) ? "bad" : "wait"}`}><bdi>{message}</bdi></p>}
              <Facts facts={{
                State: <State run={run} />,
                Id: <code>{run.id}</code>,
                "Step of": run.parent && <a href={runHref(conversation, run.parent)}><bdi>{run.parent}</bdi></a>,
                Attempt: shownAttempt(run),
                "Expected again": run.retry_at && <Time at={run.retry_at} />,
                "Last heartbeat": !run.ended_at && <Heartbeat run={run} />,
                Started: <Time at={run.started_at} />,
                Ended: run.ended_at && <Time at={run.ended_at} />,
                "Wait in the queue": queueWait(run),
                Duration: runDuration(run),
                Timeout: shortDuration(run.timeout),
                "Queue timeout": run.queued && shortDuration(run.queue_timeout),
                "Cancelled by": run.cancelled_by && <UserLink user={run.cancelled_by} />,
                Progress: run.progress?.text && <bdi>{run.progress.text}</bdi>,
              }} />
              {Object.entries(details).map(([name, value]) => value !== undefined && <div key={name}><h3>{name}</h3><Json value={value} /></div>)}
            </Card>
            {run.failed_attempts && <FailedAttempts failures={run.failed_attempts} />}
            {run.children && <Card title="Steps" lead={stepSummary(run)}><RunList conversation={conversation} parent={id} /></Card>}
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

function FailedAttempts({ failures }: { failures: NonNullable<Run["failed_attempts"]> }): VNode {
  return (
    <Card title="Failed attempts">
      <Table
        label="Failed attempts"
        rows={failures}
        rowKey={({ at }) => at}
        columns={[
          { name: "Attempt", kind: "short", render: ({ number }) => number },
          { name: "Ended", kind: "short", render: ({ at }) => <Time at={at} /> },
          { name: "Error", render: (failure) => <bdi class="run-error">{errorMessage(failure)}</bdi> },
        ]}
      />
    </Card>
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
