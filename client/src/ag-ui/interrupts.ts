// An interrupt ends its turn and leaves a question, so the conversation shows as waiting and the
// first answer counts. The answer reaches the agent as `resume` in the next turn.

import { bad } from "../checks.ts";
import { hasCode } from "../runs/codes.ts";
import { canRestart, entryOf, type Question, type Run } from "../runs/run.ts";
import type { TurnFollower, TurnsView } from "../turns/follower.ts";
import { approvalRunOf, inputOf, isAnswer, neverBegan, refusalOf } from "../turns/turn.ts";
import {
  answerOf,
  exactAnswerOf,
  interruptsOf,
  isPlainYes,
  listOf,
  type ResumeEntry,
  resumeEntryOf,
} from "./format.ts";
import { finishOf } from "./reader.ts";

const maxAnswerBytes = 4_096;

/** Whether a user has stopped the questions that the newest turn left. */
export const isWithdrawn = ({ approvals }: TurnsView): boolean =>
  approvals !== undefined && (approvals.cancelRequested || approvals.state === "cancelled");

/** The interrupts that the next turn must answer. A turn that answered them and failed leaves them open. */
export function pendingOf(view: TurnsView): Record<string, unknown>[] {
  const { turns, approvals } = view;
  if (isWithdrawn(view)) return [];
  // Questions outlast their turn.
  if (turns.length === 0) {
    return Object.values(approvals?.questions ?? {}).map(({ id, text, metadata }) => ({
      id,
      reason: metadata.reason ?? "",
      message: text,
      toolCallId: metadata.tool_call,
    }));
  }
  const begun = turns.filter((turn) => !neverBegan(turn));
  const asking = begun.findLast((turn) => !canRestart(turn) || listOf(inputOf(turn)?.resume).length === 0);
  return asking?.state === "completed" && !asking.cancelRequested ? interruptsOf(finishOf(asking)) : [];
}

/** The stored answers, once every question has one and if this user may act on them. */
export function answeredOf(view: TurnsView): ResumeEntry[] | undefined {
  const { approvals } = view;
  if (!approvals?.canControl) return undefined;
  const questions = pendingOf(view).map(({ id }) => entryOf(approvals.questions, String(id)));
  const entries = questions.flatMap((question) =>
    question?.answer ? [resumeEntryOf(question.id, question.answer.value)] : [],
  );
  return entries.length > 0 && entries.length === questions.length ? entries : undefined;
}

/**
 * Stores a request's answers, and returns them as the agent is to get them.
 * Rejects with `turn_outdated` if a different one came first.
 */
export async function answerInterrupts<Input extends { readonly resume?: readonly ResumeEntry[] | undefined }>(
  { requests, view }: TurnFollower,
  input: Input,
): Promise<Input> {
  const { resume } = input;
  // The follower may not have the questions yet.
  const id = view.approvals?.id ?? (view.newest && approvalRunOf(view.newest));
  if (id === undefined || !resume?.length) return input;
  try {
    const { run } = await requests.get(id, false);
    const entries = resume.map((entry) => withPayload(entry, entryOf(run.questions, entry.interruptId)));
    // After a restore, the back end decides, or asks again.
    if (run.state !== "failed" || !run.canControl) {
      for (const entry of entries) await answerInterrupt(requests, run, entry);
    }
    return { ...input, resume: entries };
  } catch (error) {
    if (!hasCode(error, "run_not_found")) throw error;
    return input;
  }
}

/** A "yes" that is stored already and has no translation goes on to the back end, which asks again. */
function withPayload(entry: ResumeEntry, question: Question | undefined): ResumeEntry {
  if (!isPlainYes(entry) || question?.metadata.needs_payload !== true) return entry;
  if (question.metadata.yes !== undefined) return { ...entry, payload: question.metadata.yes };
  if (question.answer === undefined) {
    bad(
      `the interrupt ${JSON.stringify(entry.interruptId)} cannot be answered with "yes": ` +
        `give a payload that fits its responseSchema`,
    );
  }
  return entry;
}

async function answerInterrupt(
  requests: TurnFollower["requests"],
  { id, attempt, questions }: Run,
  entry: ResumeEntry,
): Promise<void> {
  const value =
    entryOf(questions, entry.interruptId)?.metadata.controllers_digest === undefined
      ? answerOf(entry)
      : exactAnswerOf(entry);
  // A larger one travels only in the request, and still counts once because only one turn can follow.
  if (new TextEncoder().encode(JSON.stringify(value)).length > maxAnswerBytes) return;
  await requests.answer(id, entry.interruptId, value, attempt).catch(async (error: unknown) => {
    if (!hasCode(error, "question_closed") && !hasCode(error, "run_ended")) throw error;
    const question = entryOf((await requests.get(id, false)).run.questions, entry.interruptId);
    if (question?.answer?.value == null ? value !== "no" : !isAnswer(question, value)) throw refusalOf("turn_outdated");
  });
}
