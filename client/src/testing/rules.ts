// The rules of runs for the server in memory: a record and a request give the next record and its event. Pure.
// They repeat internal/runs/state, and internal/testutil/runstest/transitions.json keeps the two equal.

import { RequestError } from "../errors.ts";
import { runCodeOf } from "../runs/codes.ts";
import { hasEnded, type RunState } from "../runs/run.ts";
import type { Metadata } from "../status.ts";

interface Settings {
  readonly title?: string | undefined;
  readonly cancelable?: boolean | undefined;
  readonly controllers?: readonly string[] | undefined;
  readonly metadata?: Metadata | undefined;
  readonly exclusive?: string | undefined;
  readonly replace?: boolean | undefined;
}

/** A request in its NATS form. Without `user`, a service sends it. */
export interface RunRequest extends Settings {
  readonly op: "start" | "heartbeat" | "end" | "ask" | "cancel" | "answer";
  readonly run: string;
  readonly user?: string;
  readonly attempt?: number | "next" | undefined;
  readonly worker?: string | undefined;
  readonly resume?: boolean | undefined;
  readonly if_exists?: boolean | undefined;
  readonly if_newest?: string | null | undefined;
  readonly state?: RunState;
  readonly error?: unknown;
  readonly result?: unknown;
  readonly question?: string;
  readonly text?: string;
  readonly options?: readonly string[] | undefined;
  readonly value?: unknown;
  readonly asked_at?: string;
}

interface StoredQuestion {
  readonly text: string;
  readonly options: readonly string[] | undefined;
  readonly attempt: number;
  readonly state: "open" | "answered" | "closed";
  readonly asked_at: Date;
  readonly expires_at: Date;
  readonly answer?: { readonly user: string; readonly value: unknown; readonly at: Date };
}

export interface RunRecord {
  readonly id: string;
  readonly state: RunState;
  readonly rev: number;
  readonly attempt: number;
  readonly settings: Settings;
  readonly startedAt: Date;
  readonly questions: ReadonlyMap<string, StoredQuestion>;
  /** The questions that restarts have removed. */
  readonly dropped: readonly (readonly [string, StoredQuestion])[];
  /** Whether a start has named an attempt. */
  readonly usesAttempts?: boolean;
  /** The token that has claimed the attempt. */
  readonly worker?: string | undefined;
  readonly resumed?: boolean | undefined;
  readonly cancelledBy?: string;
  readonly outcome?: { readonly ended_at: Date; readonly error: unknown; readonly result: unknown } | undefined;
}

interface Facts {
  readonly conversation: string;
  readonly now: Date;
  /** Whether the run has text or progress. */
  readonly hasOutput: boolean;
}

export interface Decision {
  readonly record: RunRecord;
  /** The `workflow` status to publish. A repeated request has none. */
  readonly event?: { readonly text: string; readonly metadata: Metadata };
}

/** A decision before its state and rev are derived. */
interface Change {
  readonly record: RunRecord;
  readonly event?: readonly [kind: string, text: string, fields: object];
}

const dayMillis = 86_400_000;

export function refuse(errCode: number, message: string): never {
  throw new RequestError("refused", message, { code: runCodeOf(errCode), errCode });
}

export const refuseMissing = (id: unknown): never => refuse(20301, `run ${JSON.stringify(id)} is not found`);

export const isControlledBy = ({ settings }: RunRecord, user: string): boolean => settings.controllers?.includes(user) !== false;

/** The first attempt is not named. */
export const laterAttemptOf = ({ attempt }: RunRecord): object => (attempt > 1 ? { attempt } : {});

export function checkOpen({ id, state }: RunRecord): void {
  if (hasEnded(state)) refuse(20302, `run ${JSON.stringify(id)} has ended`);
}

export function checkCurrent({ id, attempt }: RunRecord, given: RunRequest["attempt"] = 1): void {
  if (given !== attempt) refuse(20311, `run ${JSON.stringify(id)} is at attempt ${attempt}`);
}

/** Throws a RequestError for a refusal. The caller checks what depends on other runs. */
export function decide(before: RunRecord | undefined, request: RunRequest, facts: Facts): Decision {
  const { record, event } = before ? change(before, request, facts) : create(request, facts);
  if (!event) return { record };
  const [kind, text, fields] = event;
  const rev = record.rev + (kind === "restarted" || kind === "updated" ? 2 : 1); // the skipped rev makes clients get the run again
  const next = { ...settled(record), rev };
  const state = next.state !== before?.state || kind === "restarted" ? { state: next.state } : {};
  return { record: next, event: { text, metadata: { run_event: kind, rev, at: facts.now, ...laterAttemptOf(next), ...fields, ...state } } };
}

