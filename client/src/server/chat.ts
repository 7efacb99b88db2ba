// The back end of the AI SDK's chats: writes a message stream to a run, as the next turn.

import { decisionsOf, OpenApprovals } from "../ai/approvals.ts";
import { type ChatChanges, changesToStore, isChanges } from "../turns/changes.ts";
import { type Chunk, chatFormat } from "../ai/format.ts";
import { hasStrayApproval } from "../ai/stray.ts";
import { bad, check } from "../checks.ts";
import { randomId } from "../id.ts";
import { stopSuffix } from "../runs/early-stop.ts";
import { fieldsOf } from "../status.ts";
import { chatPart, isRequested, isTurnRefusal } from "../turns/turn.ts";
import { supersedeApprovals } from "./approvals.ts";
import { earlyStopIn, failureIn, withoutCut } from "./chat-ending.ts";
import { ChatErrors } from "./chat-errors.ts";
import { ChunkWriter } from "./chunks.ts";
import { textOf } from "./failure.ts";
import { ToolCalls } from "./job/tool-calls.ts";
import { forOneWork, type Publisher } from "./publisher.ts";
import type { RunOptions, WorkerRun } from "./run.ts";
import { logError, Reading, report } from "./source.ts";
import { find } from "./stored.ts";
import { endTurn, lineOf, previewLength, refuseTakeover, startTurn, type Turn } from "./turn.ts";

/** What `toUIMessageStream` or `createUIMessageStream` returns. */
export type ChatChunks = ReadableStream<Chunk> | AsyncIterable<Chunk>;

export interface StreamChatOptions extends Omit<RunOptions, "id" | "exclusive" | "ifNewest" | "resume" | "replace"> {
  /** The conversation. */
  readonly chatId: string;
  /** From the page's request. Without it, a chat takes the next run that starts. */
  readonly runId?: string | undefined;
  /**
   * From the page's request. The last one is stored with the turn, for every member to see, unless it
   * is a system message. Its approvals are checked against the stored answers, so `controllers` needs it.
   * The user's last text is the default `title`.
   */
  readonly messages?:
    readonly { readonly id: string; readonly role: string; readonly parts: readonly unknown[] }[] | undefined;
  /** From a shared chat's request: the newest turn that the user saw. */
  readonly after?: string | null | undefined;
  /**
   * From a shared chat's request: what the user has done to earlier messages. Passing it is your consent:
   * any member can then remove and rewrite what all see. Without it, only edits and regenerations last.
   */
  readonly changes?: ChatChanges | null | undefined;
  /**
   * `true`: this answer is no turn, so nothing is refused and approvals do not show as waiting.
   * It cannot have `controllers`.
   * `false`: it is refused while a turn is open, as it is with `messages`, `after` or `attempt`.
   * Without any of these, it then runs beside that turn.
   */
  readonly parallel?: boolean | undefined;
  /** The chat shows an error when the worker is silent for so long. Default 30 s. */
  readonly timeoutMillis?: number | undefined;
  /** Of the deltas. Default `engine`. */
  readonly category?: string;
  /**
   * Receives what `produce` or its stream throws, or reports as its own or a tool's error, and returns the text for
   * users. By default the error is logged and hidden from them.
   */
  readonly onError?: (error: unknown) => string;
  /** `false` shows every member the `errorText` of a chunk, which then does not go to `onError`. Default true. */
  readonly hideErrors?: boolean | undefined;
  /** `false` is for a model's host that sends no ending, and accepts an answer that may be cut. Default true. */
  readonly requireEnd?: boolean | undefined;
}

export interface ChatRun {
  readonly id: string;
  /**
   * Resolves when this worker is done and the stream has ended, and never rejects.
   * In a serverless function, pass it to `waitUntil`.
   */
  readonly finished: Promise<void>;
}

interface StreamOptions {
  /**
   * Pass it to `toUIMessageStream` or `createUIMessageStream`. It gives the error itself to `streamChat`, and
   * returns the text for users, so the messages that you save have only that text.
   */
  readonly onError: (error: unknown) => string;
}

type Produce = (run: WorkerRun, stream: StreamOptions) => ChatChunks | PromiseLike<ChatChunks>;

