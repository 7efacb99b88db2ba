// The rules of runs for the server in memory: a record and a request give the next record and its event. Pure.
// They repeat internal/runs/state as of release 0.7, which internal/testutil/runstest/transitions.json checks.
// They are frozen: a new rule or field goes only into the real server.

import { millisOf } from "../server/durations.ts";
import { cancel, endAfterSteps, endWithoutWorker, inheritedCancel, isReachedBy, passNoReturn } from "./cancel.ts";
import { endWithParent, jobEndState, startJob } from "./job.ts";
import { answer, ask, withdraw } from "./questions.ts";
import {
  acceptsLateReport,
  announceSettings,
  type Change,
  checkCurrent,
  checkOpen,
  type Transition,
  ended,
  type Facts,
  isControlledBy,
  isSame,
  laterAttemptOf,
  refuse,
  type RunRecord,
  type RunRequest,
} from "./record.ts";
import { create, rejoin, release, startAgain } from "./starts.ts";

/** Throws a RequestError for a refusal. The caller checks exclusive labels, and applies `followUp`. */
export function decide(before: RunRecord | undefined, request: RunRequest, facts: Facts): Transition {
  checkValues(request);
  return complete(before, before ? change(before, request, facts) : create(request, facts), facts);
}

/**
 * What a run needs without a request: the cancel of its parent, or its end after a cancel that found no
 * worker or after its parent's end.
 */
export function followUp(record: RunRecord, facts: Facts): Transition | undefined {
  if (record.outcome) {
    const last = endAfterSteps(record, facts);
    return last && complete(record, last, facts);
  }
  if (isReachedBy(record, facts)) return complete(record, inheritedCancel(record, facts), facts);
  const last =
    record.cancel && record.queued && !facts.hasOpenSteps
      ? endWithoutWorker(record, facts)
      : endWithParent(record, facts);
  return last && complete(record, last, facts);
}

/** The event that reports the deletion of an ended run. */
export function deletion(record: RunRecord, facts: Facts): Transition {
  if (!record.outcome || facts.hasOpenSteps) {
    refuse(20318, `run ${JSON.stringify(record.id)} or one of its steps is open: end it before you delete it`);
  }
  return complete(record, { record, event: ["deleted", "Run deleted", {}], skipsRev: true }, facts);
}

function complete(before: RunRecord | undefined, { record, event, skipsRev }: Change, { now }: Facts): Transition {
  if (!event) return { record };
  const [kind, text, fields] = event;
  const rev = record.rev + (skipsRev ? 2 : 1);
  const next = { ...settled(record), rev };
  const state = next.state !== before?.state || kind === "restarted" ? { state: next.state } : {};
  return {
    record: next,
    event: {
      text,
      metadata: {
        run_event: kind,
        rev,
        at: now,
        ...laterAttemptOf(next),
        ...fields,
        ...state,
        parent: next.parent,
        queued: next.queued,
      },
    },
  };
}

/** Closes the questions after an end or a cancel, and derives whether the run waits. */
function settled(record: RunRecord): RunRecord {
  const isOver = record.outcome !== undefined || record.cancel !== undefined;
  const questions = new Map(record.questions);
  for (const [id, question] of questions) {
    if (isOver && question.state === "open") questions.set(id, { ...question, state: "closed" });
  }
  if (record.outcome) return { ...record, questions };
  return {
    ...record,
    questions,
    state: [...questions.values()].some(({ state }) => state === "open") ? "waiting" : "running",
  };
}

function checkValues({
  op,
  run,
  parent,
  queued,
  attempt,
  resume,
  job,
  worker,
  cancelable,
  queue_timeout: queueTimeout,
}: RunRequest): void {
  if (queued && (attempt !== undefined || resume)) {
    refuse(20101, "a start with queued has no worker: leave attempt and resume to the start that takes the run");
  }
  if (job && (attempt === undefined || worker === undefined)) {
    refuse(20101, "a start with job needs attempt and worker");
  }
  if (queueTimeout !== undefined && (millisOf(queueTimeout) < 100 || millisOf(queueTimeout) > millisOf("30d"))) {
    refuse(20101, `queue_timeout must be a duration from "100ms" to "30d"`);
  }
  if (op === "update" && cancelable !== false) refuse(20101, `an update must have "cancelable":false`);
  if (parent === run) refuse(20317, `run ${JSON.stringify(run)} cannot be its own parent`);
}

function change(record: RunRecord, request: RunRequest, facts: Facts): Change {
  const { op, user } = request;
  if (request.parent !== undefined && request.parent !== record.parent) {
    refuse(20317, `run ${JSON.stringify(record.id)} exists and is not a step of ${JSON.stringify(request.parent)}`);
  }
  if (op === "start") return (request.job ? startJob : startAgain)(record, request, facts);
  if (user !== undefined) {
    const approvers = op === "answer" ? record.questions.get(request.question ?? "")?.approvers : undefined;
    if (approvers?.includes(user) === false) {
      refuse(20316, `only the approvers of question ${JSON.stringify(request.question)} may answer it`);
    }
    if (!approvers && !isControlledBy(record, facts.parent, user)) {
      refuse(20102, `only the controllers of run ${JSON.stringify(record.id)} may cancel it or answer its questions`);
    }
    return op === "cancel" ? cancel(record, user, facts) : answer(record, request, user, facts.now);
  }
  checkCurrent(record, request.attempt);
  switch (op) {
    case "release":
      return release(record, request, facts);
    case "update":
      return passNoReturn(record, facts);
    case "end":
      return end(record, request, facts);
    case "ask":
      return ask(record, request, facts.now);
    case "withdraw":
      return withdraw(record, request);
    default:
      return rejoin(record, facts);
  }
}

/** An end as `timed_out` stands for the passing of the timeout. */
function end(record: RunRecord, { state: requested = "completed", error, result }: RunRequest, facts: Facts): Change {
  const { outcome } = record;
  const state = record.job ? jobEndState(record, requested) : requested;
  const isSameState =
    state === record.state || (state === "failed" && record.state === "cancelled" && record.cancel?.cameAfterEnd);
  if (isSameState && isSame([error, result], [outcome?.error, outcome?.result])) return { record };
  const isJob =
    record.settings.queue_timeout !== undefined || record.parent !== undefined || record.noReturnAttempt !== undefined;
  if (outcome && record.endedWithoutWorker && !(isJob && state === "completed")) {
    const reported = { ...outcome, error: outcome.error ?? error, result: outcome.result ?? result };
    return isSame(reported, outcome)
      ? { record }
      : announceSettings("updated", { ...record, outcome: reported }, facts);
  }
  if (acceptsLateReport(record)) {
    return { ...ended({ ...record, outcome: undefined }, state, facts.now, error, result), skipsRev: true };
  }
  checkOpen(record);
  if (state === "timed_out" && record.cancel?.neededNoWorker && !facts.hasOpenSteps) {
    return endWithoutWorker(record, facts);
  }
  return ended(record, state, facts.now, state === "timed_out" ? (error ?? record.release?.error) : error, result);
}
