// An `AgentRunner` for CopilotKit's runtime. Its threads are conversations, so any instance of the
// runtime can restore, join and stop them. It matches CopilotKit's class by shape and does not import it.

import type { BaseEvent, RunAgentInput } from "@ag-ui/client";
import { catchError, concatMap, defer, Observable, of, ReplaySubject, throwError } from "rxjs";
import { bad, check } from "../checks.ts";
import type { Client } from "../client.ts";
import { StatuswireError } from "../errors.ts";
import { RunRequests } from "../runs/requests.ts";
import type { Run, RunSummary } from "../runs/run.ts";
import type { Publisher } from "../server/publisher.ts";
import { fieldsOf } from "../status.ts";
import { cancelRun } from "../turns/cancel.ts";
import { TurnFollower } from "../turns/follower.ts";
import { chatPart, inputOf, isTurnRefusal, newRunId, refusalOf, turnLabel } from "../turns/turn.ts";
import { Connections, type Lease } from "./connections.ts";
import { agUiFormat, listOf } from "./format.ts";
import { answerInterrupts } from "./interrupts.ts";
import { defaultTurns, isReset, play } from "./playback.ts";
import { isOver } from "./reader.ts";
import { streamAgUi, type StreamAgUiOptions } from "./server.ts";

export interface StatuswireRunnerOptions extends Pick<
  StreamAgUiOptions,
  "timeoutMillis" | "flushMillis" | "category" | "onError"
> {
  readonly publisher: Publisher;
  /**
   * Opens a new connection as the user that `identifyUser` returned, whose access then applies.
   * The runner closes it after an idle minute.
   */
  readonly connectAs: (user: string) => Promise<Client>;
  /** Receives each turn's `finished`. In a serverless function, pass `waitUntil`. */
  readonly waitUntil?: ((finished: Promise<void>) => void) | undefined;
}

interface ThreadRequest {
  readonly threadId: string;
  readonly ownerId?: string | undefined;
}

/** As much of `AbstractAgent` as is needed. CopilotKit brings its own copy of that class. */
interface Agent {
  runAgent(input: RunAgentInput, subscriber: { onEvent(params: { event: object }): void }): Promise<unknown>;
  abortRun(): void;
}

interface RunRequest extends ThreadRequest {
  readonly agent: Agent;
  readonly input: RunAgentInput;
}

/** How long the runner's own turn may take to reach its follower. */
const startMillis = 60_000;

const isDenied = (error: unknown): boolean => error instanceof StatuswireError && error.kind === "not_theirs";

/**
 * CopilotKit does not say which turn a page has seen. One that lacks the newest turn's last message
 * has missed that turn, unless it repeats an earlier request.
 */
function isOutdated({ messages }: RunAgentInput, turn: Run | undefined): boolean {
  const stored = listOf(turn && inputOf(turn)?.messages).map(({ id }) => id);
  return stored.length > 0 && !messages.some(({ id }) => id === stored.at(-1)) && !stored.includes(messages.at(-1)?.id);
}

/**
 * A page that connects again keeps its reasoning messages through a snapshot that has none, and would get their text
 * twice. So a snapshot with a stand-in removes them, and a second one turns the stand-in into a message that the
 * third removes.
 */
function withoutReasoning(snapshot: BaseEvent): BaseEvent[] {
  const withStandIn = (role: string): BaseEvent => ({
    ...snapshot,
    messages: [...listOf(snapshot.messages), { id: "statuswire-reset", role, content: "" }],
  });
  return [withStandIn("reasoning"), withStandIn("assistant"), snapshot];
}

function eventsOf(agent: Agent, input: RunAgentInput, signal: AbortSignal): Observable<object> {
  return new Observable((events) => {
    signal.addEventListener("abort", () => agent.abortRun());
    agent.runAgent(input, { onEvent: ({ event }) => events.next(event) }).then(
      () => events.complete(),
      (error: unknown) => events.error(error),
    );
  });
}

export class StatuswireRunner {
  readonly #options: StatuswireRunnerOptions;
  readonly #connections: Connections;

  constructor(options: StatuswireRunnerOptions) {
    const { publisher, connectAs } = { ...options };
    if (typeof publisher?.startRun !== "function") bad("publisher must be the result of createPublisher");
    check("connectAs", connectAs ?? null, typeof connectAs === "function", "a function that connects as a user");
    if (fieldsOf(options).controllers != null) {
      bad("StatuswireRunner cannot enforce controllers: call streamAgUi with them in a route of your own");
    }
    this.#options = options;
    this.#connections = new Connections(connectAs);
  }

  /** Whether the conversation exists and the user sees it. */
  async isThreadAccessible(threadId: string, { ownerId }: { readonly ownerId: string }): Promise<boolean> {
    return this.#ask({ threadId, ownerId }, async () => true);
  }

