// Sends a message, and finds the answer: a run, or chunks that are published as statuses.

import type { UIMessage, UIMessageChunk } from "ai";
import type { Conversation } from "../client.ts";
import { retryMillis } from "../context.ts";
import { deferred, pause, throwIfAborted, unlessAborted } from "../deferred.ts";
import { AccessError, StatuswireError } from "../errors.ts";
import type { Place } from "../recovery.ts";
import { runsOf } from "../runs.ts";
import { isNotFound } from "../runs/requests.ts";
import type { Status } from "../status.ts";
import type { Subscription } from "../subscription.ts";
import { cancelRun, lateStartMillis } from "../turns/cancel.ts";
import { decisionIsPending, isRequested, isTurnRefusal, newRunId } from "../turns/turn.ts";
import { answerApprovals, arePending, skipsDecision } from "./decide.ts";
import { isData, isLast, Parts } from "./message.ts";
import { onAbort, Output, type Settings } from "./output.ts";
import { keepResults } from "./results.ts";
import { followRun, isChatRun } from "./run.ts";
import { chunkOf, lingerMillis, StatusAnswer } from "./statuses.ts";
import type { Ending } from "./ending.ts";

interface Request {
  readonly chatId: string;
  readonly messages: readonly UIMessage[];
  readonly messageId?: string | undefined;
  readonly ending: Ending;
}

/** Calls the back end. Without a signal, it passes the SDK's. */
type Start = (runId: string, signal?: AbortSignal) => Promise<unknown>;

/** An unfinished answer without a run is waited for while it keeps arriving, but only so long. */
const rivalQuietMillis = 1_000;
const rivalLimitMillis = 10_000;
/** A conversation that `send` creates may take a moment to be visible. The pauses add up to about 10 s. */
const joinAttempts = 6;

