// An AG-UI agent whose thread is a conversation, so that it is the same in every tab.

import {
  AbstractAgent,
  type AgentConfig,
  type AgentStateMutation,
  type AgentSubscriber,
  type ApplyEventsOptions,
  type BaseEvent,
  type Interrupt,
  type Message,
  type RunAgentInput,
  type RunAgentParameters,
  type RunAgentResult,
} from "@ag-ui/client";
import { EMPTY, type Observable, tap } from "rxjs";
import { bad, check, isSequence } from "../checks.ts";
import { retryMillis } from "../context.ts";
import { maxPageSize } from "../runs/requests.ts";
import { fieldsOf } from "../status.ts";
import { patienceMillis } from "../turns/decision.ts";
import { isTurnRefusal, refusalOf } from "../turns/turn.ts";
import { answeredOf, pendingOf } from "./interrupts.ts";
import { isReset } from "./playback.ts";
import { Thread, type ThreadOptions } from "./thread.ts";

export interface StatuswireAgentOptions extends AgentConfig, ThreadOptions {
  /** The conversation. It may be created by the first `send`. */
  readonly threadId: string;
}

const isSame = (a: unknown, b: unknown): boolean => a === b || JSON.stringify(a) === JSON.stringify(b);

const resetting: AgentSubscriber = { onEvent: ({ event }) => (isReset(event) ? { messages: [] } : undefined) };

/** After its first `connectAgent` or `runAgent`, it shows every turn of the conversation until `close`. */
export class StatuswireAgent extends AbstractAgent {
  // `clone` does not call the constructor, so these cannot be #private.
  private readonly options: StatuswireAgentOptions;
  private thread: Thread | undefined;
  /** Of the `connectAgent` or `runAgent` that is writing the messages. It never rejects. */
  private playing: Promise<unknown> | undefined;
  /** The `runAgent` that has been neither finished nor stopped. */
  private request: object | undefined;
  /** The `runAgent` that the base class is working on. */
  private starting: object | undefined;
  /** The version of the thread that the AG-UI client has rejected. */
  private unplayable: string | undefined;
  /** The messages and the state as events left them. Any difference is the application's. */
  private played: { readonly messages?: readonly Message[]; readonly state?: unknown } | undefined;
  private resuming: ReturnType<typeof setTimeout> | undefined;
  /** How often it has tried to resume with the answers of this approval run. */
  private resumes: { readonly run: string; count: number } | undefined;
  /** The last `runAgent` with answers, until a turn follows the one that asked. */
  private decision: { readonly after: string | undefined; readonly parameters: RunAgentParameters } | undefined;
  /** The last message that a call of the application has left, if turns of other tabs have been added since. */
  private delivered: { readonly id: string | undefined } | undefined;

  constructor(options: StatuswireAgentOptions) {
    const { client, send, threadId, turns, silenceMillis } = { ...options };
    check("client", client ?? null, typeof client?.request === "function", "the result of createClient or connect");
    check("send", send ?? null, typeof send === "function", "a function that calls your back end");
    check("threadId", threadId ?? null, typeof threadId === "string", "the id of a conversation");
    check(
      "turns",
      turns,
      isSequence(turns) && turns >= 1 && turns <= maxPageSize,
      `an integer from 1 to ${maxPageSize}`,
    );
    check("silenceMillis", silenceMillis, Number(silenceMillis) > 0, "a positive number");
    if (fieldsOf(options).abortCancels) bad("abortCancels was removed: let your Stop button call agent.cancel()");
    super(options);
    this.options = options;
  }

  /**
   * Rejects with an error that `isTurnRefusal` recognizes if another turn came first. The messages then show that turn.
   */
  override async runAgent(parameters?: RunAgentParameters, subscriber?: AgentSubscriber): Promise<RunAgentResult> {
    const thread = this.open();
    const request = {};
    try {
      if ((this.request ??= request) !== request) throw refusalOf("turn_in_progress");
      if (parameters?.resume?.length) this.decision = { after: thread.shown.id, parameters };
      await this.prepare(thread);
      if (this.request !== request) return { result: undefined, newMessages: [] };
      return await this.alone(() => {
        this.starting = request;
        this.delivered = undefined;
        return super.runAgent(parameters, subscriber).finally(() => (this.starting = undefined));
      });
    } catch (error) {
      if (thread.isClosed) return { result: undefined, newMessages: [] };
      if (isTurnRefusal(error)) thread.shown.hasUnsent = true;
      if (isTurnRefusal(error)) this.decision = undefined;
      throw error;
    } finally {
      if (this.request === request) this.request = undefined;
      this.follow();
    }
  }

