// Runs in the server in memory: the worker's side, and the replies to users' requests. rules.ts decides each change.

import { RequestError } from "../errors.ts";
import { checkId } from "../runs/ids.ts";
import { hasEnded, type RunState } from "../runs/run.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import type { PublishOptions } from "./options.ts";
import { checkCurrent, checkOpen, decide, type Decision, isControlledBy, laterAttemptOf, refuse, refuseMissing, type RunRecord, type RunRequest } from "./rules.ts";
import type { Stream } from "./stream.ts";
import { isReadable, type Outline } from "./summary.ts";

export interface TestRunOptions {
  readonly title?: string;
  /** Default true. */
  readonly cancelable?: boolean;
  /** The users who may cancel and answer. Default all members. */
  readonly controllers?: readonly string[];
  readonly metadata?: Metadata;
  /** A higher attempt restarts a run that is open, `failed` or `timed_out`. The first start with an attempt applies its settings to a run that was started without. Default 1. */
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
}

/** The worker's side of a run. Its methods throw once the run has ended or a later attempt has taken over. */
export interface TestRun {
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
  ask(question: string, text: string, options?: readonly string[]): void;
  /** The winning answer; undefined while there is none. */
  answerTo(question: string): { readonly user: string; readonly value: unknown } | undefined;
  end(state: Exclude<RunState, "running" | "waiting">, outcome?: { readonly error?: unknown; readonly result?: unknown }): void;
}

interface Publisher {
  readonly stream: Stream;
  publish(conversation: string, category: string, text: string, options: PublishOptions, ofRun: object): number;
  updateFeeds(): void;
}

/** The HTTP status of the refusals that are no conflict, by err_code. */
const statusCodes: Readonly<Record<number, number>> = { 20102: 404, 20301: 404, 20304: 404, 20307: 400 };

export class MemoryRuns {
  readonly #publisher: Publisher;
  readonly #runs: MemoryRun[] = []; // newest first
  #claims = 0;

  constructor(publisher: Publisher) {
    this.#publisher = publisher;
  }

  /** With the id of an existing run, returns or restarts that run. */
  start(conversation: string, given: string, { ifExists, ifNewest, ...options }: TestRunOptions): TestRun {
    const id = checkId("run", given);
    const known = this.#find(conversation, id)?.record;
    // A test may start an attempt twice, so only the first start claims it.
    const isClaimed = known?.worker !== undefined && known.attempt === options.attempt;
    const worker = options.attempt === undefined || isClaimed ? undefined : `${++this.#claims}`;
    return this.#workerOf(this.execute(conversation, { ...options, op: "start", run: id, worker, if_exists: ifExists, if_newest: ifNewest }));
  }

  /** Throws a RequestError for a refusal. */
  execute(conversation: string, request: RunRequest): MemoryRun {
    const known = this.#find(conversation, request.run);
    const decision = decide(known?.record, request, { conversation, now: new Date(), hasOutput: known?.hasOutput === true });
    const { record, event } = decision;
    if (event?.metadata.run_event === "restarted" || record.settings.exclusive !== known?.record.settings.exclusive) this.#checkExclusive(conversation, record, request.if_newest);
    const run = known ?? new MemoryRun(this.#publisher, conversation, record);
    run.commit(decision);
    if (!known) this.#runs.unshift(run);
    this.#publisher.updateFeeds();
    return run;
  }

  /** The runs of a conversation for a user's latest feed, newest first. */
  outlines(conversation: string, user: string): Outline[] {
    return this.#runs.filter((run) => run.conversation === conversation).map((run) => run.outline(user));
  }

  #checkExclusive(conversation: string, { id, settings: { exclusive: label } }: RunRecord, ifNewest: string | null | undefined): void {
    if (label === undefined) return;
    const labelled = this.#runs.filter((run) => run.conversation === conversation && run.record.settings.exclusive === label).map(({ record }) => record);
    const open = labelled.find((run) => run.id !== id && !hasEnded(run.state));
    if (open) refuse(20313, `run ${JSON.stringify(open.id)} is open with the label ${JSON.stringify(label)}`);
    const newest = labelled[0]?.id ?? id;
    if (ifNewest !== undefined && newest !== id && newest !== ifNewest) refuse(20314, `run ${JSON.stringify(newest)} is the newest with the label ${JSON.stringify(label)}`);
  }

  /** The reply to a request on `edge.<conversation>.run`. */
  reply(conversation: string, user: string, request: unknown): object {
    const fields = fieldsOf(request);
    const { op, run: id, parts } = fields;
    if (op === "list") return this.#list(conversation, user, fields);
    try {
      if (op === "get") return (this.#find(conversation, id) ?? refuseMissing(id)).snapshot(user, parts !== false);
      return this.execute(conversation, { ...fields, op: op === "cancel" ? op : "answer", run: String(id), user }).summary(user);
    } catch (error) {
      if (!(error instanceof RequestError) || error.errCode === undefined) throw error;
      return { error: { code: statusCodes[error.errCode] ?? 409, err_code: error.errCode, description: error.message } };
    }
  }

  #list(conversation: string, user: string, { state, exclusive, limit = 50, cursor = Infinity }: Metadata): object {
    const states = typeof state === "string" ? state.split(",") : undefined;
    const isWanted = ({ record }: MemoryRun): boolean => states?.includes(record.state) !== false && (exclusive === undefined || record.settings.exclusive === exclusive);
    const found = this.#runs.filter((run) => run.conversation === conversation && run.position < Number(cursor) && isWanted(run));
    const page = found.slice(0, Number(limit));
    return { runs: page.map((run) => run.summary(user)), next: found.length > page.length ? `${page.at(-1)?.position}` : undefined };
  }

