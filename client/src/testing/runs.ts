// Runs in the server in memory: the worker's side, and the replies to users' requests.

import type { RunState } from "../runs/run.ts";
import { fieldsOf, isConversationId, type Metadata } from "../status.ts";
import type { PublishOptions } from "./options.ts";
import type { Stream } from "./stream.ts";

export interface TestRunOptions {
  readonly title?: string;
  /** Default true. */
  readonly cancelable?: boolean;
  /** The users who may cancel and answer. Default all members. */
  readonly controllers?: readonly string[];
  readonly metadata?: Metadata;
}

/** The worker's side of a run. Its methods throw once the run has ended. */
export interface TestRun {
  readonly cancelRequested: boolean;
  /** Appends text to a part, in the category `engine` unless another is given. */
  append(part: string, text: string, category?: string): void;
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
}

interface StoredQuestion {
  readonly options: readonly string[] | undefined;
  state: string;
  answer?: { readonly user: string; readonly value: unknown; readonly at: Date };
}

const dayMillis = 86_400_000;

const refusal = (code: number, errCode: number, description: string): object => ({ error: { code, err_code: errCode, description } });

export class MemoryRuns {
  readonly #publisher: Publisher;
  readonly #runs: MemoryRun[] = []; // newest first

  constructor(publisher: Publisher) {
    this.#publisher = publisher;
  }

  /** With the id of an existing run, returns that run. */
  start(conversation: string, id: string, options: TestRunOptions): TestRun {
    if (!isConversationId(id)) throw new Error(`${JSON.stringify(id)} is not a valid run id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`);
    const known = this.#find(conversation, id);
    if (known) return known;
    const run = new MemoryRun(this.#publisher, conversation, id, options);
    this.#runs.unshift(run);
    return run;
  }

  /** The reply to a request on `edge.<conversation>.run`. */
  reply(conversation: string, user: string, request: unknown): object {
    const { op, run: id, question, value, parts, state, limit = 50, cursor = Infinity } = fieldsOf(request);
    if (op === "list") {
      const states = typeof state === "string" ? state.split(",") : undefined;
      const found = this.#runs.filter((run) => run.conversation === conversation && run.position < Number(cursor) && states?.includes(run.state) !== false);
      const page = found.slice(0, Number(limit));
      return { runs: page.map((run) => run.summary(user)), next: found.length > page.length ? `${page.at(-1)?.position}` : undefined };
    }
    const run = this.#find(conversation, id);
    if (!run) return refusal(404, 20301, `run ${JSON.stringify(id)} is not found`);
    if (op === "get") return run.snapshot(user, parts !== false);
    if (!run.isControlledBy(user)) return refusal(404, 20102, `conversation ${JSON.stringify(conversation)} is not found or not yours`);
    return (op === "cancel" ? run.cancel(user) : run.answer(user, `${question}`, value)) ?? run.summary(user);
  }

  #find(conversation: string, id: unknown): MemoryRun | undefined {
    return this.#runs.find((run) => run.conversation === conversation && run.id === id);
  }
}

class MemoryRun implements TestRun {
  readonly conversation: string;
  readonly id: string;
  /** The sequence of its first event. */
  readonly position: number;
  readonly #publisher: Publisher;
  readonly #options: TestRunOptions;
  readonly #startedAt = new Date();
  readonly #parts = new Map<string, string>();
  readonly #questions = new Map<string, StoredQuestion>();
  #rev = 0;
  #cancelledBy: string | undefined;
  #progress: unknown;
  #outcome: { readonly ended_at: Date; readonly error?: unknown; readonly result?: unknown } | undefined;
  state: RunState = "running";

  constructor(publisher: Publisher, conversation: string, id: string, { title = "", cancelable = true, ...others }: TestRunOptions) {
    this.#publisher = publisher;
    this.conversation = conversation;
    this.id = id;
    this.#options = { title, cancelable, ...others };
    this.position = this.#announce("started", "Run started", { state: "running", title, cancelable });
  }

  get cancelRequested(): boolean {
    return this.#cancelledBy !== undefined;
  }

  append(part: string, text: string, category = "engine"): void {
    this.#checkOpen();
    this.#publisher.publish(this.conversation, category, text, {}, { run: this.id, append: part });
    this.#parts.set(part, (this.#parts.get(part) ?? "") + text);
  }

  publish(category: string, text: string, options: PublishOptions = {}): void {
    this.#checkOpen();
    this.#publisher.publish(this.conversation, category, text, options, { run: this.id });
    if (category === "progress") this.#progress = this.#publisher.stream.newest(this.conversation, category)?.body;
  }

  ask(question: string, text: string, options?: readonly string[]): void {
    this.#checkOpen();
    if (this.#questions.has(question)) throw new Error(`run ${JSON.stringify(this.id)} already has the question ${JSON.stringify(question)}`);
    const at = new Date();
    const asked = { text, options, expires_at: new Date(at.getTime() + dayMillis) };
    const stored = { ...asked, asked_at: at, state: this.cancelRequested ? "closed" : "open" };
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
  answer(user: string, id: string, value: unknown): object | undefined {
    const question = this.#questions.get(id);
    if (!question) return refusal(404, 20304, `run ${JSON.stringify(this.id)} has no question ${JSON.stringify(id)}`);
    if (question.answer?.user === user && JSON.stringify(question.answer.value) === JSON.stringify(value)) return undefined;
    if (question.state !== "open") return refusal(409, 20305, `question ${JSON.stringify(id)} is ${question.state}`);
    if (question.options?.length && !question.options.includes(value as string)) return refusal(400, 20307, "value is missing, or not one of the question's options");
    question.state = "answered";
    question.answer = { user, value, at: new Date() };
    const isWaiting = [...this.#questions.values()].some(({ state }) => state === "open");
    this.#announce("answered", "Question answered", { question: id, ...question.answer, ...this.#enter(isWaiting ? "waiting" : "running") });
    return undefined;
  }

  summary(user: string): object {
    const { title, cancelable, metadata } = this.#options;
    const control = { cancelable, cancel_requested: this.cancelRequested, cancelled_by: this.#cancelledBy, can_control: this.isControlledBy(user) };
    return { id: this.id, conversation: this.conversation, state: this.state, title, rev: this.#rev, metadata, started_at: this.#startedAt, ended_at: this.#outcome?.ended_at, ...control };
  }

  snapshot(user: string, withParts: boolean): object {
    const { last, epoch } = this.#publisher.stream;
    const parts = withParts ? Object.fromEntries(this.#parts) : undefined;
    return { ...this.summary(user), ...this.#outcome, questions: Object.fromEntries(this.#questions), parts, progress: this.#progress, up_to_seq: last, epoch };
  }

  /** An event names the state only if it changes. */
  #enter(state: RunState): object {
    const change = state === this.state ? {} : { state };
    this.state = state;
    return change;
  }

  #announce(event: string, text: string, fields: object): number {
    return this.#publisher.publish(this.conversation, "workflow", text, { metadata: { run_event: event, rev: ++this.#rev, at: new Date(), ...fields } }, { run: this.id });
  }

  #closeQuestions(): void {
    for (const question of this.#questions.values()) if (question.state === "open") question.state = "closed";
  }

  #checkOpen(): void {
    if (this.#outcome) throw new Error(`run ${JSON.stringify(this.id)} has ended`);
  }
}
