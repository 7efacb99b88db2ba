// The back end of AG-UI chats: writes an agent's events to a run, as the next turn. It needs
// none of the AG-UI packages.

import { bad, check } from "../checks.ts";
import { hasCode } from "../runs/codes.ts";
import { isRunId } from "../runs/ids.ts";
import { canRestart } from "../runs/run.ts";
import type { ChatRun } from "../server/chat.ts";
import { textOf } from "../server/failure.ts";
import { forOneWork, type Publisher } from "../server/publisher.ts";
import type { RunOptions, WorkerRun } from "../server/run.ts";
import { logError, Reading, report } from "../server/source.ts";
import {
  endTurn,
  lineOf,
  newestBefore,
  previewLength,
  startTurn,
  type TurnOptions,
  type TurnOutcome,
} from "../server/turn.ts";
import { fieldsOf, isObject } from "../status.ts";
import { inputOf, turnLabel } from "../turns/turn.ts";
import { EventFilter, storable } from "./filter.ts";
import {
  type AgentEvent,
  agUiFormat,
  answerOf,
  exactAnswerOf,
  interruptsOf,
  isPlainYes,
  listOf,
  type ResumeEntry,
} from "./format.ts";
import { Repeats } from "./repeats.ts";
import { rulesOf } from "./schema.ts";
import { type AgUiEvents, sourceOf } from "./sources.ts";
import { ToolErrors } from "./tool-errors.ts";
import { EventWriter } from "./writer.ts";

export { isTurnRefusal } from "../turns/turn.ts";
export type { AgUiEvents };

/** The fields of AG-UI's `RunAgentInput` that are used. No others are stored. */
export interface AgUiInput {
  /** The conversation. */
  readonly threadId: string;
  readonly runId: string;
  readonly messages: readonly { readonly id: string; readonly role: string }[];
  readonly state?: unknown;
  readonly resume?: readonly ResumeEntry[] | undefined;
}

export interface StreamAgUiOptions extends Omit<RunOptions, "id" | "exclusive" | "ifNewest" | "resume" | "replace"> {
  /** From the page's request. Every member of the conversation sees its messages, except prompts, and its state. */
  readonly input: AgUiInput;
  /** From the page's request: the id of the turn's run. Default `input.runId`. */
  readonly runId?: string | undefined;
  /** From the page's request: the newest turn that the user saw. */
  readonly after?: string | null | undefined;
  /** The chat shows an error when the worker is silent for so long. Default 30 s. */
  readonly timeoutMillis?: number | undefined;
  /** Of the deltas. Default `engine`. */
  readonly category?: string | undefined;
  /**
   * Receives what the agent throws or reports in `RUN_ERROR` or `SUBAGENT_ERROR`, and returns the text for users.
   * By default the error is logged and hidden from them.
   */
  readonly onError?: (error: unknown) => string;
}

type Produce = (run: WorkerRun) => AgUiEvents | PromiseLike<AgUiEvents>;

/**
 * Starts a turn and resolves; the agent continues in the background. The run fails unless the
 * events reach `RUN_FINISHED`, and `finished` also waits for the code that follows it.
 * A repeated `runId` does not call `produce` again, unless `attempt` is higher.
 *
 * If another turn came first, this rejects with an error that `isTurnRefusal` recognizes.
 */
export async function streamAgUi(publisher: Publisher, options: StreamAgUiOptions, produce: Produce): Promise<ChatRun> {
  const { input, runId, after, onError: _onError, timeoutMillis = 30_000, ...rest } = options;
  checkInput(input);
  check("produce", produce ?? null, typeof produce === "function", "a function that returns the agent's events");
  const filter = new EventFilter();
  const repeats = new Repeats();
  const title = options.title ?? titleOf(input.messages);
  const forTurn = forOneWork(publisher);
  const { run, isNew } = await startTurn(forTurn, input.threadId, {
    ...rest,
    ...(await conditionsOf(publisher, input, runId ?? input.runId, after)),
    hasStrayApproval: hasStrayResume(input),
    id: runId ?? input.runId,
    format: agUiFormat,
    input: repeats.input(filter.input(input)),
    metadata: { ...options.metadata, run_id: input.runId },
    replace: true,
    timeoutMillis,
    title,
  });
  return {
    id: run.id,
    finished: isNew
      ? answer(forTurn, run, filter, new EventWriter(run, options.category, repeats), { ...options, title }, produce)
      : Promise.resolve(),
  };
}

/** The errors do not quote the input, which may have a prompt. */
function checkInput(input: unknown): void {
  const { threadId, runId, messages, resume } = fieldsOf(input);
  const isMessage = ({ id, role }: Record<string, unknown>): boolean =>
    typeof id === "string" && typeof role === "string";
  const isEntry = ({ interruptId, status }: Record<string, unknown>): boolean =>
    typeof interruptId === "string" && (status === "resolved" || status === "cancelled");
  if (!isObject(input) || typeof threadId !== "string" || !isRunId(runId)) {
    bad("input must be AG-UI's RunAgentInput, with a threadId and a runId");
  }
  if (!Array.isArray(messages) || !listOf(messages).every(isMessage)) {
    bad("input.messages must be an array of messages, each with an id and a role");
  }
  if (resume != null && !(Array.isArray(resume) && listOf(resume).every(isEntry))) {
    bad(`input.resume must be an array of entries, each with an interruptId and the status "resolved" or "cancelled"`);
  }
}

