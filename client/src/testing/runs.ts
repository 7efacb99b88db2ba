// Runs in the server in memory: the worker's side, and the replies to users' requests. rules.ts decides each change.

import type { Added } from "../compatible.ts";
import { RequestError } from "../errors.ts";
import { checkId } from "../runs/ids.ts";
import { isSelected, type RunFilter } from "../runs/requests.ts";
import { hasEnded, type RunState } from "../runs/run.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import type { PublishOptions } from "./options.ts";
import {
  acceptsLateReport,
  checkCurrent,
  checkOpen,
  type Facts,
  refuse,
  refuseMissing,
  type RunRecord,
  type RunRequest,
} from "./record.ts";
import { decide, deletion, followUp } from "./rules.ts";
import { MemoryRun, type Publisher } from "./run.ts";
import type { Outline } from "./summary.ts";

export interface TestRunOptions {
  readonly title?: string;
  /** Default true. */
  readonly cancelable?: boolean;
  /** The users who may cancel and answer. Default all members. */
  readonly controllers?: readonly string[];
  readonly metadata?: Metadata;
  /**
   * A higher attempt restarts a run that is open, `failed` or `timed_out`.
   * The first start with an attempt applies its settings to a run that was started without. Default 1.
   */
  readonly attempt?: number | "next";
  /** A restart keeps the text, questions and answers. */
  readonly resume?: boolean;
  /** The start throws instead of creating the run. */
  readonly ifExists?: boolean;
  /** A label: the start throws while another run with it is open in the conversation. */
  readonly exclusive?: string;
  /** The start throws unless this run is the newest with the label. `null`: unless there is none. */
  readonly ifNewest?: string | null;
  /** Allows `replace`. */
  readonly replace?: boolean;
  /**
   * Starts the next attempt as `publisher.job` does.
   * It throws with the code `run_held` while another worker has the run.
   */
  readonly job?: boolean;
  /** Makes it a step of that run. */
  readonly parent?: string;
}

/** What a hand-written TestRun may lack. */
interface TestRunExtras {
  /** Starts a step of this run. */
  step(id: string, options?: Omit<TestRunOptions, "parent">): TestRun;
  /** Throws with the code `run_cancelled` if a cancel came first. Otherwise no cancel is accepted in this attempt. */
  pointOfNoReturn(): void;
  /** Closes an open question. */
  withdraw(question: string): void;
  /**
   * Queues the run again. With an `error`, it waits for a retry, which is expected after `retryIn`, such as `"60s"`.
   */
  release(retry?: { readonly error?: unknown; readonly retryIn?: string }): void;
}

/** The calls about runs that need no worker. */
export interface TestRunCalls {
  /** Creates a run that waits for `startRun`. */
  queueRun(conversation: string, id: string, options?: Omit<TestRunOptions, "attempt" | "resume" | "job">): void;
  /** Ends a run without holding it, such as a queued parent. */
  endRun(conversation: string, id: string, ...end: Parameters<TestRun["end"]>): void;
  /** Deletes an ended run with its steps and their statuses. */
  deleteRun(conversation: string, id: string): void;
}

/** The worker's side of a run. Its methods throw once the run has ended or a later attempt has taken over. */
export interface TestRun extends Added<TestRunExtras> {
  readonly attempt: number;
  /** Whether the attempt was started with `resume`, and the run existed. */
  readonly resumed?: boolean;
  readonly cancelRequested: boolean;
  /** Appends text to a part, in the category `engine` unless another is given. */
  append(part: string, text: string, category?: string): void;
  /** Replaces the text of a part. Needs the option `replace`. */
  replace(part: string, text: string, category?: string): void;
  /** Publishes a status that belongs to the run. */
  publish(category: string, text: string, options?: PublishOptions): void;
  ask(
    question: string,
    text: string,
    options?: readonly string[],
    more?: { readonly approvers?: readonly string[] },
  ): void;
  /** The winning answer; undefined while there is none. */
  answerTo(question: string): { readonly user: string; readonly value: unknown } | undefined;
  end(
    state: Exclude<RunState, "running" | "waiting">,
    outcome?: { readonly error?: unknown; readonly result?: unknown },
  ): void;
}

