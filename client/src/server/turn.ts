// Starts a turn of a chat, whatever its event format: one at a time, only after the turn that
// the user saw, with the user's input, and with decisions that count once.

import { bad, check } from "../checks.ts";
import { pause } from "../deferred.ts";
import { randomId } from "../id.ts";
import { hasCode } from "../runs/codes.ts";
import { checkId } from "../runs/ids.ts";
import { hasEnded } from "../runs/run.ts";
import { recordOf } from "../turns/records.ts";
import {
  approvalLabel,
  inputPart,
  isContinuationOf,
  isTurnRefusal,
  neverBegan,
  newRunId,
  previewPart,
  refusalOf,
  turnLabel,
} from "../turns/turn.ts";
import {
  type Approval,
  askAgain,
  askApprovals,
  type AskingOptions,
  closeApprovals,
  hasAnswer,
  newestApprovals,
  notStored,
  supersedeApprovals,
} from "./approvals.ts";
import { areValid, type Claims, currentApprovals, hasClaims, hasUnusableAnswer, isControlled } from "./decisions.ts";
import { textOf } from "./failure.ts";
import type { Publisher } from "./publisher.ts";
import { attemptEnded, type RunOptions, type WorkerRun } from "./run.ts";
import { find, type StoredRun } from "./stored.ts";

export interface TurnOptions extends Omit<RunOptions, "exclusive" | "ifNewest" | "resume">, Claims {
  /** Stored as `metadata.format`. */
  readonly format: string;
  /**
   * The newest turn that the user saw; null if there was none. Without it, the turn follows whichever is the newest.
   */
  readonly after?: string | null | undefined;
  /** The fields of the record in the part `input`. Every member of the conversation can read them. */
  readonly input?: object | undefined;
  /**
   * Whether an open turn gets a moment for a Stop to arrive before this one is refused, and whether a pending
   * decision refuses it. Default true.
   */
  readonly awaitsStop?: boolean;
  /** Of the deltas. Default `engine`. */
  readonly category?: string | undefined;
}

export interface Turn {
  readonly run: WorkerRun;
  /** False if the id had been started before. Then do nothing: the run is already released. */
  readonly isNew: boolean;
}

export interface TurnOutcome {
  readonly error?: string | undefined;
  readonly internalError?: string | undefined;
  /** What the turn leaves for users to decide. Ignored if it failed or was cancelled. */
  readonly approvals?: readonly Approval[];
  readonly result?: object;
  /** The answer's text, or at least its first `previewLength` characters. */
  readonly text?: string;
}

export const previewLength = 160;

/** The beginning of a text as one line, for a title or a preview. */
export function lineOf(text: string): string {
  const characters = [
    ...text
      .slice(0, 4 * previewLength)
      .replace(/\s+/g, " ")
      .trim(),
  ];
  return characters.length > previewLength
    ? `${characters.slice(0, previewLength - 1).join("")}…`
    : characters.join("");
}

/** A Stop and the next message travel separately, and the stopped worker needs a moment to end its turn. */
const stopMillis = 1_500;
const pollMillis = 100;

