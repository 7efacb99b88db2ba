// An interrupt ends its turn and leaves a question, so the conversation shows as waiting and the
// first answer counts. The answer reaches the agent as `resume` in the next turn.

import { hasCode } from "../runs/codes.ts";
import { canRestart, entryOf, type Run } from "../runs/run.ts";
import type { TurnFollower, TurnsView } from "../turns/follower.ts";
import { approvalRunOf, inputOf, refusalOf } from "../turns/turn.ts";
import { answerOf, exactAnswerOf, interruptsOf, listOf, type ResumeEntry, resumeEntryOf } from "./format.ts";
import { finishOf } from "./reader.ts";

const maxAnswerBytes = 4_096;

/** Whether a user has stopped the questions that the newest turn left. */
export const isWithdrawn = ({ approvals }: TurnsView): boolean => approvals !== undefined && (approvals.cancelRequested || approvals.state === "cancelled");

/** The interrupts that the next turn must answer. A turn that answered them and failed leaves them open. */
export function pendingOf(view: TurnsView): Record<string, unknown>[] {
  const { turns, approvals } = view;
  if (isWithdrawn(view)) return [];
  // Questions outlast their turn.
  if (turns.length === 0) {
    return Object.values(approvals?.questions ?? {}).map(({ id, text, metadata }) => ({ id, reason: metadata.reason ?? "", message: text, toolCallId: metadata.tool_call }));
  }
  const asking = turns.findLast((turn) => !canRestart(turn) || listOf(inputOf(turn)?.resume).length === 0);
  return asking?.state === "completed" && !asking.cancelRequested ? interruptsOf(finishOf(asking)) : [];
}

/** The stored answers, once every question has one and if this user may act on them. */
export function answeredOf(view: TurnsView): ResumeEntry[] | undefined {
  const { approvals } = view;
  if (!approvals?.canControl) return undefined;
  const questions = pendingOf(view).map(({ id }) => entryOf(approvals.questions, String(id)));
  const entries = questions.flatMap((question) => (question?.answer ? [resumeEntryOf(question.id, question.answer.value)] : []));
  return entries.length > 0 && entries.length === questions.length ? entries : undefined;
}

/** Stores a request's answers. Rejects with `turn_outdated` if a different one came first. */
export async function answerInterrupts({ requests, view }: TurnFollower, resume: readonly ResumeEntry[]): Promise<void> {
  // The follower may not have the questions yet.
  const id = view.approvals?.id ?? (view.newest && approvalRunOf(view.newest));
  if (id === undefined || resume.length === 0) return;
  try {
    const { run } = await requests.get(id, false);
    // After a restore, the back end decides, or asks again.
    if (run.state === "failed" && run.canControl) return;
    for (const entry of resume) await answerInterrupt(requests, run, entry);
  } catch (error) {
    if (!hasCode(error, "run_not_found")) throw error;
  }
}

async function answerInterrupt(requests: TurnFollower["requests"], { id, attempt, questions }: Run, entry: ResumeEntry): Promise<void> {
  const value = entryOf(questions, entry.interruptId)?.metadata.controllers_digest === undefined ? answerOf(entry) : exactAnswerOf(entry);
  const answer = JSON.stringify(value);
  // A larger one travels only in the request, and still counts once because only one turn can follow.
  if (new TextEncoder().encode(answer).length > maxAnswerBytes) return;
  await requests.answer(id, entry.interruptId, value, attempt).catch(async (error: unknown) => {
    if (!hasCode(error, "question_closed") && !hasCode(error, "run_ended")) throw error;
    const stored = entryOf((await requests.get(id, false)).run.questions, entry.interruptId)?.answer?.value ?? "no";
    if (JSON.stringify(stored) !== answer) throw refusalOf("turn_outdated");
  });
}
