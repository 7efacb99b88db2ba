// The run that holds a turn's approvals while no worker waits for them. It makes the
// conversation show as waiting, and lets the server count each answer once.

import { entryOf, hasEnded } from "../runs/run.ts";
import type { Metadata } from "../status.ts";
import { approvalIdsOf, approvalLabel, newApprovalRunId } from "../turns/turn.ts";
import type { Publisher } from "./publisher.ts";
import type { RunOptions, WorkerRun } from "./run.ts";
import type { StoredRun } from "./stored.ts";

export interface Approval {
  readonly id: string;
  readonly text: string;
  /** The valid answers. Default: any value. */
  readonly options?: readonly string[];
  readonly metadata?: Metadata;
}

/** What a request says that the user answered. */
export interface Decision {
  readonly id: string;
  /** `"no"` is accepted even if the question has expired or was closed. */
  readonly value: unknown;
}

/** After the last answer or a cancel, the run ends by this timeout unless a turn ends it first. */
const timeoutMillis = 10_000;

export async function newestApprovals(publisher: Publisher, conversation: string): Promise<StoredRun | undefined> {
  const [newest] = (await publisher.listRuns(conversation, { exclusive: approvalLabel, limit: 1 })).runs;
  return newest && publisher.getRun(conversation, newest.id, { parts: false });
}

/** Asks the questions, and returns the id of their run. */
export async function askApprovals(publisher: Publisher, turn: WorkerRun, approvals: readonly Approval[], { title, controllers }: RunOptions): Promise<string> {
  await closeApprovals(publisher, await newestApprovals(publisher, turn.conversation));
  const metadata = { turn: turn.id, attempt: turn.attempt, approvals: approvals.map(({ id }) => id), ...(controllers?.length && { controlled: true }) };
  const run = await publisher.startRun(turn.conversation, { id: newApprovalRunId(), exclusive: approvalLabel, title, controllers, timeoutMillis, metadata });
  try {
    for (const { text, ...question } of approvals) await run.askWithoutWaiting(text, { ...question, timeout: "30d" });
    await (turn.signal.aborted ? run.end({ state: "cancelled" }) : run.release());
  } catch (error) {
    await run.end({ error: "The approvals could not be stored." }).catch(() => {});
    throw error;
  }
  return run.id;
}

/** Ends the run, so that no further answer counts. */
export async function closeApprovals(publisher: Publisher, run: StoredRun | undefined): Promise<void> {
  if (run !== undefined && !hasEnded(run.state)) await (await publisher.startRun(run.conversation, { id: run.id, timeoutMillis })).end();
}

export const hasAnswer = ({ questions, cancelRequested }: StoredRun): boolean => !cancelRequested && Object.values(questions).some(({ state }) => state === "answered");

/** Whether a decision agrees with what is stored: the approval run if it is current, and the newest turn. */
export function isValid({ id, value }: Decision, approvals: StoredRun | undefined, newest: StoredRun | undefined): boolean {
  const question = approvals?.state === "failed" ? undefined : approvals && entryOf(approvals.questions, id);
  if (question === undefined) return newest === undefined ? approvals === undefined : approvalIdsOf(newest.result).includes(id);
  if (approvals?.cancelRequested) return false;
  if (question.state === "answered") return JSON.stringify(question.answer?.value) === JSON.stringify(value);
  // Pages of the previous release decide without answering. That must not bypass `controllers`.
  return question.state === "open" ? approvals?.metadata.controlled !== true : value === "no";
}