/** Without any of these options, every request is answered, even beside an open turn. */
const takesTurns = ({ messages, after, attempt, parallel }: StreamChatOptions): boolean =>
  messages !== undefined || after !== undefined || attempt !== undefined || parallel === false;

/**
 * Starts a run and resolves; the answer continues in the background. The run fails if the
 * stream throws or has an `error` chunk. A repeated `runId` does not call `produce` again,
 * unless `attempt` is higher. Repeating an `attempt` that has failed or timed out rejects with the code `run_ended`.
 *
 * If another turn came first, `produce` is not called. With `messages` or `after`, this then rejects
 * with an error that `isTurnRefusal` recognizes. With `attempt` or `parallel: false`, the run fails with that
 * error's text. A call without any of these options is not refused for it.
 */
export async function streamChat(publisher: Publisher, options: StreamChatOptions, produce: Produce): Promise<ChatRun> {
  const { messages, after, changes, parallel, hideErrors, requireEnd } = options;
  if (changes != null && !(isChanges(changes) && messages !== undefined)) {
    bad("changes must be those of the page's request, and needs its messages");
  }
  check("hideErrors", hideErrors, typeof hideErrors === "boolean", "true or false");
  check("requireEnd", requireEnd, typeof requireEnd === "boolean", "true or false");
  check("messages", messages, Array.isArray(messages), "the messages of the page's request");
  if (parallel && (messages !== undefined || after !== undefined)) {
    bad("a parallel answer is no turn, so it takes neither messages nor after");
  }
  checkControllers(options);
  if ("resume" in options && options.resume) bad("a chat cannot resume: each attempt writes the whole answer");
  const titled = { ...options, title: options.title ?? titleOf(messages) };
  const forTurn = forOneWork(publisher);
  const started = await start(forTurn, titled);
  return {
    id: started.run.id,
    finished: started.isNew ? answer(forTurn, started.run, titled, produce) : Promise.resolve(),
  };
}

/** Only a turn with `messages` shows which tool calls its request approves. */
function checkControllers({ controllers, messages, parallel }: StreamChatOptions): void {
  if (controllers == null) return;
  if (parallel) {
    bad("controllers cannot guard the tools of a parallel answer: leave out parallel, and pass the request's messages");
  }
  if (messages == null) {
    bad("controllers cannot guard any tool without messages: pass the messages of the page's request");
  }
}

/** The user's last message, which the latest feed shows while the answer is under way. */
function titleOf(messages: StreamChatOptions["messages"]): string | undefined {
  const { parts } = fieldsOf(messages?.findLast((message) => fieldsOf(message).role === "user"));
  const texts = Array.isArray(parts) ? parts.map(fieldsOf).filter(({ type }) => type === "text") : [];
  return lineOf(texts.map(({ text }) => text).join(" ")) || undefined;
}

const isShown = (message: unknown): boolean => ["user", "assistant"].includes(String(fieldsOf(message).role));

async function start(publisher: Publisher, options: StreamChatOptions): Promise<Turn> {
  const {
    chatId,
    runId,
    messages,
    after,
    changes,
    parallel,
    category,
    hideErrors: _hideErrors,
    requireEnd: _requireEnd,
    onError = logError,
    timeoutMillis = 30_000,
    ...rest
  } = options;
  const run = { ...rest, id: runId, timeoutMillis };
  const last: unknown = messages?.at(-1);
  const { id, parts } = fieldsOf(last);
  if (last !== undefined && (typeof id !== "string" || !Array.isArray(parts))) {
    bad("the last of messages is no UIMessage: it needs an id and parts");
  }
  const changed =
    messages?.slice(0, -1).filter((message) => isShown(message) && changes?.changed.includes(message.id)) ?? [];
  const follows = messages?.slice(0, -1).findLast(isShown)?.id ?? null;
  const input =
    messages &&
    (isShown(last)
      ? { messages: [...changed, last], changes: changesToStore(String(runId), changes), follows }
      : { messages: [] });
  const claims = { decisions: decisionsOf(last), hasStrayApproval: hasStrayApproval(messages ?? []) };
  const asTurn = (): Promise<Turn> =>
    startTurn(publisher, chatId, {
      ...run,
      format: chatFormat,
      replace: true,
      after,
      input,
      ...claims,
      awaitsStop: takesTurns(options),
      category,
    });
  if (messages !== undefined || after !== undefined) return asTurn();

  try {
    if (!parallel && runId !== undefined && isRequested(runId)) {
      const turn = await asTurn().catch((error: unknown) =>
        isTurnRefusal(error) && !takesTurns(options) ? undefined : Promise.reject(error),
      );
      if (turn !== undefined) return turn;
    }
    const started = await startUnlabelled(publisher, chatId, { ...run, replace: true });
    if (started.isNew && !parallel) {
      const arrival = { id: started.run.id, hasDecisions: false };
      await supersedeApprovals(publisher, chatId, arrival).catch((error: unknown) => report(onError, error));
    }
    return started;
  } catch (error) {
    if (!isTurnRefusal(error) || (run.attempt ?? 1) !== 1) throw error;
    const refused = await startUnlabelled(publisher, chatId, {
      ...run,
      metadata: { ...run.metadata, refused: error.code },
    });
    if (refused.isNew) await refused.run.end({ error: error.message });
    return { run: refused.run, isNew: false };
  }
}

