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
import { check, isSequence } from "../checks.ts";
import { maxPageSize } from "../runs/requests.ts";
import { isTurnRefusal, refusalOf } from "../turns/turn.ts";
import { answeredOf, pendingOf } from "./interrupts.ts";
import { isReset } from "./playback.ts";
import { Thread, type ThreadOptions } from "./thread.ts";

export interface StatuswireAgentOptions extends AgentConfig, ThreadOptions {
  /** The conversation. It may be created by the first `send`. */
  readonly threadId: string;
  /**
   * Whether `abortRun` cancels the turn. Default true.
   * Set it to false for a front end that also calls it on leaving, and call `cancel` for Stop.
   */
  readonly abortCancels?: boolean | undefined;
}

/** How long a tab leaves it to the one that gave the last answer to resume the agent. */
const patienceMillis = 3_000;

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
  private resuming: { readonly run: string; readonly timer: ReturnType<typeof setTimeout> } | undefined;

  constructor(options: StatuswireAgentOptions) {
    const { client, send, threadId, turns, silenceMillis, abortCancels } = { ...options };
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
    check("abortCancels", abortCancels, typeof abortCancels === "boolean", "true or false");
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
      await this.prepare(thread);
      if (this.request !== request) return { result: undefined, newMessages: [] };
      return await this.alone(() => {
        this.starting = request;
        return super.runAgent(parameters, subscriber).finally(() => (this.starting = undefined));
      });
    } catch (error) {
      if (thread.isClosed) return { result: undefined, newMessages: [] };
      if (isTurnRefusal(error)) thread.shown.hasUnsent = true;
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
    await this.open().cancel();
  }

  override abortRun(): void {
    if (this.options.abortCancels === false) this.close();
    else this.cancel().catch((error: unknown) => console.error(error));
  }

  /** Stops following the conversation until the next `connectAgent` or `runAgent`. The answer continues. */
  close(): void {
    clearTimeout(this.resuming?.timer);
    this.request = this.resuming = undefined;
    this.thread?.close();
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
    if (known !== undefined && known.turns.state !== "ended") return known;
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
    const fail = (): void => void (this.unplayable = version);
    void this.alone(async () => super.connectAgent().catch(fail)).then(() => this.follow());
  }

  private clear(): void {
    this.played = undefined;
    this.pendingInterrupts = [];
    this.setMessages([]);
    this.setState({});
  }

  /**
   * An answer may come from a tab that has closed since, or from outside any page.
   * So every tab that may decide would resume.
   */
  private planResume({ turns }: Thread): void {
    const { view } = turns;
    const run = view.approvals?.id;
    if (run === undefined || this.resuming?.run === run || answeredOf(view) === undefined) return;
    clearTimeout(this.resuming?.timer);
    const timer = setTimeout(() => {
      const resume = turns.view.approvals?.id === run ? answeredOf(turns.view) : undefined;
      if (this.request || this.playing) this.resuming = undefined;
      else if (resume) this.runAgent({ resume }).catch(() => {});
    }, patienceMillis);
    this.resuming = { run, timer };
  }
}
