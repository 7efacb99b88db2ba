// Runs in the server in memory: the worker's side, and the replies to users' requests.

import { RequestError } from "../errors.ts";
import { runCodeOf } from "../runs/codes.ts";
import { checkId } from "../runs/ids.ts";
import { hasEnded, type RunState } from "../runs/run.ts";
import { fieldsOf, type Metadata } from "../status.ts";
import type { PublishOptions } from "./options.ts";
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

interface StoredQuestion {
  readonly text: string;
  readonly options: readonly string[] | undefined;
  readonly attempt: number;
  state: string;
  answer?: { readonly user: string; readonly value: unknown; readonly at: Date };
}

const dayMillis = 86_400_000;

const refusal = (code: number, errCode: number, description: string): object => ({ error: { code, err_code: errCode, description } });

const conflict = (errCode: number, message: string): Error => new RequestError("refused", message, { code: runCodeOf(errCode), errCode });

/** A later start keeps the settings that it leaves out, and cannot take back `replace`. */
function merged(before: TestRunOptions, given: TestRunOptions): TestRunOptions {
  return { ...before, ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined && value !== "")), ...(before.replace && { replace: true }) };
}

const settingsKeyOf = ({ title, cancelable, controllers, metadata, exclusive, replace = false }: TestRunOptions): string => JSON.stringify([title, cancelable, controllers, metadata, exclusive, replace]);

export class MemoryRuns {
  readonly #publisher: Publisher;
  readonly #runs: MemoryRun[] = []; // newest first

  constructor(publisher: Publisher) {
    this.#publisher = publisher;
  }

  /** With the id of an existing run, returns or restarts that run. */
  start(conversation: string, given: string, options: TestRunOptions): TestRun {
    const id = checkId("run", given);
    const known = this.#find(conversation, id);
    const attempt = options.attempt === "next" ? (known?.attempt ?? 0) + 1 : (options.attempt ?? 1);
    if (known && (known.state === "completed" || known.state === "cancelled" || known.cancelRequested)) return workerOf(known);
    if (known?.attempt === attempt) return this.#join(known, options);
    if (known && attempt < known.attempt) throw conflict(20311, `run ${JSON.stringify(id)} is at attempt ${known.attempt}`);
    this.#checkExclusive(conversation, id, options.exclusive ?? known?.exclusive, options.ifNewest);
    known?.restart(attempt, options);
    const run = known ?? new MemoryRun(this.#publisher, conversation, id, attempt, options);
    if (!known) this.#runs.unshift(run);
    this.#publisher.updateFeeds();
    return workerOf(run);
  }

  /** The runs of a conversation for a user's latest feed, newest first. */
  outlines(conversation: string, user: string): Outline[] {
    return this.#runs.filter((run) => run.conversation === conversation).map((run) => run.outline(user));
  }

  /** Another start of the current attempt. */
  #join(run: MemoryRun, options: TestRunOptions): TestRun {
    if (hasEnded(run.state)) return workerOf(run);
    const settings = run.settingsAfterJoin(options);
    if (settings.exclusive !== run.exclusive) this.#checkExclusive(run.conversation, run.id, settings.exclusive, options.ifNewest);
    run.update(settings);
    this.#publisher.updateFeeds();
    return workerOf(run);
  }

  #checkExclusive(conversation: string, id: string, label: string | undefined, ifNewest: string | null | undefined): void {
    if (label === undefined) return;
    const labelled = this.#runs.filter((run) => run.conversation === conversation && run.exclusive === label);
    const open = labelled.find((run) => run.id !== id && (run.state === "running" || run.state === "waiting"));
    if (open) throw conflict(20313, `run ${JSON.stringify(open.id)} is open with the label ${JSON.stringify(label)}`);
    const newest = labelled[0]?.id ?? id;
    if (ifNewest !== undefined && newest !== id && newest !== ifNewest) throw conflict(20314, `run ${JSON.stringify(newest)} is the newest with the label ${JSON.stringify(label)}`);
  }

  /** The reply to a request on `edge.<conversation>.run`. */
  reply(conversation: string, user: string, request: unknown): object {
    const { op, run: id, question, value, attempt, parts, state, exclusive, limit = 50, cursor = Infinity } = fieldsOf(request);
    if (op === "list") {
      const states = typeof state === "string" ? state.split(",") : undefined;
      const isWanted = (run: MemoryRun): boolean => states?.includes(run.state) !== false && (exclusive === undefined || run.exclusive === exclusive);
      const found = this.#runs.filter((run) => run.conversation === conversation && run.position < Number(cursor) && isWanted(run));
      const page = found.slice(0, Number(limit));
      return { runs: page.map((run) => run.summary(user)), next: found.length > page.length ? `${page.at(-1)?.position}` : undefined };
    }
    const run = this.#find(conversation, id);
    if (!run) return refusal(404, 20301, `run ${JSON.stringify(id)} is not found`);
    if (op === "get") return run.snapshot(user, parts !== false);
    if (!run.isControlledBy(user)) return refusal(404, 20102, `conversation ${JSON.stringify(conversation)} is not found or not yours`);
    return (op === "cancel" ? run.cancel(user) : run.answer(user, `${question}`, value, Number(attempt ?? Infinity))) ?? run.summary(user);
  }

  #find(conversation: string, id: unknown): MemoryRun | undefined {
    return this.#runs.find((run) => run.conversation === conversation && run.id === id);
  }
}