/** Closes the questions after an end or a cancel, and derives whether the run waits. */
function settled(record: RunRecord): RunRecord {
  const isOver = record.outcome !== undefined || record.cancelledBy !== undefined;
  const questions = new Map(record.questions);
  for (const [id, question] of questions) if (isOver && question.state === "open") questions.set(id, { ...question, state: "closed" });
  if (record.outcome) return { ...record, questions };
  return { ...record, questions, state: [...questions.values()].some(({ state }) => state === "open") ? "waiting" : "running" };
}

function change(record: RunRecord, request: RunRequest, facts: Facts): Change {
  const { op, user } = request;
  if (op === "start") return startAgain(record, request, facts);
  if (user !== undefined) {
    if (!isControlledBy(record, user)) refuse(20102, `conversation ${JSON.stringify(facts.conversation)} is not found or not yours`);
    return op === "cancel" ? cancel(record, user) : answer(record, request, user, facts.now);
  }
  checkCurrent(record, request.attempt);
  if (op === "heartbeat") return { record };
  return op === "end" ? end(record, request, facts.now) : ask(record, request, facts.now);
}

function create(request: RunRequest, { now }: Facts): Change {
  const { op, run: id, attempt } = request;
  if (op !== "start" || request.if_exists) refuseMissing(id);
  const empty: RunRecord = { id, state: "running", rev: 0, attempt: typeof attempt === "number" ? attempt : 1, settings: { title: "", cancelable: true }, startedAt: now, questions: new Map(), dropped: [] };
  return announceSettings("started", withSettings(empty, request));
}

function startAgain(record: RunRecord, request: RunRequest, facts: Facts): Change {
  if (record.state === "completed" || record.state === "cancelled" || record.cancelledBy !== undefined) return { record };
  const isRetry = request.worker !== undefined && request.worker === record.worker;
  const attempt = request.attempt === "next" ? record.attempt + (isRetry ? 0 : 1) : (request.attempt ?? 1);
  if (attempt > record.attempt) return restart({ ...record, attempt }, request, request.resume === true);
  checkCurrent(record, attempt);
  if (hasEnded(record.state)) return reopen(record, request, facts);
  return isRetry ? { record } : join(record, request);
}

/** Only the first worker of a run that timed out in the queue may start an attempt that has ended. */
function reopen(record: RunRecord, request: RunRequest, { hasOutput }: Facts): Change {
  if (request.attempt === undefined) return { record };
  const isFirstWorker = record.worker === undefined && (isClaim(record, request) || (!hasOutput && record.questions.size === 0));
  if (record.state !== "timed_out" || !isFirstWorker) refuse(20302, `attempt ${record.attempt} of run ${JSON.stringify(record.id)} has ended as ${record.state}: start a higher attempt`);
  return restart(record, request, true);
}

function restart(record: RunRecord, request: RunRequest, keeps: boolean): Change {
  const kept = keeps ? record : { ...record, questions: new Map(), dropped: [...record.dropped, ...record.questions] };
  return announceSettings("restarted", { ...withSettings(kept, request), outcome: undefined }, keeps ? { resume: true } : {});
}

/** The start that claims the attempt applies its settings. Any other can only restrict the controllers. */
function join(record: RunRecord, request: RunRequest): Change {
  if (request.worker !== undefined && record.worker !== undefined) refuse(20312, `another worker has started attempt ${record.attempt} of run ${JSON.stringify(record.id)}`);
  const next = isClaim(record, request) ? withSettings(record, request) : restricted(record, request);
  return isSame(next.settings, record.settings) ? { record: next } : announceSettings("updated", next);
}

const isClaim = ({ usesAttempts }: RunRecord, { worker, attempt }: RunRequest): boolean => worker !== undefined || (attempt !== undefined && !usesAttempts);

function restricted(record: RunRecord, { controllers }: RunRequest): RunRecord {
  const before = record.settings.controllers;
  if (!controllers?.every((user) => isControlledBy(record, user))) return record;
  return !before || (record.worker === undefined && controllers.length < before.length) ? { ...record, settings: { ...record.settings, controllers } } : record;
}

