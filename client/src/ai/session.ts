// Keeps one of the SDK's chats equal to a conversation's transcript.
//
// While the chat has a request of its own, the SDK writes its messages. At all other times this
// does, along with its status and error.

import type {
  AbstractChat,
  ChatInit,
  ChatRequestOptions,
  ChatStatus,
  ChatTransport,
  UIMessage,
  UIMessageChunk,
} from "ai";
import { retryMillis } from "../context.ts";
import { throwIfAborted } from "../deferred.ts";
import type { StatuswireError } from "../errors.ts";
import { hasCode } from "../runs/codes.ts";
import { entryOf, hasEnded } from "../runs/run.ts";
import type { Host } from "../runs/tracker.ts";
import { fieldsOf } from "../status.ts";
import { cancelOnceStarted, cancelRun } from "../turns/cancel.ts";
import { awaitAnswers, carryOut, hasPendingAnswer, patienceMillis } from "../turns/decision.ts";
import { TurnFollower, type TurnsView } from "../turns/follower.ts";
import { requestTurn } from "../turns/request.ts";
import {
  approvalIdsOf,
  approvalRunOf,
  inputOf,
  isTurnRefusal,
  mustReload,
  newRunId,
  refusalOf,
} from "../turns/turn.ts";
import { answerOf, decisionsOf, type ToolPart, toolPartsOf } from "./approvals.ts";
import { type ChatChanges, newEditId } from "../turns/changes.ts";
import { changesOf, editedOf } from "./changes.ts";
import { chatFormat } from "./format.ts";
import { History, type LoadMessages } from "./history.ts";
import { onAbort } from "./output.ts";
import { approvalIdOf, concluded, responded, withAnswers, withToolParts } from "./parts.ts";
import { sendQueued, setStatus } from "./state.ts";
import { quietEnd, streamTurn } from "./stream.ts";

type SdkRequest<M extends UIMessage> = Parameters<ChatTransport<M>["sendMessages"]>[0];

/** What a shared chat hands to `send`. Pass `chatId`, `runId`, `after`, `messages` and `changes` on to `streamChat`. */
export type SharedChatRequest<M extends UIMessage = UIMessage> = SdkRequest<M> & {
  readonly runId: string;
  readonly after: string | null;
  readonly changes?: ChatChanges;
};

export interface SharedChatOptions<M extends UIMessage = UIMessage> extends Omit<ChatInit<M>, "id" | "transport"> {
  /** The conversation. It may be created by the first `send`. */
  readonly id: string;
  /**
   * Asks the application's back end for the next turn, and returns when it has agreed.
   * What it throws is the chat's error.
   */
  readonly send: (request: SharedChatRequest<M>) => Promise<unknown>;
  /**
   * Loads the messages that the application has saved: when the chat opens without `messages`, and whenever the page
   * may have missed turns that have expired. Without it, such a page refuses to send until it is reloaded.
   */
  readonly loadMessages?: LoadMessages<M>;
  /** How many stored turns to load, 1 to 100. Default 50. Earlier messages must come from the application. */
  readonly turns?: number;
  /** The chat fails when a run does not start for so long after `send`. Default an hour. */
  readonly silenceMillis?: number;
}

/** What a shared chat knows beyond the SDK's state. */
export interface SharedChatView<M extends UIMessage = UIMessage> {
  /** The stored turns have not arrived yet. */
  readonly isLoading: boolean;
  /** The user's message that the last send could not add to the chat, for offering it again. */
  readonly unsent: M | undefined;
}

const frameMillis = 16;