/** Rejects with the code `turn_in_progress` or `turn_outdated`. Resolves once the input is stored. */
export async function startTurn(publisher: Publisher, conversation: string, options: TurnOptions): Promise<Turn> {
  const {
    format,
    after,
    input,
    decisions = [],
    hasStrayApproval: _stray,
    awaitsStop: _awaitsStop,
    category,
    metadata,
    ...rest
  } = options;
  check("after", after, after === null || typeof after === "string", "the id of a run, or null");
  if ("resume" in options && options.resume) bad("a turn cannot resume: each attempt writes the whole answer");
  const id = checkId("run", options.id ?? newRunId());
  const record = input && recordOf({ ...input, type: "input" });
  const worker = randomId();
  const start = (ifNewest: string | null): Promise<WorkerRun> =>
    publisher
      .startRun(conversation, {
        ...rest,
        id,
        exclusive: turnLabel,
        ifNewest,
        metadata: { ...metadata, format, worker },
      })
      .catch((error: unknown) => {
        if (hasCode(error, "run_exclusive")) throw refusalOf("turn_in_progress");
        if (hasCode(error, "run_not_newest")) throw refusalOf("turn_outdated");
        throw error;
      });
  /** Undefined if the run does not exist. */
  const startAgain = async (): Promise<WorkerRun | undefined> => {
    const known = await find(publisher, conversation, id);
    if (known === undefined) return undefined;
    await admitAgain(publisher, known, options);
    return start(id);
  };
  const startFirst = (): Promise<WorkerRun> =>
    admit(publisher, conversation, options)
      .then(start)
      .catch(async (error: unknown) => {
        const repeated = isTurnRefusal(error) ? await startAgain() : undefined;
        if (repeated === undefined) throw error;
        return repeated;
      });
  const run = (options.attempt === undefined ? undefined : await startAgain()) ?? (await startFirst());
  if (run.alreadyEnded || run.metadata.worker !== worker) {
    await run.release();
    return { run, isNew: false };
  }
  try {
    if (record) run.part(inputPart, { category }).write(record);
    await Promise.all([
      supersedeApprovals(publisher, conversation, { id, hasDecisions: decisions.length > 0 }),
      run.part(inputPart, { category }).flush(),
    ]);
    return { run, isNew: true };
  } catch (error) {
    await run.end({ error: "The message could not be stored." }).catch(() => {});
    throw error;
  }
}

/**
 * Asks for the approvals before it ends the turn, so the conversation is never idle in between.
 * If they cannot be asked, `onError` learns why. Pages then decide without a question, unless
 * `controllers` require an answer: that turn fails.
 */
export async function endTurn(
  publisher: Publisher,
  run: WorkerRun,
  { error, internalError, approvals = [], result, text = "" }: TurnOutcome,
  options: AskingOptions & Pick<TurnOptions, "category">,
  onError: (error: unknown) => void,
): Promise<void> {
  try {
    run.part(previewPart, options).write(lineOf(text));
  } catch {
    // The run takes no more text. Its end reports why.
  }
  let asked = {};
  if (approvals.length > 0 && error === undefined && !run.signal.aborted) {
    const id = await run
      .get({ parts: false })
      .then(() => askApprovals(publisher, run, approvals, options))
      .catch(onError);
    if (id === undefined && options.controllers) error = notStored;
    else asked = { approvals: approvals.map((approval) => approval.id), approval_run: id };
  }
  const all = { ...result, ...asked };
  // A turn that was stopped has not finished.
  if (error === undefined && run.signal.aborted) internalError ??= textOf(run.signal.reason);
  await run
    .end({ error, internalError, result: Object.keys(all).length > 0 ? all : undefined })
    .catch((failure: unknown) => hasCode(failure, "stale_attempt") || onError(failure));
}

/**
 * A browser chooses the id, and a start with an attempt sets the run's controllers.
 * It must not name a run that holds other questions.
 */
export function refuseTakeover(run: StoredRun | undefined, attempt: RunOptions["attempt"]): void {
  if (run?.exclusive === approvalLabel || (run?.state === "waiting" && run.metadata.format === undefined)) {
    throw refusalOf("turn_outdated");
  }
  // If the dead worker named no attempt, the server would reopen its turn with the text, and two answers would mix.
  if (
    run?.state === "timed_out" &&
    !run.cancelRequested &&
    run.attempt === attempt &&
    run.metadata.worker !== undefined
  ) {
    throw attemptEnded(run.id, run.attempt, run.state);
  }
}