  /** Starts the turn at once. It continues without a subscriber. A refusal is a `RUN_ERROR` with its code. */
  run(request: RunRequest): Observable<BaseEvent> {
    const started = new ReplaySubject<BaseEvent>();
    const events = this.#following(request, (turns) =>
      defer(() => this.#start(turns, request)).pipe(
        concatMap((own) => play(turns, { own, messages: request.input.messages })),
      ),
    );
    const refused = (error: unknown): Observable<BaseEvent> =>
      isTurnRefusal(error)
        ? of({ type: "RUN_ERROR", message: error.message, code: error.code } as BaseEvent)
        : throwError(() => error);
    events.pipe(catchError(refused)).subscribe(started);
    return started.asObservable();
  }

  /** The stored thread, and its open turn until that is over. Empty if the user does not see the conversation. */
  connect(request: ThreadRequest): Observable<BaseEvent> {
    return this.#following(request, (turns) => {
      const hasReasoning = (): boolean =>
        turns.view.turns.some(({ parts }) => parts[chatPart]?.includes('"REASONING_MESSAGE_'));
      return play(turns, {}).pipe(
        concatMap((event) => (isReset(event) && hasReasoning() ? withoutReasoning(event) : [event])),
      );
    });
  }

  async isRunning(request: ThreadRequest): Promise<boolean> {
    return this.#ask(request, async (newest) => newest !== undefined && !isOver(newest));
  }

  /** False if no turn is open, or if the user may not cancel it. */
  async stop(request: ThreadRequest & { readonly runId?: string | undefined }): Promise<boolean> {
    return this.#ask(request, async (newest, client) => {
      if (newest === undefined || isOver(newest)) return false;
      const namesOtherRun = request.runId !== undefined && request.runId !== newest.metadata.run_id;
      if (namesOtherRun) return false;
      const refusal = await cancelRun(client, request.threadId, newest.id);
      if (refusal !== undefined) throw refusal;
      return true;
    });
  }

  /** Closes the users' connections, for a shutdown. Agents that are running continue. */
  async close(): Promise<void> {
    await this.#connections.close();
  }

  async #start(turns: TurnFollower, { threadId, agent, input: given }: RunRequest): Promise<string> {
    const { publisher, waitUntil, timeoutMillis, flushMillis, category, onError } = this.#options;
    // The service key can write to any conversation, so the user's access is checked first.
    await turns.requests.list({ limit: 1 });
    const view = await turns.until(({ isLoading }) => !isLoading, AbortSignal.timeout(startMillis));
    if (view.state === "ended") throw view.reason ?? new Error("the client was closed");
    if (isOutdated(given, view.turns.at(-1))) {
      throw refusalOf(view.newest && !isOver(view.newest) ? "turn_in_progress" : "turn_outdated");
    }
    const input = await answerInterrupts(turns, given);
    const options = {
      input: { ...input, threadId },
      runId: newRunId(),
      after: view.newest?.id ?? null,
      timeoutMillis,
      flushMillis,
      category,
      ...(onError && { onError }),
    };
    const { id, finished } = await streamAgUi(publisher, options, ({ signal }) => eventsOf(agent, input, signal));
    waitUntil?.(finished);
    await turns.until(({ state }) => state === "ended" || turns.get(id), AbortSignal.timeout(startMillis));
    return id;
  }

  async #connect({ ownerId }: ThreadRequest): Promise<Lease> {
    if (!ownerId) bad("the request has no user: give CopilotRuntime the option identifyUser");
    return this.#connections.take(ownerId);
  }

  /** False if the user does not see the conversation. */
  async #ask(
    request: ThreadRequest,
    ask: (newest: RunSummary | undefined, client: Client) => Promise<boolean>,
  ): Promise<boolean> {
    const { client, release } = await this.#connect(request);
    try {
      const { runs } = await new RunRequests(client, request.threadId).list({ exclusive: turnLabel, limit: 1 });
      return await ask(runs[0], client);
    } catch (error) {
      if (isDenied(error)) return false;
      throw error;
    } finally {
      release();
    }
  }

  #following(request: ThreadRequest, use: (turns: TurnFollower) => Observable<BaseEvent>): Observable<BaseEvent> {
    return new Observable((viewer) => {
      const follow = ({ client, release }: Lease): void => {
        viewer.add(release);
        if (viewer.closed) return;
        const turns = new TurnFollower({ client, lingering: new Map() }, request.threadId, {
          format: agUiFormat,
          ...defaultTurns,
        });
        viewer.add(() => turns.stop());
        turns.start();
        use(turns).subscribe(viewer);
      };
      this.#connect(request)
        .then(follow)
        .catch((error: unknown) => viewer.error(error));
    });
  }
}
