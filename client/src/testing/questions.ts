// The rules of questions for the server in memory. They repeat internal/runs/state/questions.go. Pure.

import {
  type Change,
  checkOpen,
  isSame,
  refuse,
  type RunRecord,
  type RunRequest,
  type StoredQuestion,
} from "./record.ts";

const dayMillis = 86_400_000;

export function ask(
  record: RunRecord,
  { question: id = "", text = "", options, approvers, needs_worker }: RunRequest,
  now: Date,
): Change {
  const asked = {
    text,
    options,
    approvers,
    needs_worker: needs_worker || undefined,
    expires_at: new Date(now.getTime() + dayMillis),
  };
  const question: StoredQuestion = { ...asked, attempt: record.attempt, asked_at: now, state: "open" };
  const known = record.questions.get(id);
  const isRepeat =
    known !== undefined &&
    hasSameContent(known, question) &&
    isSame(known.approvers?.toSorted(), approvers?.toSorted());
  // It was withdrawn, or an earlier attempt ended.
  const reopens = known?.state === "closed" && !record.outcome && !record.cancel;
  if (isRepeat && !reopens) return { record };
  checkOpen(record);
  const replaced = isRepeat ? undefined : known; // only a later attempt of a job may do that
  if (replaced && !(record.job && replaced.attempt < record.attempt)) {
    refuse(20306, `run ${JSON.stringify(record.id)} already has the question ${JSON.stringify(id)}`);
  }
  const dropped = replaced ? [...record.dropped, [id, replaced] as const] : record.dropped;
  return {
    record: withQuestion({ ...record, dropped }, id, question),
    event: ["asked", text, { question: id, ...asked }],
    skipsRev: approvers !== undefined || replaced !== undefined,
  };
}

export function withdraw(record: RunRecord, { question: id = "" }: RunRequest): Change {
  const question = questionOf(record, id);
  if (question.state === "answered") refuse(20305, `question ${JSON.stringify(id)} was answered first`);
  if (question.state !== "open") return { record };
  return {
    record: withQuestion(record, id, { ...question, state: "closed" }),
    event: ["question_withdrawn", "Question withdrawn", { question: id }],
    skipsRev: true,
  };
}

export function answer(record: RunRecord, request: RunRequest, user: string, now: Date): Change {
  const { question: id = "", value } = request;
  const question = questionOf(record, id);
  if (!wasSeen(record, question, request)) {
    refuse(20305, `question ${JSON.stringify(id)} is not the one that the user saw`);
  }
  if (question.answer?.user === user && isSame(question.answer.value, value)) return { record };
  if (question.state !== "open") refuse(20305, `question ${JSON.stringify(id)} is ${question.state}`);
  if (value === undefined || (question.options?.length && !question.options.includes(value as string))) {
    refuse(20307, "value is missing, or not one of the question's options");
  }
  return {
    record: withQuestion(record, id, { ...question, state: "answered", answer: { user, value, at: now } }),
    event: ["answered", "Question answered", { question: id, user, value }],
  };
}

/** False if the answer may be meant for another question with the same id. */
function wasSeen(
  record: RunRecord,
  question: StoredQuestion,
  { question: id, attempt, asked_at: askedAt }: RunRequest,
): boolean {
  if (typeof attempt === "number" && (attempt < question.attempt || attempt > record.attempt)) return false;
  if (askedAt !== undefined) return Date.parse(askedAt) === question.asked_at.getTime();
  return (
    attempt !== undefined ||
    record.dropped.every(([earlierId, earlier]) => earlierId !== id || hasSameContent(earlier, question))
  );
}

const withQuestion = (record: RunRecord, id: string, question: StoredQuestion): RunRecord => ({
  ...record,
  questions: new Map(record.questions).set(id, question),
});

const hasSameContent = (a: StoredQuestion, b: StoredQuestion): boolean =>
  a.text === b.text && isSame(a.options ?? [], b.options ?? []);

const questionOf = (record: RunRecord, id: string): StoredQuestion =>
  record.questions.get(id) ?? refuse(20304, `run ${JSON.stringify(record.id)} has no question ${JSON.stringify(id)}`);