  /** Restores the thread, and resolves when its newest turn is over. */
  override async connectAgent(parameters?: RunAgentParameters, subscriber?: AgentSubscriber): Promise<RunAgentResult> {
    const thread = this.open();
    try {
      return await this.alone(async () =>
        thread.isClosed ? { result: undefined, newMessages: [] } : super.connectAgent(parameters, subscriber),
      );
    } finally {
      this.delivered = undefined;
      this.follow();
    }
  }

  run(input: RunAgentInput): Observable<BaseEvent> {
    const { request } = this;
    // Stop came while the subscribers were being initialized.
    if (this.starting !== undefined && this.starting !== request) return EMPTY;
    // A subscriber may send the next message as soon as it sees the last event.
    const complete = (): void => {
      if (this.request === request) this.request = undefined;
    };
    return (this.thread ?? this.open()).run(input).pipe(tap({ complete }));
  }

  /** Cancels the open turn, whoever asked for it, or withdraws its interrupts. Rejects if this user may not. */
  async cancel(): Promise<void> {
    this.request = undefined;
    this.decision = undefined;
    await this.open().cancel();
  }

  /** The same as `close`, because front ends also call it when the user leaves. A Stop button must call `cancel`. */
  override abortRun(): void {
    this.close();
  }

  /**
   * Stops following the conversation until the next `connectAgent` or `runAgent`. The answer continues, and
   * the user's answers to interrupts are still sent.
   */
  close(): void {
    const parameters = this.pendingDecision;
    clearTimeout(this.resuming);
    this.request = this.resuming = this.decision = undefined;
    this.thread?.close(parameters && this.prepareRunAgentInput(parameters));
  }

  private get pendingDecision(): RunAgentParameters | undefined {
    const { decision, thread } = this;
    const isCurrent = decision?.after === thread?.turns.view.turns.at(-1)?.id;
    return isCurrent && thread?.turns.requests.conversation === this.threadId ? decision?.parameters : undefined;
  }

  /** The same as `close`, but waits for the last event. */
  override async detachActiveRun(): Promise<void> {
    this.close();
    await super.detachActiveRun();
  }

  override clone(): this {
    return Object.assign(super.clone() as this, { options: this.options, isRunning: false });
  }

  protected override connect(input: RunAgentInput): Observable<BaseEvent> {
    return (this.thread ?? this.open()).connect(input.messages);
  }

  protected override apply(
    input: RunAgentInput,
    events: Observable<BaseEvent>,
    subscribers: AgentSubscriber[],
    options?: ApplyEventsOptions,
  ): Observable<AgentStateMutation> {
    const note = ({ messages, state }: AgentStateMutation): void =>
      void (this.played = {
        ...this.played,
        ...(messages && { messages: [...messages] }),
        ...(state !== undefined && { state }),
      });
    return super.apply(input, events, [resetting, ...subscribers], options).pipe(tap(note));
  }

  protected override async onFinalize(input: RunAgentInput, subscribers: AgentSubscriber[]): Promise<void> {
    const { thread } = this;
    if (thread?.isClosed === false && !thread.isBehind) {
      this.pendingInterrupts = pendingOf(thread.turns.view) as Interrupt[];
    }
    await super.onFinalize(input, subscribers);
  }

  private open(): Thread {
    const known = this.thread?.turns.requests.conversation === this.threadId ? this.thread : undefined;
    if (known?.isClosed === false && known.turns.state !== "ended") return known;
    this.close();
    const thread = (this.thread = new Thread(this.options, this.threadId, known?.shown ?? {}));
    thread.turns.listen(() => this.follow());
    return thread;
  }

  /** The base class cannot apply two streams at once. */
  private async alone<T>(play: () => Promise<T>): Promise<T> {
    const result = this.playing?.then(play) ?? play();
    const playing = (this.playing = result.catch(() => {}));
    return result.finally(() => {
      if (this.playing === playing) this.playing = undefined;
    });
  }