/** The HTTP status of the refusals that are no conflict, by err_code. */
const statusCodes: Readonly<Record<number, number>> = { 20102: 404, 20301: 404, 20304: 404, 20307: 400, 20316: 403 };

const startOf = (run: string, { ifExists, ifNewest, ...options }: TestRunOptions): RunRequest => ({
  ...options,
  op: "start",
  run,
  if_exists: ifExists,
  if_newest: ifNewest,
});

export class MemoryRuns {
  readonly #publisher: Publisher;
  #runs: MemoryRun[] = []; // newest first
  #claims = 0;

  constructor(publisher: Publisher) {
    this.#publisher = publisher;
  }

  /** With the id of an existing run, returns or restarts that run. */
  start(conversation: string, given: string, options: TestRunOptions): TestRun {
    const id = checkId("run", given);
    const known = this.#find(conversation, id)?.record;
    // A test may start an attempt twice, so only the first start claims it.
    const isClaimed = known?.worker !== undefined && known.attempt === options.attempt;
    const { attempt = options.job ? "next" : undefined } = options;
    const worker = attempt === undefined || isClaimed ? undefined : `${++this.#claims}`;
    return this.#workerOf(this.execute(conversation, { ...startOf(id, options), attempt, worker }));
  }

  queue(conversation: string, id: string, options: TestRunOptions): void {
    this.execute(conversation, { ...startOf(checkId("run", id), options), queued: true });
  }

  end(conversation: string, id: string, ...[state, outcome]: Parameters<TestRun["end"]>): void {
    this.execute(conversation, {
      op: "end",
      run: id,
      attempt: this.#find(conversation, id)?.record.attempt,
      state,
      error: outcome?.error,
      result: outcome?.result,
    });
  }