/** A start keeps the settings that it leaves out, and cannot take back `replace`. */
function withSettings(record: RunRecord, request: RunRequest): RunRecord {
  const before = record.settings;
  const settings = {
    title: request.title || before.title,
    cancelable: request.cancelable ?? before.cancelable,
    controllers: request.controllers ?? before.controllers,
    metadata: request.metadata ?? before.metadata,
    exclusive: request.exclusive || before.exclusive,
    replace: request.replace || before.replace,
  };
  return { ...record, settings, worker: request.worker, usesAttempts: request.attempt !== undefined, resumed: request.resume ? record.rev > 0 : undefined };
}

function announceSettings(kind: string, record: RunRecord, fields: object = {}): Change {
  const { title, cancelable, exclusive, replace } = record.settings;
  return { record, event: [kind, `Run ${kind}`, { title, cancelable, exclusive, replace, ...fields }] };
}

function end(record: RunRecord, { state = "completed", error, result }: RunRequest, now: Date): Change {
  if (isSame([state, error, result], [record.state, record.outcome?.error, record.outcome?.result])) return { record };
  checkOpen(record);
  return { record: { ...record, state, outcome: { ended_at: now, error, result } }, event: ["ended", `Run ${state.replace("_", " ")}`, { error, result }] };
}

function cancel(record: RunRecord, user: string): Change {
  if (record.cancelledBy === user) return { record };
  checkOpen(record);
  if (!record.settings.cancelable) refuse(20303, `run ${JSON.stringify(record.id)} cannot be cancelled`);
  return record.cancelledBy === undefined ? { record: { ...record, cancelledBy: user }, event: ["cancel_requested", "Cancellation requested", { user }] } : { record };
}

function ask(record: RunRecord, { question: id = "", text = "", options }: RunRequest, now: Date): Change {
  const asked = { text, options, expires_at: new Date(now.getTime() + dayMillis) };
  const question: StoredQuestion = { ...asked, attempt: record.attempt, asked_at: now, state: "open" };
  const known = record.questions.get(id);
  const isRepeat = known !== undefined && hasSameContent(known, question);
  const wasClosedByEarlierAttempt = known?.state === "closed" && !record.outcome && record.cancelledBy === undefined;
  if (isRepeat && !wasClosedByEarlierAttempt) return { record };
  checkOpen(record);
  if (known && !isRepeat) refuse(20306, `run ${JSON.stringify(record.id)} already has the question ${JSON.stringify(id)}`);
  return { record: withQuestion(record, id, question), event: ["asked", text, { question: id, ...asked }] };
}

function answer(record: RunRecord, request: RunRequest, user: string, now: Date): Change {
  const { question: id = "", value } = request;
  const question = record.questions.get(id) ?? refuse(20304, `run ${JSON.stringify(record.id)} has no question ${JSON.stringify(id)}`);
  if (!wasSeen(record, question, request)) refuse(20305, `question ${JSON.stringify(id)} is not the one that the user saw`);
  if (question.answer?.user === user && isSame(question.answer.value, value)) return { record };
  if (question.state !== "open") refuse(20305, `question ${JSON.stringify(id)} is ${question.state}`);
  if (value === undefined || (question.options?.length && !question.options.includes(value as string))) refuse(20307, "value is missing, or not one of the question's options");
  return { record: withQuestion(record, id, { ...question, state: "answered", answer: { user, value, at: now } }), event: ["answered", "Question answered", { question: id, user, value }] };
}

/** False if the answer may be meant for another question with the same id. */
function wasSeen(record: RunRecord, question: StoredQuestion, { question: id, attempt, asked_at: askedAt }: RunRequest): boolean {
  if (typeof attempt === "number" && (attempt < question.attempt || attempt > record.attempt)) return false;
  if (askedAt !== undefined) return Date.parse(askedAt) === question.asked_at.getTime();
  return attempt !== undefined || record.dropped.every(([earlierId, earlier]) => earlierId !== id || hasSameContent(earlier, question));
}

const withQuestion = (record: RunRecord, id: string, question: StoredQuestion): RunRecord => ({ ...record, questions: new Map(record.questions).set(id, question) });

const hasSameContent = (a: StoredQuestion, b: StoredQuestion): boolean => a.text === b.text && isSame(a.options ?? [], b.options ?? []);

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);