export class Session<M extends UIMessage> {
  readonly #host: Host;
  readonly #chat: AbstractChat<M>;
  readonly #options: () => SharedChatOptions<M>;
  readonly #onChange: (view: SharedChatView<M>) => void;
  readonly #turns: TurnFollower;
  readonly #closed = new AbortController();
  readonly #history: History<M>;
  /** Of the last transcript: its messages' ids, and the history's counts at that time. */
  #shown = { ids: new Set<string>(), loads: 0, deletions: 0 };
  #unfinished: string | undefined; // the turn that was open when the chat's messages were last written
  #deciding: Promise<unknown> = Promise.resolve();
  #view: SharedChatView<M> = { isLoading: true, unsent: undefined };
  #after: string | null | undefined; // the newest turn in the chat's messages; undefined before the first
  #written: readonly M[] = []; // the messages as this or the SDK left them; any difference is the application's
  #wasDisplaced = false; // this tab's last request ended without a Stop or an error
  #requests = 0; // that the SDK has not finished
  #own: { readonly runId: string; isSent: boolean; message: M | undefined } | undefined; // the newest of them
  #error: Error | undefined; // of what this tab did last
  #attempt: string | undefined; // the newest that was shown
  #dismissed: string | undefined; // the attempt whose error was cleared
  readonly #sent = new Set<string>(); // the user messages of this tab
  readonly #stopped = new Set<string>(); // runs
  #cancelling: Promise<unknown> = Promise.resolve();
  /** What this tab knows about the last message, until the next turn stores it. */
  readonly #local = {
    outputs: new Map<unknown, object>(),
    reasons: new Map<string, string>(),
    hasDecided: false,
    continuations: 0,
    options: undefined as ChatRequestOptions | undefined,
  };
  #timer: ReturnType<typeof setTimeout> | undefined;
  #continuing: ReturnType<typeof setTimeout> | undefined;

  constructor(
    host: Host,
    chat: AbstractChat<M>,
    options: () => SharedChatOptions<M>,
    onChange: (view: SharedChatView<M>) => void,
    previous: Session<M> | undefined,
  ) {
    const { id, turns = 50, messages } = options();
    this.#host = host;
    this.#chat = chat;
    this.#options = options;
    this.#onChange = onChange;
    const seen = previous && previous.#turns.view.turns[0]?.id;
    this.#turns = new TurnFollower(host, id, { format: chatFormat, limit: turns, seen });
    this.#history = new History(this.#turns, {
      saved: messages ?? [],
      loader: () => options().loadMessages,
      onLoaded: () => this.#changed(),
      onError: (error) => setStatus(chat, chat.status, error),
      signal: this.#closed.signal,
    });
    onAbort(
      this.#closed.signal,
      this.#turns.listen(() => this.#changed()),
    );
    this.#turns.start();
    const wasShown = previous !== undefined && previous.#after !== undefined;
    if (wasShown) this.#turns.mayHaveMissed = previous.#turns.mayHaveMissed;
    if (wasShown || messages === undefined) this.#history.load();
  }

  /** Leaves the chat. That cancels nothing, and a decision that the user has made here is still carried out. */
  close(): void {
    if (this.#closed.signal.aborted) return;
    this.#closed.abort(quietEnd());
    clearTimeout(this.#timer);
    clearTimeout(this.#continuing);
    void this.#deciding.then(() => this.#finishDecision());
  }

  async #finishDecision(): Promise<void> {
    const turns = this.#turns;
    const { hasDecided, options } = this.#local;
    if (hasDecided) await awaitAnswers(turns);
    const { view } = turns;
    if (!hasDecided || !this.#isPending(view) || turns.mayHaveMissed) return turns.stop();
    const { messages } = await this.#history.of(view);
    const last = messages.pop();
    const decided = last && this.#withLocal(last, view);
    if (decided === undefined || !this.#isDecided(decided)) return turns.stop();
    const request = {
      ...options,
      trigger: "submit-message" as const,
      chatId: this.#chat.id,
      messageId: decided.id,
      messages: [...messages, decided],
      abortSignal: undefined,
    };
    await carryOut(turns, (turn) => this.#options().send({ ...request, ...turn }), this.#startMillis);
  }

  get #startMillis(): number {
    return Math.min(this.#options().silenceMillis ?? 3_600_000, 2 ** 31 - 1);
  }

  /** `isOneStep`: the page has changed the messages and sent this request in one step. */
  async send(request: SdkRequest<M>, isOneStep: boolean): Promise<ReadableStream<UIMessageChunk>> {
    const left = new AbortController();
    for (const signal of [request.abortSignal, this.#closed.signal]) onAbort(signal, () => left.abort(quietEnd()));
    const last = request.messages.at(-1);
    const isSecond = this.#requests++ > 0 && this.#own !== undefined && !this.#stopped.has(this.#own.runId);
    const changes = this.#after === undefined ? undefined : changesOf(this.#written, request.messages);
    const edited = last?.role === "user" ? this.#editedBy(last, changes, isOneStep) : undefined;
    const own = {
      runId: edited ? newEditId(edited.id) : newRunId(),
      isSent: false,
      message: last?.role === "user" && request.trigger === "submit-message" ? last : undefined,
    };
    const asked = this.#turns.view.approvals?.id;
    const hasDecisions = this.#isDecided(last);
    const lastError = hasDecisions && this.#local.continuations > 1 ? this.#error : undefined;
    if (hasDecisions) this.#error = lastError;
    else this.#forgetError();
    try {
      if (isSecond) throw refusalOf("turn_in_progress");
      this.#own = own;
      const messages = await this.#prepare(request.messages, left.signal);
      if (decisionsOf(last).length === 0 && this.#isPending(this.#turns.view)) throw refusalOf("turn_in_progress");
      const { send } = this.#options();
      const { runId } = own;
      const after = this.#after ?? null;
      const start = async (): Promise<unknown> => (
        (own.isSent = true),
        send({ ...request, messages, runId, after, ...(changes && { changes }) })
      );
      await requestTurn(this.#turns, {
        runId,
        after,
        hasDecisions,
        send: start,
        startMillis: this.#startMillis,
        signal: left.signal,
        stopped: this.#stopped,
      });
      if (hasDecisions) this.#error = undefined;
      if (own.message) this.#sent.add(own.message.id);
      this.#moveTo(runId);
      this.#unfinished = undefined;
      this.#attempt = attemptKeyOf(this.#turns.view);
      return streamTurn(this.#turns, runId, last?.role === "assistant" ? "continuation" : "new message", left.signal);
    } catch (error) {
      const isContinuedElsewhere = isTurnRefusal(error) && last?.role === "assistant" && this.#hasMovedOn(asked);
      if (left.signal.aborted || isContinuedElsewhere) throw quietEnd();
      if (hasDecisions) this.#askAgain();
      if (lastError !== undefined) throw quietEnd(); // the application has been told, and the chat shows it
      if (!hasDecisions) this.#tell({ unsent: own.message });
      throw error;
    }
  }

  /** The message that the request's last one replaces, under the same id or a new one. */
  #editedBy(last: M, changes: ChatChanges | undefined, isOneStep: boolean): UIMessage | undefined {
    return this.#shown.ids.has(last.id) ? last : editedOf(this.#written, changes, { isOneStep, own: this.#sent });
  }

  /** Whether another turn has begun, or the approvals of this run are being asked again. */
  #hasMovedOn(asked: string | undefined): boolean {
    const { newest, approvals } = this.#turns.view;
    return (newest?.id ?? null) !== this.#after || approvals?.id !== asked;
  }

  /** A decision that is not stored would be lost with this page. So after a failure, its question is shown again. */
  #askAgain(): void {
    const { outputs } = this.#local;
    for (const [call, fields] of outputs) if (fieldsOf(fields).state === "approval-responded") outputs.delete(call);
  }

  /** Makes it the chat's error. */
  fail(error: Error): void {
    this.#error = error;
    this.#changed();
    this.#options().onError?.(error);
  }

  /** The SDK has finished a request, in whatever way. */
  finished(isAbort: boolean): void {
    this.#written = [...this.#chat.messages];
    this.#wasDisplaced = isAbort && !this.#stopped.has(this.#own?.runId ?? "");
    this.#requests = Math.max(this.#requests - 1, 0);
    this.#changed();
  }

  /** Cancels the open turn, whoever asked for it; otherwise this tab's request, or the open approvals. */
  async stop(): Promise<void> {
    const { client } = this.#host;
    const { conversation } = this.#turns.requests;
    const { turns, approvals } = this.#turns.view;
    const own = this.#requests > 0 ? this.#own : undefined;
    this.#wasDisplaced = false;
    // The server takes no cancel for a run that has ended.
    if (approvals !== undefined && hasEnded(approvals.state) && approvals.canControl) this.#stopped.add(approvals.id);
    this.#cancelContinuation();
    if (own !== undefined) this.#stopped.add(own.runId);
    if (own?.isSent && this.#turns.get(own.runId) === undefined) cancelOnceStarted(client, conversation, own.runId);
    const open = [...turns, ...(approvals ? [approvals] : [])].filter(
      ({ state, cancelRequested }) => !hasEnded(state) && !cancelRequested,
    );
    const cancel = async (id: string): Promise<void> => {
      this.#stopped.add(id);
      const refusal = await cancelRun(client, conversation, id);
      if (refusal === undefined) return;
      this.#stopped.delete(id);
      this.fail(refusal);
    };
    this.#cancelling = Promise.all([this.#cancelling, ...open.map(({ id }) => cancel(id))]);
    this.#changed();
    await this.#cancelling;
  }

  /** Stores the decision as an answer, which every tab then shows. */
  decide(id: string, approved: boolean, reason?: string, options?: ChatRequestOptions): Promise<void> {
    const decided = this.#decide(id, approved, reason, options);
    this.#deciding = Promise.allSettled([this.#deciding, decided]);
    return decided;
  }

  async #decide(id: string, approved: boolean, reason?: string, options?: ChatRequestOptions): Promise<void> {
    const isAsked = ({ turns, approvals, state }: TurnsView): boolean => {
      const last = turns.at(-1);
      const asked = last && approvalRunOf(last);
      const isHere =
        asked === undefined ||
        (approvals?.id === asked && Object.keys(approvals.questions).length >= approvalIdsOf(last?.result).length) ||
        (approvals !== undefined && hasEnded(approvals.state));
      const hasQuestion = approvals !== undefined && entryOf(approvals.questions, id) !== undefined;
      const expectsNoMore = last === undefined || (hasEnded(last.state) && isHere);
      return state === "ended" || hasQuestion || expectsNoMore;
    };
    // The request is shown a moment before its question is stored.
    const { approvals } = await this.#turns.until(isAsked, this.#closed.signal).catch(() => this.#turns.view);
    const part = toolPartsOf(this.#chat.lastMessage).find(
      (one) => one.state === "approval-requested" && approvalIdOf(one) === id,
    );
    if (part === undefined) return;
    if (reason !== undefined) this.#local.reasons.set(id, reason);
    this.#local.options = options ?? this.#local.options;
    const after = this.#after;
    try {
      // Without a question, the back end decides. A user who may not answer gets the server's refusal.
      const backEndDecides =
        approvals === undefined ||
        (approvals.canControl && (approvals.state === "failed" || !entryOf(approvals.questions, id)));
      if (backEndDecides) {
        this.#local.outputs.set(part.toolCallId, responded(part, approved, reason));
      } else await this.#turns.requests.answer(approvals.id, id, answerOf(approved), approvals.attempt);
      this.#local.hasDecided = after === this.#after;
      this.#error = undefined;
      this.#cancelContinuation();
      this.#changed();
    } catch (error) {
      this.#local.reasons.delete(id);
      // Another answer came first, and the message shows it.
      if (!hasCode(error, "question_closed") && !hasCode(error, "run_ended")) this.fail(error as StatuswireError);
    }
  }

  /** The result of a tool that ran in this page. */
  keepOutput(toolCallId: string, fields: object, options: ChatRequestOptions | undefined): void {
    this.#local.options = options ?? this.#local.options;
    this.#local.outputs.set(toolCallId, fields);
    this.#changed();
  }

  clearError(): void {
    const { view } = this.#turns;
    this.#forgetError();
    if (view.turns.every(({ state }) => hasEnded(state))) this.#dismissed = attemptKeyOf(view);
    this.#changed();
  }

  async refresh(): Promise<void> {
    await this.#turns.refresh(this.#closed.signal).catch(() => {});
  }

  /** The messages to send. A message that was written before the chat had loaded follows what is stored. */
  async #prepare(given: M[], signal: AbortSignal): Promise<M[]> {
    let messages = given;
    if (this.#after !== undefined) await this.#confirm(signal);
    else {
      const stored = await this.#history.settled(signal);
      if (this.#turns.mayHaveMissed) throw mustReload();
      this.#noteShown(stored);
      const { view } = this.#turns;
      const last = given.at(-1);
      const index = stored.findIndex(({ id }) => id === last?.id);
      const earlier = index < 0 ? stored : stored.slice(0, index);
      messages = last === undefined ? stored : [...earlier, last];
      this.#chat.messages = messages;
      this.#moveTo(view.newest?.id ?? null);
      this.#attempt = attemptKeyOf(view);
      this.#tell({ isLoading: false });
    }
    await this.#cancelling;
    throwIfAborted(signal);
    return messages.map((message, index) => (index < messages.length - 1 ? concluded(message) : message));
  }

  /** Rejects if the user has not seen the chat as it is. The back end notices that only while the turns are stored. */
  async #confirm(signal: AbortSignal): Promise<void> {
    const { ids, loads, deletions } = this.#shown;
    await this.#turns.confirm(signal);
    const { view } = this.#turns;
    const turn = view.turns.at(-1);
    const hasGrown = this.#unfinished !== undefined && !this.#stopped.has(this.#unfinished);
    const wasRetried = turn?.id === this.#after && this.#attempt !== undefined && this.#attempt !== attemptKeyOf(view);
    if (hasGrown || wasRetried) throw refusalOf(turn && !hasEnded(turn.state) ? "turn_in_progress" : "turn_outdated");
    const isSame = loads === this.#history.loads && deletions === this.#history.deletions;
    if (isSame && !this.#turns.mayHaveMissed && !this.#history.isLoading) return;
    const stored = await this.#history.settled(signal);
    if (this.#turns.mayHaveMissed) throw mustReload();
    const written = new Set([...ids, ...this.#written.map(({ id }) => id)]);
    const kept = new Set(stored.map(({ id }) => id));
    const hasDeleted = this.#written.some(({ id }) => ids.has(id) && !kept.has(id));
    if (hasDeleted || stored.some(({ id }) => !written.has(id))) throw refusalOf("turn_outdated");
    this.#noteShown(stored);
    this.#moveTo(this.#turns.view.newest?.id ?? null);
  }

  #noteShown(messages: readonly M[], deletions = this.#history.deletions): void {
    this.#shown = { ids: new Set(messages.map(({ id }) => id)), loads: this.#history.loads, deletions };
  }

  #moveTo(after: string | null): void {
    if (after === this.#after) return;
    this.#after = after;
    this.#local.outputs.clear();
    this.#local.reasons.clear();
    Object.assign(this.#local, { hasDecided: false, continuations: 0, options: undefined });
    this.#cancelContinuation();
  }

  #forgetError(): void {
    this.#error = undefined;
    this.#tell({ unsent: undefined });
  }

  #tell(change: Partial<SharedChatView<M>>): void {
    const view = { ...this.#view, ...change };
    if (view.isLoading !== this.#view.isLoading || view.unsent !== this.#view.unsent) {
      this.#onChange((this.#view = view));
    }
  }

  #changed(): void {
    if (!this.#closed.signal.aborted) this.#timer ??= setTimeout(() => void this.show(), frameMillis);
  }

  /** Brings the chat up to date, unless it has a request of its own. */
  async show(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const { view } = this.#turns;
    const own = this.#own;
    if (this.#requests > 0 || view.isLoading) return;
    if (this.#turns.mayHaveMissed) this.#history.load();
    if (this.#history.isLoading) return;
    const { deletions } = this.#history;
    const { messages, error: turnError, needsEarlier } = await this.#history.of(view);
    if (this.#requests > 0 || own !== this.#own || this.#closed.signal.aborted) return;
    if (needsEarlier && this.#turns.loadEarlier()) return;
    this.#noteShown(messages, deletions);
    const turn = view.turns.at(-1);
    // A request whose reply was lost has arrived after all, or its job was retried.
    if (own !== undefined && turn?.id === own.runId && this.#attempt !== attemptKeyOf(view)) this.#forgetError();
    // A worker may die between starting its turn and storing the message.
    if (own?.message !== undefined && turn?.id === own.runId && hasEnded(turn.state)) {
      if (inputOf(turn) === undefined) this.#tell({ unsent: own.message });
      own.message = undefined;
    }
    // An error ends with the next turn or attempt, unless that is why the user's request failed.
    if (this.#attempt !== attemptKeyOf(view) && this.#view.unsent === undefined && !isTurnRefusal(this.#error)) {
      this.#error = undefined;
    }
    this.#attempt = attemptKeyOf(view);
    this.#moveTo(view.newest?.id ?? null);
    const isOpen = turn !== undefined && !hasEnded(turn.state) && !turn.cancelRequested && !this.#stopped.has(turn.id);
    this.#unfinished = isOpen ? turn.id : undefined;
    const last = messages.at(-1);
    if (last?.role === "assistant" && !isOpen) messages[messages.length - 1] = this.#withLocal(last, view);
    const shown = this.#chat.messages;
    if (messages.length !== shown.length || messages.some((message, index) => message !== shown[index])) {
      this.#chat.messages = messages;
    }
    this.#written = [...this.#chat.messages];

    const willContinue = !isOpen && this.#isDecided(messages.at(-1)) && this.#planContinuation(view);
    const error =
      this.#error ??
      (view.state === "ended" ? view.reason : undefined) ??
      (this.#dismissed === attemptKeyOf(view) ? undefined : turnError);
    let status: ChatStatus = "ready";
    if (isOpen && last?.role === "assistant") status = "streaming";
    else if (isOpen || willContinue) status = "submitted";
    else if (error) status = "error";
    setStatus(this.#chat, status, error);
    this.#tell({ isLoading: false });
    // As in the SDK, a Stop or an error leaves queued messages where they are.
    const wasStopped = [turn, view.approvals].some(
      (run) => run && (run.cancelRequested || run.state === "cancelled" || this.#stopped.has(run.id)),
    );
    if (status !== "ready" || wasStopped || turnError !== undefined) return;
    const unpauses = this.#wasDisplaced;
    this.#wasDisplaced = false;
    sendQueued(this.#chat, unpauses);
  }

  #withLocal(message: M, { approvals }: TurnsView): M {
    const { outputs, reasons } = this.#local;
    let answered = message;
    if (approvals !== undefined) {
      answered = this.#stopped.has(approvals.id) ? concluded(message) : withAnswers(message, approvals, reasons);
    }
    return withToolParts(answered, (part) => {
      const local =
        part.state === "input-available" || part.state === "approval-requested"
          ? outputs.get(part.toolCallId)
          : undefined;
      const isAskedAgain =
        fieldsOf(local).state === "approval-responded" &&
        approvals !== undefined &&
        !hasEnded(approvals.state) &&
        approvals.metadata.controlled === true;
      return isAskedAgain ? undefined : local;
    });
  }

  /** Only a Stop withdraws a stored answer. Any other request would drop it. */
  #isPending(view: TurnsView): boolean {
    return hasPendingAnswer(view) && !this.#stopped.has(view.approvals?.id ?? "");
  }

  /** Whether a message has decisions, and waits for nothing else. */
  #isDecided(message: M | undefined): boolean {
    const parts = toolPartsOf(message);
    const isWaiting = ({ state, providerExecuted }: ToolPart): boolean =>
      state === "approval-requested" || (state === "input-available" && !providerExecuted);
    return parts.some(({ state }) => state === "approval-responded") && !parts.some(isWaiting);
  }

  /**
   * An answer may come from a tab that has closed since, or from outside any page.
   * So every tab that may decide asks, until the turn has begun.
   */
  #planContinuation({ approvals }: TurnsView): boolean {
    const local = this.#local;
    if (!(local.hasDecided || approvals?.canControl)) return false;
    const firstMillis = local.hasDecided ? 0 : patienceMillis;
    const millis = local.continuations > 0 ? retryMillis(local.continuations, undefined) : firstMillis;
    this.#continuing ??= setTimeout(() => {
      this.#continuing = undefined;
      if (this.#requests > 0 || !this.#isDecided(this.#chat.lastMessage)) return;
      local.continuations++;
      void this.#chat.sendMessage(undefined, local.options);
    }, millis);
    return true;
  }

  #cancelContinuation(): void {
    clearTimeout(this.#continuing);
    this.#continuing = undefined;
  }
}

const attemptKeyOf = ({ turns }: TurnsView): string => `${turns.at(-1)?.attempt} ${turns.at(-1)?.id}`;