/** The worker of the run's current attempt. */
function workerOf(run: MemoryRun): TestRun {
  const { attempt } = run;
  const current = (): MemoryRun => {
    if (run.attempt !== attempt) throw conflict(20311, `run ${JSON.stringify(run.id)} is at attempt ${run.attempt}`);
    return run;
  };
  return {
    attempt,
    get cancelRequested() {
      return run.cancelRequested;
    },
    append: (part, text, category = "engine") => current().write(part, text, category, false),
    replace: (part, text, category = "engine") => current().write(part, text, category, true),
    publish: (category, text, options) => current().publish(category, text, options),
    ask: (question, text, options) => current().ask(question, text, options),
    answerTo: (question) => run.answerTo(question),
    end: (state, outcome) => current().end(state, outcome),
  };
}

class MemoryRun {
  readonly conversation: string;
  readonly id: string;
  /** The sequence of its first event. */
  readonly position: number;
  readonly #publisher: Publisher;
  #options: TestRunOptions;
  readonly #startedAt = new Date();
  readonly #parts = new Map<string, string>();
  readonly #questions = new Map<string, StoredQuestion>();
  #rev = 0;
  #cancelledBy: string | undefined;
  #progress: unknown;
  #written: { readonly part: string; readonly sequence: number } | undefined; // the last readable part
  #outcome: { readonly ended_at: Date; readonly error?: unknown; readonly result?: unknown } | undefined;
  state: RunState = "running";
  attempt: number;

  constructor(publisher: Publisher, conversation: string, id: string, attempt: number, { title = "", cancelable = true, ...others }: TestRunOptions) {
    this.#publisher = publisher;
    this.conversation = conversation;
    this.id = id;
    this.attempt = attempt;
    this.#options = { title, cancelable, ...others };
    this.position = this.#announce("started", "Run started", { state: "running", ...this.#announcedSettings });
  }

  get exclusive(): string | undefined {
    return this.#options.exclusive;
  }