  /**
   * A message that was written before the thread had been restored follows what is stored.
   * Changes to the newest turn's thread stay.
   */
  private async prepare(thread: Thread): Promise<void> {
    const written = this.messages.slice(
      this.messages.findLastIndex(({ role }) => role !== "user" && role !== "tool") + 1,
    );
    const { id } = thread.shown;
    const { messages, state, played } = this;
    const isEdited =
      id !== undefined && played?.messages?.some((message, index) => !isSame(message, messages[index])) === true;
    const hasOwnState = id !== undefined && played?.state !== undefined && !isSame(played.state, state);
    await thread.admit();
    if (this.dropsUnseenTurns()) throw refusalOf("turn_outdated");
    const newest = (): string | undefined => thread.turns.view.turns.at(-1)?.id;
    const seen = newest();
    if (id !== undefined && id !== (seen ?? id)) throw refusalOf("turn_outdated");
    await this.playing;
    if (thread.isBehind && newest() === seen) await this.alone(() => super.connectAgent()).catch(() => {});
    if (hasOwnState && this.state !== state) this.setState(state);
    if (isEdited && this.messages !== messages) this.setMessages(messages);
    const added = written.filter((message) => !this.messages.some((shown) => shown.id === message.id));
    if (added.length > 0) this.setMessages([...this.messages, ...added]);
  }

  /**
   * A front end that keeps its own list, as assistant-ui does, gets messages only from its own calls. If that list
   * continues where those calls ended, it lacks the turns of other tabs, and is no edit.
   */
  private dropsUnseenTurns(): boolean {
    const { delivered, messages } = this;
    if (delivered === undefined || this.subscribers.some((one) => one.onMessagesChanged)) return false;
    const played = this.played?.messages ?? [];
    const first = played[played.findIndex(({ id }) => id === delivered.id) + 1];
    const has = (wanted: string | undefined): boolean => messages.some(({ id }) => id === wanted);
    return first !== undefined && !has(first.id) && (delivered.id === undefined || has(delivered.id));
  }

  /** Shows what other tabs have done. The base class reports a failure to the subscribers and logs it. */
  private follow(): void {
    const { thread } = this;
    if (
      thread === undefined ||
      thread.isClosed ||
      this.playing ||
      this.request ||
      thread.turns.requests.conversation !== this.threadId
    ) {
      return;
    }
    if (thread.takeDeletion()) this.clear();
    const { version } = thread;
    if (version === undefined || version === this.unplayable || !(thread.isBehind || thread.shown.hasUnsent)) {
      return this.planResume(thread);
    }
    this.pendingInterrupts = [];
    const hasNewTurn = thread.turns.view.turns.at(-1)?.id !== thread.shown.id;
    if (hasNewTurn) this.delivered ??= { id: this.played?.messages?.at(-1)?.id };
    const fail = (): void => void (this.unplayable = version);
    void this.alone(async () => super.connectAgent().catch(fail)).then(() => this.follow());
  }

  private clear(): void {
    this.played = undefined;
    this.delivered = undefined;
    this.pendingInterrupts = [];
    this.setMessages([]);
    this.setState({});
  }

  /**
   * An answer may come from a tab that has closed since, or from outside any page.
   * So every tab that may decide resumes, until the turn has begun.
   */
  private planResume({ turns }: Thread): void {
    const { view } = turns;
    const run = view.approvals?.id;
    if (run === undefined || this.resuming !== undefined || answeredOf(view) === undefined) return;
    const resumes = this.resumes?.run === run ? this.resumes : { run, count: 0 };
    this.resumes = resumes;
    const resume = (): void => {
      this.resuming = undefined;
      const answers = turns.view.approvals?.id === run ? answeredOf(turns.view) : undefined;
      if (answers === undefined || this.request || this.playing) return this.follow();
      resumes.count++;
      const { runId: _runId, ...parameters } = this.pendingDecision ?? {};
      this.runAgent({ ...parameters, resume: answers }).catch(() => {});
    };
    this.resuming = setTimeout(resume, Math.max(patienceMillis, retryMillis(resumes.count, undefined)));
  }
}