export class Sender {
  readonly #settings: Settings;
  /** By chat, the exchange that was stopped before anything of its answer arrived. */
  readonly #unanswered = new Map<string, Exchange>();

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  async send(request: Request, start: Start): Promise<ReadableStream<UIMessageChunk>> {
    const { chatId } = request;
    const exchange = new Exchange(this.#settings, request, this.#unanswered.has(chatId));
    this.#unanswered.delete(chatId);
    onAbort(request.ending.left, () => {
      if (!exchange.isUnanswered) return;
      this.#unanswered.set(chatId, exchange);
      onAbort(exchange.watchEnded, () => this.#unanswered.get(chatId) === exchange && this.#unanswered.delete(chatId));
    });
    return exchange.begin(start);
  }
}

/** One request and its answer. */
class Exchange {
  readonly #settings: Settings;
  readonly #request: Request;
  readonly #conversation: Conversation;
  #runId = newRunId();
  readonly #output: Output;
  readonly #watch = new AbortController(); // ends the subscription
  #subscription: Subscription | undefined;
  #answer: StatusAnswer | undefined; // from the moment the request is sent
  #hasRival: boolean;
  #onRivalChunk = (): void => {};
  #hasRun = false;
  #approvals: string | undefined; // the run that holds the request's decisions
  #hasSeenStart = false; // of #runId, before the request was sent

  constructor(settings: Settings, request: Request, hasRival: boolean) {
    this.#settings = settings;
    this.#request = request;
    this.#conversation = settings.client.conversation(request.chatId);
    this.#hasRival = hasRival;
    this.#output = new Output(request.ending.left);
    onAbort(this.#output.ended, () => this.#stopWatching());
  }

  get isUnanswered(): boolean {
    return this.#answer !== undefined && !this.#answer.hasBegun && !this.#hasRun;
  }

  get watchEnded(): AbortSignal {
    return this.#watch.signal;
  }

  async begin(start: Start): Promise<ReadableStream<UIMessageChunk>> {
    const { ending, messages } = this.#request;
    keepResults(this.#request.chatId, this.#continued);
    try {
      const exists = await this.#subscribe({ snapshot: true }).then(() => true, falseIfNotTheirs);
      if (exists && this.#hasRival) await this.#awaitRival();
      const isStarted = exists && (await this.#decide());
      if (this.#approvals === undefined) throwIfAborted(ending.left);
      this.#answer = new StatusAnswer(this.#output, this.#settings.silenceMillis, new Parts(messages), this.#hasRival);
      this.#answer.isLive = () => this.#subscription?.state === "live";
      if (isStarted) {
        this.#adopt(this.#runId);
        return this.#output.stream;
      }
      const sentAt = Date.now();
      await this.#start(start).finally(() => {
        // Also if it throws: an aborted request may have reached the back end.
        if (!exists) this.#subscribeSince(sentAt).catch((error: unknown) => this.#close(error));
      });
      return this.#output.stream;
    } catch (error) {
      this.#output.end();
      throw error;
    }
  }

  /** A stored decision is sent until its turn begins or the user stops it, even if the user leaves the chat. */
  async #start(start: Start): Promise<unknown> {
    const approvals = this.#approvals;
    if (approvals === undefined) return start(this.#runId);
    const { client } = this.#settings;
    const { chatId, ending } = this.#request;
    ending.onStop(async () => (this.#hasRun ? undefined : cancelRun(client, chatId, approvals)));
    const deliver = async (): Promise<unknown> => {
      for (let attempt = 0; ; attempt++) {
        throwIfAborted(ending.stopped);
        try {
          return await start(this.#runId, ending.stopped);
        } catch (error) {
          if (isTurnRefusal(error)) throw error;
          await pause(retryMillis(attempt, undefined), ending.stopped);
          const isPending = await arePending(client, chatId, approvals);
          if (this.#hasRun) return undefined;
          if (!isPending) throw error;
        }
      }
    };
    return unlessAborted(deliver(), ending.left);
  }

  get #continued(): UIMessage | undefined {
    const { messages, messageId } = this.#request;
    return messages.find((message) => message.id === messageId) ?? messages.at(-1);
  }

  /** Stores the request's approvals. True if another tab has decided the same, and its run has started. */
  async #decide(): Promise<boolean> {
    const { client } = this.#settings;
    const { chatId } = this.#request;
    const continuation = await answerApprovals(client, chatId, this.#continued);
    if (continuation === undefined) {
      if (await skipsDecision(runsOf(client, chatId), this.#request.messages)) throw decisionIsPending();
      return false;
    }
    this.#runId = continuation.runId;
    this.#approvals = continuation.approvals;
    const run = await runsOf(client, chatId)
      .get(this.#runId, { parts: false })
      .catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)));
    return run !== undefined || this.#hasSeenStart;
  }

  async #subscribe(position: { snapshot: true } | { from: Place }): Promise<void> {
    const { category } = this.#settings;
    let isActive = false;
    const options = {
      ...position,
      signal: this.#watch.signal,
      onStatus: (status: Status) => this.#take(status),
      onTruncated: () => this.#answer?.reportGap(),
      onEnd: (error: StatuswireError | undefined) => isActive && !this.#hasRun && this.#close(error),
    };
    // A grant may lack `workflow`, in which runs are announced.
    const both = [...new Set([category, "workflow"])];
    this.#subscription = await this.#conversation
      .subscribe(both, options)
      .catch(() => this.#conversation.subscribe([category], options));
    isActive = true;
  }

  /** For a conversation that the user could not see before `send`. */
  async #subscribeSince(sentAt: number): Promise<void> {
    const { signal } = this.#watch;
    for (let attempt = 0; ; attempt++) {
      try {
        throwIfAborted(signal);
        const { epoch, snapshot } = await this.#conversation.join();
        const maxAgeMillis = Math.max(Date.now() - sentAt, 0) + 10_000; // allows for the request's own delay
        let after = snapshot.upTo;
        for await (const { sequence } of this.#conversation.history({ maxAgeMillis, limit: 1, signal })) {
          after = Math.min(after, sequence - 1);
        }
        return await this.#subscribe({ from: { epoch, after, seen: {} } });
      } catch (error) {
        if (
          !(error instanceof StatuswireError) ||
          !(error.retryable || error.kind === "not_theirs") ||
          attempt + 1 >= joinAttempts
        ) {
          throw error;
        }
        await pause(retryMillis(attempt, error.retryAfterMillis), signal);
      }
    }
  }

  /** Chunks of two answers cannot always be told apart, so it is better that they do not overlap. */
  async #awaitRival(): Promise<void> {
    const { promise, resolve } = deferred<void>();
    const limit = setTimeout(resolve, rivalLimitMillis);
    let quiet = setTimeout(resolve, rivalQuietMillis);
    this.#onRivalChunk = () => {
      clearTimeout(quiet);
      quiet = setTimeout(resolve, this.#hasRival ? rivalQuietMillis : lingerMillis);
    };
    onAbort(this.#watch.signal, resolve);
    await promise;
    this.#onRivalChunk = () => {};
    clearTimeout(limit);
    clearTimeout(quiet);
  }

  #take(status: Status): void {
    const chunk = status.category === this.#settings.category ? chunkOf(status) : undefined;
    if (this.#answer === undefined || status.snapshot) {
      this.#hasSeenStart ||= status.run === this.#runId;
      if (chunk === undefined) return;
      if (!isData(chunk)) this.#hasRival = !isLast(chunk) || (status.snapshot && this.#hasRival);
      this.#onRivalChunk();
    } else if (chunk !== undefined) {
      if (!this.#output.ended.aborted) this.#answer.take(chunk);
      else if (chunk.type === "start") this.#watch.abort(); // stopped, and there is no run to cancel
    } else if (status.run !== undefined && status.metadata.run_event === "started") {
      if (status.run === this.#runId) this.#adopt(status.run);
      else if (!isRequested(status.run)) void this.#adoptIfChat(status.run);
    }
  }

  /** For a back end that is not given the run's id. */
  async #adoptIfChat(id: string): Promise<void> {
    const runs = runsOf(this.#settings.client, this.#request.chatId);
    for (let attempt = 0; !this.#watch.signal.aborted; attempt++) {
      try {
        if (isChatRun(await runs.get(id, { parts: false }))) this.#adopt(id);
        return;
      } catch (error) {
        if (!(error instanceof StatuswireError && error.retryable)) return; // the publisher's own data, and no run
        await pause(retryMillis(attempt, error.retryAfterMillis), this.#watch.signal);
      }
    }
  }

  #adopt(id: string): void {
    if (!this.isUnanswered && (this.#hasRun || id !== this.#runId)) return;
    const { client } = this.#settings;
    const { chatId, ending } = this.#request;
    this.#hasRun = true;
    this.#answer?.dispose();
    this.#watch.abort();
    ending.onStop(() => cancelRun(client, chatId, id));
    if (!this.#output.ended.aborted) {
      followRun(
        client,
        chatId,
        id,
        this.#output,
        this.#continued?.role === "assistant" ? "continuation" : "new message",
      );
    }
  }

  #close(error: unknown): void {
    if (this.#hasRun) return;
    this.#output.end(error);
    this.#watch.abort();
  }

  #stopWatching(): void {
    if (!this.#request.ending.left.aborted || !this.isUnanswered) return this.#watch.abort();
    const timer = setTimeout(() => this.#watch.abort(), lateStartMillis);
    onAbort(this.#watch.signal, () => clearTimeout(timer));
  }
}

function falseIfNotTheirs(error: unknown): false {
  if (error instanceof AccessError && error.kind === "not_theirs") return false;
  throw error;
}