/** Returns the turn to follow, or throws a refusal. The start checks again that it is the newest and has ended. */
async function admit(publisher: Publisher, conversation: string, options: TurnOptions): Promise<string | null> {
  const { id, after, decisions = [], awaitsStop = true } = options;
  const [listed] = (await publisher.listRuns(conversation, { exclusive: turnLabel, limit: 1 })).runs;
  // It is outdated as a new turn, but may still start again.
  if (listed !== undefined && listed.id === id) throw refusalOf("turn_outdated");
  if (listed !== undefined && after !== undefined && listed.id !== after) {
    throw refusalOf(hasEnded(listed.state) ? "turn_outdated" : "turn_in_progress");
  }
  if (listed !== undefined && !awaitsStop && !hasEnded(listed.state)) throw refusalOf("turn_in_progress");
  const newest = listed && (await ended(publisher, conversation, listed.id));
  if (!hasClaims(options) && !awaitsStop) return newest?.id ?? null;
  const records = { turn: await lastBegun(publisher, newest), asked: await newestApprovals(publisher, conversation) };
  const approvals = currentApprovals(records);
  if (!(await areValid(options, records))) {
    const mayAskAgain =
      approvals !== undefined && !approvals.cancelRequested && (newest === undefined || newest.state === "completed");
    if (
      mayAskAgain &&
      (approvals.state === "failed" ? isControlled(options, records) : hasUnusableAnswer(options, approvals))
    ) {
      await askAgain(publisher, approvals, options);
    }
    throw refusalOf("turn_outdated");
  }
  // A back end that gets no messages knows a decision only by the run's id.
  const isDecision =
    decisions.length > 0 || (!options.input && approvals && isContinuationOf(String(id), approvals.id));
  if (!isDecision && approvals !== undefined && !hasEnded(approvals.state)) {
    // A new message withdraws the questions, unless an answer comes first: that one must be acted on.
    if (!hasAnswer(approvals)) await closeApprovals(publisher, approvals);
    if (hasAnswer(await publisher.getRun(conversation, approvals.id, { parts: false }))) {
      throw refusalOf("turn_in_progress");
    }
  }
  return newest?.id ?? null;
}

/**
 * A browser chooses the id, so a restart may have other decisions than the first attempt. They face the same records.
 */
async function admitAgain(publisher: Publisher, known: StoredRun, options: TurnOptions): Promise<void> {
  const { conversation, id, state, cancelRequested } = known;
  refuseTakeover(known, options.attempt);
  if (
    options.attempt === undefined ||
    state === "completed" ||
    state === "cancelled" ||
    cancelRequested ||
    !hasClaims(options)
  ) {
    return;
  }
  const [turn, asked] = await Promise.all(
    [turnLabel, approvalLabel].map((label) => newestBefore(publisher, conversation, label, id)),
  );
  const records = { turn: await lastBegun(publisher, turn), asked };
  if (isControlled(options, records) && !(await areValid(options, records))) {
    throw refusalOf("turn_outdated");
  }
}

/** The turn, or the newest one before it if it never began. A turn whose text cannot be read may have begun. */
async function lastBegun(publisher: Publisher, turn: StoredRun | undefined): Promise<StoredRun | undefined> {
  if (turn?.state !== "timed_out") return turn;
  const { conversation } = turn;
  const { runs } = await publisher.listRuns(conversation, { exclusive: turnLabel, limit: 10 });
  for (const { id } of runs.filter(({ startedAt }) => startedAt <= turn.startedAt)) {
    const run = await find(publisher, conversation, id, true);
    if (run === undefined || !neverBegan(run)) return run ?? turn;
  }
  return turn;
}

/** The newest run with the label that is neither this turn nor one of its approval runs. */
export async function newestBefore(
  publisher: Publisher,
  conversation: string,
  label: string,
  turn: string,
): Promise<StoredRun | undefined> {
  const { runs } = await publisher.listRuns(conversation, { exclusive: label, limit: 10 });
  const before = runs.find(({ id, metadata }) => (label === approvalLabel ? metadata.turn : id) !== turn);
  return before && find(publisher, conversation, before.id);
}

/** The turn once it has ended. One that is open is waited for only if a user stops it. */
async function ended(publisher: Publisher, conversation: string, id: string): Promise<StoredRun | undefined> {
  const deadline = Date.now() + stopMillis;
  let run = await find(publisher, conversation, id);
  if (run === undefined || hasEnded(run.state)) return run;
  while (run !== undefined && !hasEnded(run.state) && Date.now() < deadline) {
    await pause(pollMillis, new AbortController().signal);
    run = await find(publisher, conversation, id);
  }
  if (run === undefined) return run;
  if (!run.cancelRequested) throw refusalOf(hasEnded(run.state) ? "turn_outdated" : "turn_in_progress");
  // Its worker is gone. A later attempt can be ended only by its own worker, or by its timeout.
  if (!hasEnded(run.state) && run.attempt === 1) await (await publisher.startRun(conversation, { id })).end();
  return run;
}