  get #announcedSettings(): object {
    const { title, cancelable, exclusive, replace } = this.#options;
    return { title, cancelable, exclusive, replace: replace || undefined };
  }

  /** The start that claims the attempt applies its settings. Any other can only restrict the controllers. */
  settingsAfterJoin(given: TestRunOptions): TestRunOptions {
    const { attempt: claimed, controllers: before } = this.#options;
    if (given.attempt !== undefined && claimed === undefined) return merged(this.#options, given);
    const { controllers } = given;
    if (!controllers?.every((user) => this.isControlledBy(user))) return this.#options;
    return !before || (claimed === undefined && controllers.length < before.length) ? { ...this.#options, controllers } : this.#options;
  }

  update(settings: TestRunOptions): void {
    const isSame = settingsKeyOf(settings) === settingsKeyOf(this.#options);
    this.#options = settings;
    if (isSame) return;
    this.#rev++; // as for a restart
    this.#announce("updated", "Run updated", this.#announcedSettings);
  }

  restart(attempt: number, options: TestRunOptions): void {
    this.attempt = attempt;
    this.#options = merged(this.#options, options);
    this.#outcome = undefined;
    if (!options.resume) {
      this.#parts.clear();
      this.#questions.clear();
      this.#progress = this.#written = undefined;
    }
    this.state = this.#isWaiting ? "waiting" : "running";
    this.#rev++; // the skipped rev makes clients get the run again
    this.#announce("restarted", "Run restarted", { state: this.state, ...this.#announcedSettings, resume: options.resume || undefined });
  }

  get cancelRequested(): boolean {
    return this.#cancelledBy !== undefined;
  }

  write(part: string, text: string, category: string, replace: boolean): void {
    this.#checkOpen();
    if (replace && !this.#options.replace) throw new Error(`run ${JSON.stringify(this.id)} does not allow replacing: start it with \`replace: true\``);
    if (text === "" && !replace) return;
    const sequence = this.#publisher.publish(this.conversation, category, text, {}, { run: this.id, append: part, replace: replace || undefined, ...this.#laterAttempt });
    const whole = (replace ? "" : (this.#parts.get(part) ?? "")) + text;
    this.#parts.set(part, whole);
    if (isReadable(whole)) this.#written = { part, sequence };
    this.#publisher.updateFeeds();
  }

  publish(category: string, text: string, options: PublishOptions = {}): void {
    this.#checkOpen();
    this.#publisher.publish(this.conversation, category, text, options, { run: this.id, ...this.#laterAttempt });
    if (category === "progress") this.#progress = this.#publisher.stream.newest(this.conversation, category)?.body;
  }

  ask(question: string, text: string, options?: readonly string[]): void {
    this.#checkOpen();
    const known = this.#questions.get(question);
    if (known && (known.state !== "closed" || known.attempt === this.attempt)) throw new Error(`run ${JSON.stringify(this.id)} already has the question ${JSON.stringify(question)}`);
    const at = new Date();
    const asked = { text, options, expires_at: new Date(at.getTime() + dayMillis) };
    const stored = { ...asked, attempt: this.attempt, asked_at: at, state: this.cancelRequested ? "closed" : "open" };
    this.#questions.set(question, stored);
    this.#announce("asked", text, { question, ...asked, at, ...this.#enter(this.cancelRequested ? "running" : "waiting") });
  }

  answerTo(question: string): StoredQuestion["answer"] {
    return this.#questions.get(question)?.answer;
  }

  end(state: RunState, outcome: { readonly error?: unknown; readonly result?: unknown } = {}): void {
    this.#checkOpen();
    this.#outcome = { ...outcome, ended_at: new Date() };
    this.#closeQuestions();
    this.#announce("ended", `Run ${state.replace("_", " ")}`, { ...outcome, at: this.#outcome.ended_at, ...this.#enter(state) });
  }

  isControlledBy(user: string): boolean {
    return this.#options.controllers?.includes(user) !== false;
  }

  /** Returns the refusal, if there is one. */
  cancel(user: string): object | undefined {
    if (this.#cancelledBy === user) return undefined;
    if (this.#outcome) return refusal(409, 20302, `run ${JSON.stringify(this.id)} has ended`);
    if (!this.#options.cancelable) return refusal(409, 20303, `run ${JSON.stringify(this.id)} cannot be cancelled`);
    if (this.cancelRequested) return undefined;
    this.#cancelledBy = user;
    this.#closeQuestions();
    this.#announce("cancel_requested", "Cancellation requested", { user, ...this.#enter("running") });
    return undefined;
  }

  /** Returns the refusal, if there is one. */
  answer(user: string, id: string, value: unknown, attempt: number): object | undefined {
    const question = this.#questions.get(id);
    if (!question) return refusal(404, 20304, `run ${JSON.stringify(this.id)} has no question ${JSON.stringify(id)}`);
    if (question.attempt > attempt) return refusal(409, 20305, `question ${JSON.stringify(id)} was asked in a later attempt`);
    if (question.answer?.user === user && JSON.stringify(question.answer.value) === JSON.stringify(value)) return undefined;
    if (question.state !== "open") return refusal(409, 20305, `question ${JSON.stringify(id)} is ${question.state}`);
    if (question.options?.length && !question.options.includes(value as string)) return refusal(400, 20307, "value is missing, or not one of the question's options");
    question.state = "answered";
    question.answer = { user, value, at: new Date() };
    this.#announce("answered", "Question answered", { question: id, ...question.answer, ...this.#enter(this.#isWaiting ? "waiting" : "running") });
    return undefined;
  }

  summary(user: string): object {
    const { title, cancelable, metadata, exclusive, replace } = this.#options;
    const control = { cancelable, cancel_requested: this.cancelRequested, cancelled_by: this.#cancelledBy, can_control: this.isControlledBy(user) };
    return { id: this.id, conversation: this.conversation, state: this.state, title, rev: this.#rev, attempt: this.attempt, exclusive, replace, metadata, started_at: this.#startedAt, ended_at: this.#outcome?.ended_at, ...control };
  }

  outline(user: string): Outline {
    const question = [...this.#questions.values()].filter(({ state }) => state === "open").at(-1)?.text;
    const text = this.#written && this.#parts.get(this.#written.part);
    const run = { id: this.id, state: this.state, title: this.#options.title ?? "", can_control: this.isControlledBy(user) };
    return { run, question, text, sequence: this.#written?.sequence ?? 0 };
  }

  snapshot(user: string, withParts: boolean): object {
    const { last, epoch } = this.#publisher.stream;
    const parts = withParts ? Object.fromEntries(this.#parts) : undefined;
    return { ...this.summary(user), ...this.#outcome, questions: Object.fromEntries(this.#questions), parts, progress: this.#progress, up_to_seq: last, epoch };
  }

  get #isWaiting(): boolean {
    return [...this.#questions.values()].some(({ state }) => state === "open");
  }

  /** The first attempt is not named. */
  get #laterAttempt(): object {
    return this.attempt > 1 ? { attempt: this.attempt } : {};
  }

  /** An event names the state only if it changes. */
  #enter(state: RunState): object {
    const change = state === this.state ? {} : { state };
    this.state = state;
    return change;
  }

  #announce(event: string, text: string, fields: object): number {
    return this.#publisher.publish(this.conversation, "workflow", text, { metadata: { run_event: event, rev: ++this.#rev, at: new Date(), ...this.#laterAttempt, ...fields } }, { run: this.id });
  }

  #closeQuestions(): void {
    for (const question of this.#questions.values()) if (question.state === "open") question.state = "closed";
  }

  #checkOpen(): void {
    if (this.#outcome) throw new Error(`run ${JSON.stringify(this.id)} has ended`);
  }
}