async function startUnlabelled(publisher: Publisher, chatId: string, options: RunOptions): Promise<Turn> {
  if (options.attempt !== undefined && options.id !== undefined) {
    refuseTakeover(await find(publisher, chatId, `${options.id}`), options.attempt);
  }
  const worker = randomId();
  const run = await publisher.startRun(chatId, {
    ...options,
    metadata: { ...options.metadata, format: chatFormat, worker },
  });
  const isNew = !run.alreadyEnded && run.metadata.worker === worker;
  if (!isNew) await run.release();
  return { run, isNew };
}

const isLast = (chunk: unknown): boolean => ["finish", "abort"].includes(String(fieldsOf(chunk).type));

async function answer(
  publisher: Publisher,
  run: WorkerRun,
  options: StreamChatOptions,
  produce: Produce,
): Promise<void> {
  const { category, messages, parallel, hideErrors = true, requireEnd = true, onError = logError } = options;
  const writer = new ChunkWriter(run, category);
  const approvals = new OpenApprovals(messages?.at(-1));
  const toolCalls = new ToolCalls();
  const errors = new ChatErrors(onError, hideErrors);
  const chunks = new Reading(async () => produce(run, { onError: errors.explain }), run.signal, isLast);
  const onFailure = (failure: unknown): void => void report(onError, failure);
  let error: string | undefined;
  let internalError: string | undefined;
  let messageId: unknown;
  let text = "";
  try {
    try {
      for await (const read of chunks) {
        const given = requireEnd ? read : withoutCut(read);
        const failure = error === undefined ? failureIn(given) : undefined;
        if (failure) {
          error = report(onError, failure);
          internalError = textOf(failure);
          writer.write({ type: "error", errorText: error } as Chunk);
        }
        const stop = earlyStopIn(given, toolCalls);
        if (stop) run.replace(chatPart + stopSuffix, stop, { category });
        const { chunk, whole } = errors.take(given);
        writer.write(chunk);
        approvals.take(chunk);
        if (chunk.type === "start") messageId ??= fieldsOf(chunk).messageId;
        if (text.length < 4 * previewLength) {
          if (chunk.type === "text-delta") text += fieldsOf(chunk).delta ?? "";
          if (chunk.type === "text-end") text += " ";
        }
        if (chunk.type === "error") {
          error ??= String(fieldsOf(chunk).errorText);
          internalError ??= whole;
        }
      }
    } finally {
      writer.flush();
    }
  } catch (thrown) {
    if (!run.signal.aborted) {
      error = report(onError, thrown);
      internalError = textOf(thrown);
    }
  }
  const result = typeof messageId === "string" && messageId.length <= 256 ? { message: messageId } : {};
  const outcome = { error, internalError, result, text, approvals: parallel ? [] : approvals.all };
  await chunks.close(
    () => endTurn(publisher, run, outcome, { ...options, isAdvisory: !takesTurns(options) }, onFailure),
    onFailure,
  );
}