  delete(conversation: string, id: string): void {
    const root = this.#find(conversation, id) ?? refuseMissing(id);
    const events = new Map([root, ...root.steps].map((run) => [run, deletion(run.record, this.#factsOf(run))]));
    root.parent?.steps.delete(root);
    root.parent?.deletedSteps.set(id, root.record.state);
    this.#runs = this.#runs.filter((run) => !events.has(run));
    this.#publisher.stream.remove(conversation, new Set([...events.keys()].map(({ record }) => record.id)));
    for (const [run, event] of events) run.commit(event);
  }

  /** Throws a RequestError for a refusal. */
  execute(conversation: string, request: RunRequest): MemoryRun {
    const known = this.#find(conversation, request.run);
    const parent = known ? known.parent : this.#find(conversation, request.parent);
    const transition = decide(known?.record, request, this.#factsOf(known, parent));
    const { record, event } = transition;
    if (event?.metadata.run_event === "restarted" || record.settings.exclusive !== known?.record.settings.exclusive) {
      this.#checkExclusive(conversation, record, request.if_newest);
    }
    const run = known ?? new MemoryRun(this.#publisher, conversation, record, parent);
    run.commit(transition);
    if (!known) this.#runs.unshift(run);
    parent?.steps.add(run);
    parent?.deletedSteps.delete(record.id);
    for (const affected of [...run.steps, run, ...(parent ? [parent] : [])]) this.#followUp(affected);
    this.#publisher.updateFeeds();
    return run;
  }

  #followUp(run: MemoryRun): void {
    for (let next; (next = followUp(run.record, this.#factsOf(run)));) run.commit(next);
  }

  #factsOf(run: MemoryRun | undefined, parent = run?.parent): Facts {
    return {
      now: new Date(),
      hasOutput: run?.hasOutput === true,
      parent: parent?.record,
      siblings: parent?.steps.size ?? 0,
      hasSteps: run?.hasSteps === true,
      hasOpenSteps: Boolean(run?.openSteps.length),
    };
  }

  /** The jobs of a conversation for a user's latest feed, newest first. */
  outlines(conversation: string, user: string): Outline[] {
    return this.#runs.filter((run) => run.conversation === conversation && !run.parent).map((run) => run.outline(user));
  }

  #checkExclusive(
    conversation: string,
    { id, settings: { exclusive: label } }: RunRecord,
    ifNewest: string | null | undefined,
  ): void {
    if (label === undefined) return;
    const labelled = this.#runs
      .filter((run) => run.conversation === conversation && run.record.settings.exclusive === label)
      .map(({ record }) => record);
    const open = labelled.find((run) => run.id !== id && !hasEnded(run.state));
    if (open) refuse(20313, `run ${JSON.stringify(open.id)} is open with the label ${JSON.stringify(label)}`);
    const newest = labelled[0]?.id ?? id;
    if (ifNewest !== undefined && newest !== id && newest !== ifNewest) {
      refuse(20314, `run ${JSON.stringify(newest)} is the newest with the label ${JSON.stringify(label)}`);
    }
  }

  /** The reply to a request on `edge.<conversation>.run`. */
  reply(conversation: string, user: string, request: unknown): object {
    const fields = fieldsOf(request);
    const { op, run: id, parts } = fields;
    if (op === "list") return this.#list(conversation, user, fields);
    try {
      if (op === "get") return (this.#find(conversation, id) ?? refuseMissing(id)).snapshot(user, parts !== false);
      return this.execute(conversation, {
        ...fields,
        op: op === "cancel" ? op : "answer",
        run: String(id),
        user,
      }).summary(user);
    } catch (error) {
      if (!(error instanceof RequestError) || error.errCode === undefined) throw error;
      return {
        error: { code: statusCodes[error.errCode] ?? 409, err_code: error.errCode, description: error.message },
      };
    }
  }

  #list(
    conversation: string,
    user: string,
    { state, exclusive, parent, steps, limit = 50, cursor = Infinity }: Metadata,
  ): object {
    const states = typeof state === "string" ? state.split(",") : [];
    const filter = { states, queued: states.includes("queued") || undefined, exclusive, parent, steps } as RunFilter;
    const isWanted = ({ record }: MemoryRun): boolean =>
      isSelected({ ...record, exclusive: record.settings.exclusive }, filter);
    const found = this.#runs.filter(
      (run) => run.conversation === conversation && run.position < Number(cursor) && isWanted(run),
    );
    const page = found.slice(0, Number(limit));
    return {
      runs: page.map((run) => run.summary(user)),
      next: found.length > page.length ? `${page.at(-1)?.position}` : undefined,
    };
  }

  #find(conversation: string, id: unknown): MemoryRun | undefined {
    return this.#runs.find((run) => run.conversation === conversation && run.record.id === id);
  }

  /**
   * The worker of the run's current attempt.
   * It never loses a reply, so a repeated question or end is a mistake and throws.
   */
  #workerOf(run: MemoryRun): TestRun {
    const { id, attempt, resumed = false, worker } = run.record;
    const writable = (): MemoryRun => {
      checkCurrent(run.record, attempt);
      checkOpen(run.record);
      return run;
    };
    const held = (): MemoryRun =>
      run.record.queued && run.openSteps.length === 0
        ? this.execute(writable().conversation, { op: "heartbeat", run: id, attempt })
        : writable();
    const send = (request: Omit<RunRequest, "run">): void =>
      void this.execute((acceptsLateReport(run.record) ? run : writable()).conversation, {
        ...request,
        run: id,
        attempt,
      });
    return {
      attempt,
      resumed,
      get cancelRequested() {
        return run.record.cancel !== undefined;
      },
      append: (part, text, category = "engine") => held().write(part, text, category, false),
      replace: (part, text, category = "engine") => held().write(part, text, category, true),
      publish(category, text, options) {
        const applicationMayReport = run.record.isFromQueue || run.record.state === "waiting";
        return (applicationMayReport ? writable() : held()).publish(category, text, options);
      },
      ask(question, text, options, more) {
        const { rev } = run.record;
        send({ op: "ask", question, text, options, approvers: more?.approvers });
        if (run.record.rev === rev) {
          throw new Error(`run ${JSON.stringify(id)} already has the question ${JSON.stringify(question)}`);
        }
      },
      withdraw: (question) => send({ op: "withdraw", question }),
      pointOfNoReturn: () => send({ op: "update", cancelable: false }),
      release: (retry) =>
        send({ op: "release", worker, keep_timeout: true, error: retry?.error, retry_in: retry?.retryIn }),
      step: (step, options) => this.start(run.conversation, step, { ...options, parent: id }),
      answerTo: (question) => run.record.questions.get(question)?.answer,
      end: (state, outcome) => send({ op: "end", state, error: outcome?.error, result: outcome?.result }),
    };
  }
}