  #find(conversation: string, id: unknown): MemoryRun | undefined {
    return this.#runs.find((run) => run.conversation === conversation && run.record.id === id);
  }

  /** The worker of the run's current attempt. It never loses a reply, so a repeated question or end is a mistake and throws. */
  #workerOf(run: MemoryRun): TestRun {
    const { id, attempt, resumed = false } = run.record;
    const writable = (): MemoryRun => {
      checkCurrent(run.record, attempt);
      checkOpen(run.record);
      return run;
    };
    const send = (request: Omit<RunRequest, "run">): void => void this.execute(writable().conversation, { ...request, run: id, attempt });
    return {
      attempt,
      resumed,
      get cancelRequested() {
        return run.record.cancelledBy !== undefined;
      },
      append: (part, text, category = "engine") => writable().write(part, text, category, false),
      replace: (part, text, category = "engine") => writable().write(part, text, category, true),
      publish: (category, text, options) => writable().publish(category, text, options),
      ask(question, text, options) {
        const { rev } = run.record;
        send({ op: "ask", question, text, options });
        if (run.record.rev === rev) throw new Error(`run ${JSON.stringify(id)} already has the question ${JSON.stringify(question)}`);
      },
      answerTo: (question) => run.record.questions.get(question)?.answer,
      end: (state, outcome) => send({ op: "end", state, error: outcome?.error, result: outcome?.result }),
    };
  }
}

/** A record with its text. */
class MemoryRun {
  readonly conversation: string;
  /** The sequence of its first event. */
  readonly position: number;
  readonly #publisher: Publisher;
  readonly #parts = new Map<string, string>();
  #progress: unknown;
  #written: { readonly part: string; readonly sequence: number } | undefined; // the last readable part
  record: RunRecord;

  constructor(publisher: Publisher, conversation: string, record: RunRecord) {
    this.#publisher = publisher;
    this.conversation = conversation;
    this.record = record;
    this.position = publisher.stream.last + 1;
  }

  get hasOutput(): boolean {
    return this.#parts.size > 0 || this.#progress !== undefined;
  }

  commit({ record, event }: Decision): void {
    this.record = record;
    if (!event) return;
    const { text, metadata } = event;
    if (metadata.run_event === "restarted" && !metadata.resume) {
      this.#parts.clear();
      this.#progress = this.#written = undefined;
    }
    this.#publisher.publish(this.conversation, "workflow", text, { metadata }, { run: record.id });
  }

  write(part: string, text: string, category: string, replace: boolean): void {
    const { id, settings } = this.record;
    if (replace && !settings.replace) throw new Error(`run ${JSON.stringify(id)} does not allow replacing: start it with \`replace: true\``);
    if (text === "" && !replace) return;
    const sequence = this.#publisher.publish(this.conversation, category, text, {}, { run: id, append: part, replace: replace || undefined, ...laterAttemptOf(this.record) });
    const whole = (replace ? "" : (this.#parts.get(part) ?? "")) + text;
    this.#parts.set(part, whole);
    if (isReadable(whole)) this.#written = { part, sequence };
    this.#publisher.updateFeeds();
  }

  publish(category: string, text: string, options: PublishOptions = {}): void {
    this.#publisher.publish(this.conversation, category, text, options, { run: this.record.id, ...laterAttemptOf(this.record) });
    if (category === "progress") this.#progress = this.#publisher.stream.newest(this.conversation, category)?.body;
  }

  summary(user: string): object {
    const { id, state, rev, attempt, resumed, startedAt, outcome, cancelledBy, settings: { controllers: _controllers, ...settings } } = this.record;
    const control = { cancel_requested: cancelledBy !== undefined, cancelled_by: cancelledBy, can_control: isControlledBy(this.record, user) };
    return { id, conversation: this.conversation, state, rev, attempt, resumed, ...settings, started_at: startedAt, ended_at: outcome?.ended_at, ...control };
  }

  outline(user: string): Outline {
    const { id, state, settings, questions } = this.record;
    const question = [...questions.values()].findLast((asked) => asked.state === "open")?.text;
    const text = this.#written && this.#parts.get(this.#written.part);
    const run = { id, state, title: settings.title ?? "", can_control: isControlledBy(this.record, user) };
    return { run, question, text, sequence: this.#written?.sequence ?? 0 };
  }

  snapshot(user: string, withParts: boolean): object {
    const { last, epoch } = this.#publisher.stream;
    const parts = withParts ? Object.fromEntries(this.#parts) : undefined;
    return { ...this.summary(user), ...this.record.outcome, questions: Object.fromEntries(this.record.questions), parts, progress: this.#progress, up_to_seq: last, epoch };
  }
}