function titleOf(messages: AgUiInput["messages"]): string | undefined {
  const { content } = fieldsOf(messages.findLast(({ role }) => role === "user"));
  return (
    lineOf(
      typeof content === "string"
        ? content
        : listOf(content)
            .map(({ text }) => text)
            .join(" "),
    ) || undefined
  );
}

/** LangGraph also resumes from `forwardedProps.command.resume`, and takes the names in other spellings. */
function hasStrayResume(input: AgUiInput): boolean {
  const valuesOf = (holder: unknown, wanted: string): unknown[] =>
    Object.entries(fieldsOf(holder)).flatMap(([name, value]) =>
      value != null && name.replaceAll("_", "").toLowerCase() === wanted ? [value] : [],
    );
  const strays = valuesOf(input, "forwardedprops")
    .flatMap((props) => valuesOf(props, "command"))
    .flatMap((command) => valuesOf(command, "resume"));
  return strays.some(
    (value) =>
      !input.resume?.length || input.resume.some(({ payload }) => JSON.stringify(payload) !== JSON.stringify(value)),
  );
}

/** The answers of a turn that failed were checked then. They may be repeated or taken back, but not changed. */
async function conditionsOf(
  publisher: Publisher,
  { threadId, resume }: AgUiInput,
  runId: string,
  after: TurnOptions["after"],
): Promise<Pick<TurnOptions, "after" | "decisions">> {
  const decisions =
    resume?.map((entry) => ({
      id: entry.interruptId,
      value: answerOf(entry),
      exactValue: exactAnswerOf(entry),
      isPlainYes: isPlainYes(entry),
    })) ?? [];
  const newest = decisions.length === 0 ? undefined : await newestBefore(publisher, threadId, turnLabel, runId);
  if (newest === undefined || !canRestart({ ...newest, canControl: false })) return { after, decisions };
  // Its text may have been evicted.
  const failed = await publisher
    .getRun(threadId, newest.id)
    .catch((error: unknown) => (hasCode(error, "run_not_found") ? newest : Promise.reject(error)));
  const earlier = listOf(inputOf(failed)?.resume);
  const isRepeat = ({ id, exactValue }: (typeof decisions)[number]): boolean =>
    earlier.some(
      (entry) =>
        entry.interruptId === id &&
        (exactValue === "no" || JSON.stringify(exactAnswerOf(entry)) === JSON.stringify(storable(exactValue))),
    );
  return {
    after: after === undefined ? newest.id : after,
    decisions: decisions.filter((decision) => !isRepeat(decision)),
  };
}

const isLast = (event: unknown): boolean => ["RUN_FINISHED", "RUN_ERROR"].includes(String(fieldsOf(event).type));

const errorIn = ({ message, code }: AgentEvent): Error => Object.assign(new Error(String(message)), { code });

async function answer(
  publisher: Publisher,
  run: WorkerRun,
  filter: EventFilter,
  writer: EventWriter,
  options: StreamAgUiOptions,
  produce: Produce,
): Promise<void> {
  const { onError = logError } = options;
  const events = new Reading(async (closing) => sourceOf(await produce(run), closing), run.signal, isLast);
  const toolErrors = new ToolErrors(options.input.messages, (error) => report(onError, error));
  let outcome: TurnOutcome = {};
  let text = "";
  try {
    let last: AgentEvent | undefined;
    for await (const given of events) {
      const event = filter.event(given);
      if (event === undefined) continue;
      if (event.type === "RUN_ERROR") throw errorIn(event);
      if (!interruptsOf(event).every(({ id }) => typeof id === "string")) {
        bad("the agent reported an interrupt without an id");
      }
      last = event.type === "SUBAGENT_ERROR" ? { ...event, message: report(onError, errorIn(event)) } : event;
      writer.write(toolErrors.hide(last));
      if (text.length < 4 * previewLength && event.type.startsWith("TEXT_MESSAGE_")) text += event.delta ?? " ";
      if (event.type === "RUN_FINISHED") break;
    }
    if (last?.type !== "RUN_FINISHED") throw new Error("the agent's events ended without RUN_FINISHED");
    outcome = { approvals: interruptsOf(last).map(approvalOf) };
  } catch (thrown) {
    if (!run.signal.aborted) outcome = { error: report(onError, thrown), internalError: textOf(thrown) };
  }
  writer.flush();
  const onFailure = (failure: unknown): void => void report(onError, failure);
  await events.close(() => endTurn(publisher, run, { ...outcome, text }, options, onFailure), onFailure);
}

const approvalOf = ({ id, reason, message, toolCallId, responseSchema }: Record<string, unknown>) => ({
  id: String(id),
  text: String(message || reason || "Continue?"),
  metadata: { reason: lineOf(String(reason ?? "")), tool_call: toolCallId ?? undefined, ...rulesOf(responseSchema) },
});
