// The run that holds a turn's approvals while no worker waits for them. It makes the
// conversation show as waiting, and lets the server count each answer once.

import { hasCode } from "../runs/codes.ts";
import { hasEnded } from "../runs/run.ts";
import type { Metadata } from "../status.ts";
import { approvalLabel, isContinuationOf, isRequested, newApprovalRunId } from "../turns/turn.ts";
import { digestOf } from "./digest.ts";
import { utf8 } from "./hmac.ts";
import type { Publisher } from "./publisher.ts";
import type { RunOptions, WorkerRun } from "./run.ts";
import { find, type StoredRun } from "./stored.ts";

export interface Approval {
  readonly id: string;
  readonly text: string;
  /** The valid answers. Default: any value. */
  readonly options?: readonly string[];
  readonly metadata?: Metadata;
  readonly call?: ToolCall | undefined;
}

export interface ToolCall {
  readonly id: unknown;
  readonly tool: unknown;
  readonly input: unknown;
}

export interface AskingOptions extends Pick<RunOptions, "title" | "controllers"> {
  /**
   * The back end takes requests in any order and does not see their decisions, so a later message withdraws nothing.
   */
  readonly isAdvisory?: boolean | undefined;
}

/** The server's limit for a run. */
const maxMetadataBytes = 1_024;
/** Answers that run side by side may ask at the same moment. */
const maxTries = 10;
/** Until the run is released. It then waits in the queue, also after its last answer, until a turn ends it. */
const timeoutMillis = 10_000;

export const notStored = "The approvals could not be stored.";

export async function newestApprovals(publisher: Publisher, conversation: string): Promise<StoredRun | undefined> {
  const [newest] = (await publisher.listRuns(conversation, { exclusive: approvalLabel, limit: 1 })).runs;
  return newest && find(publisher, conversation, newest.id);
}

/** Asks the questions, and returns the id of their run. */
export async function askApprovals(
  publisher: Publisher,
  turn: WorkerRun,
  approvals: readonly Approval[],
  options: AskingOptions,
): Promise<string> {
  const { controllers, isAdvisory } = options;
  const questions = controllers
    ? await Promise.all(approvals.map((approval) => withDigests(approval, controllers)))
    : approvals;
  const required = {
    turn: turn.id,
    attempt: turn.attempt,
    ...(controllers && { controlled: true }),
    ...(isAdvisory && { advisory: true }),
  };
  const listing = { ...required, approvals: approvals.map(({ id }) => id) };
  const metadata = utf8(JSON.stringify(listing)).length <= maxMetadataBytes ? listing : required;
  for (let tries = 1; ; tries++) {
    await closeApprovals(publisher, await newestApprovals(publisher, turn.conversation));
    try {
      return await ask(publisher, turn.conversation, questions, { ...options, metadata }, turn.signal);
    } catch (error) {
      if (!hasCode(error, "run_exclusive") || tries === maxTries) throw error;
    }
  }
}

/**
 * Asks a run's questions in a new one, because its answers are lost or unusable. An application may choose
 * `controllers` by who sent the request, so this does nothing unless they are the ones that were asked before.
 */
export async function askAgain(publisher: Publisher, run: StoredRun, { controllers }: AskingOptions): Promise<void> {
  const { conversation, title, metadata, questions } = run;
  const approvals = Object.values(questions);
  if (
    approvals.length === 0 ||
    approvals[0]?.metadata.controllers_digest !== (controllers && (await digestOfUsers(controllers)))
  ) {
    return;
  }
  await closeApprovals(publisher, run);
  await ask(publisher, conversation, approvals, { title, controllers, metadata }).catch(
    (error: unknown) => hasCode(error, "run_exclusive") || Promise.reject(error),
  );
}

const digestOfUsers = (users: readonly (string | number)[]): Promise<string> =>
  digestOf(Object.fromEntries(users.map((user) => [user, true])));

async function withDigests(approval: Approval, controllers: readonly (string | number)[]): Promise<Approval> {
  const { metadata, call } = approval;
  return {
    ...approval,
    metadata: {
      ...metadata,
      controllers_digest: await digestOfUsers(controllers),
      call_digest: call && (await digestOf(call)),
    },
  };
}

async function ask(
  publisher: Publisher,
  conversation: string,
  approvals: readonly Approval[],
  { title, controllers, metadata }: RunOptions,
  stop?: AbortSignal,
): Promise<string> {
  const run = await publisher.startRun(conversation, {
    id: newApprovalRunId(),
    exclusive: approvalLabel,
    title,
    controllers,
    timeoutMillis,
    attempt: 1, // so that the release queues the run
    queueTimeout: "30d",
    metadata,
  });
  try {
    for (const { text, ...question } of approvals) await run.askWithoutWaiting(text, { ...question, timeout: "30d" });
    await (stop?.aborted ? run.end({ state: "cancelled" }) : run.release());
  } catch (error) {
    await run.end({ error: notStored }).catch(() => {});
    // A user has stopped the run, or a later request has closed it.
    if (!run.signal.aborted && !hasCode(error, "run_ended")) throw error;
  }
  return run.id;
}

/** Ends the run, so that no further answer counts. */
export async function closeApprovals(publisher: Publisher, run: StoredRun | undefined): Promise<void> {
  if (run !== undefined && !hasEnded(run.state)) {
    await (await publisher.startRun(run.conversation, { id: run.id, timeoutMillis })).end();
  }
}

/** What a turn that starts knows about its request. */
export interface Arrival {
  readonly id: string;
  readonly hasDecisions: boolean;
}

/** Ends the open approval run for a turn that has started, unless its answers wait for another turn. */
export async function supersedeApprovals(
  publisher: Publisher,
  conversation: string,
  { id, hasDecisions }: Arrival,
): Promise<void> {
  const asked = await newestApprovals(publisher, conversation);
  if (asked !== undefined && !hasEnded(asked.state) && hasAnswer(asked)) {
    const carriesOut = hasDecisions || isContinuationOf(id, asked.id);
    if (!carriesOut && isRequested(id) && asked.metadata.advisory === true) return;
  }
  await closeApprovals(publisher, asked);
}

export const hasAnswer = ({ questions, cancelRequested }: StoredRun): boolean =>
  !cancelRequested && Object.values(questions).some(({ state }) => state === "answered");
