// One run in the server in memory: its record and text, and how a user sees them.

import { type FailedAttempt, hasEnded, type RunState, runStates } from "../runs/run.ts";
import { millisOf } from "../server/durations.ts";
import type { PublishOptions } from "./options.ts";
import { failuresAfter } from "./failures.ts";
import { type Transition, isCancelableIn, isControlledBy, laterAttemptOf, type RunRecord } from "./record.ts";
import type { Stream } from "./stream.ts";
import { isReadable, type Outline } from "./summary.ts";

export interface Publisher {
  readonly stream: Stream;
  publish(conversation: string, category: string, text: string, options: PublishOptions, ofRun: object): number;
  updateFeeds(): void;
}

export class MemoryRun {
  readonly conversation: string;
  /** The sequence of its first event. */
  readonly position: number;
  readonly parent: MemoryRun | undefined;
  /** Oldest first. */
  readonly steps = new Set<MemoryRun>();
  /** The states of the steps that were deleted, by id. They still count. */
  readonly deletedSteps = new Map<string, RunState>();
  readonly #publisher: Publisher;
  readonly #parts = new Map<string, string>();
  #progress: unknown;
  #failures: readonly FailedAttempt[] | undefined;
  #written: { readonly part: string; readonly sequence: number } | undefined; // the last readable part
  record: RunRecord;

  constructor(publisher: Publisher, conversation: string, record: RunRecord, parent: MemoryRun | undefined) {
    this.parent = parent;
    this.#publisher = publisher;
    this.conversation = conversation;
    this.record = record;
    this.position = publisher.stream.last + 1;
  }

  get hasOutput(): boolean {
    return this.#parts.size > 0 || this.#progress !== undefined;
  }

  get hasSteps(): boolean {
    return this.steps.size + this.deletedSteps.size > 0;
  }

  get openSteps(): MemoryRun[] {
    return [...this.steps].filter(({ record }) => !hasEnded(record.state));
  }

  commit({ record, event }: Transition): void {
    this.#failures = failuresAfter(this.#failures, this.record, record);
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
    if (replace && !settings.replace) {
      throw new Error(`run ${JSON.stringify(id)} does not allow replacing: start it with \`replace: true\``);
    }
    if (text === "" && !replace) return;
    const sequence = this.#publisher.publish(
      this.conversation,
      category,
      text,
      {},
      { run: id, append: part, replace: replace || undefined, ...laterAttemptOf(this.record) },
    );
    const whole = (replace ? "" : (this.#parts.get(part) ?? "")) + text;
    this.#parts.set(part, whole);
    if (isReadable(whole)) this.#written = { part, sequence };
    this.#publisher.updateFeeds();
  }

  publish(category: string, text: string, options: PublishOptions = {}): void {
    this.#publisher.publish(this.conversation, category, text, options, {
      run: this.record.id,
      ...laterAttemptOf(this.record),
    });
    if (category === "progress") this.#progress = this.#publisher.stream.newest(this.conversation, category)?.body;
  }

  #isControlledBy(user: string): boolean {
    return isControlledBy(this.record, this.parent?.record, user);
  }

  #countSteps(): object {
    const states = [
      ...[...this.steps].map(({ record }) => (record.queued && record.state === "running" ? "queued" : record.state)),
      ...this.deletedSteps.values(),
    ];
    return Object.fromEntries(
      ["queued", ...runStates].map((state) => [state, states.filter((one) => one === state).length]),
    );
  }

  summary(user: string): object {
    const {
      id,
      state,
      rev,
      attempt,
      resumed,
      startedAt,
      outcome,
      cancel,
      queued,
      parent,
      noReturnAttempt,
      settings: { controllers: _controllers, queue_timeout: queueTimeout, ...settings },
    } = this.record;
    const control = {
      cancelable: isCancelableIn(this.record, this.parent?.record),
      cancel_requested: cancel !== undefined,
      cancelled_by: cancel?.user,
      can_control: this.#isControlledBy(user),
      no_return_attempt: noReturnAttempt,
    };
    const job = {
      queued,
      queue_timeout: queueTimeout && durationOf(queueTimeout),
      parent,
      children: this.hasSteps ? this.#countSteps() : undefined,
    };
    const retry = {
      job: this.record.job,
      retries: this.record.retries,
      retry_at: queued && this.record.release?.retryAt,
    };
    return {
      id,
      conversation: this.conversation,
      state,
      rev,
      attempt,
      resumed,
      ...settings,
      started_at: startedAt,
      taken_at: this.record.takenAt,
      ended_at: outcome?.ended_at,
      ...control,
      ...job,
      ...retry,
    };
  }

  /** Describes the job of this run and its steps. After the parent's end, an open step stands for it. */
  outline(user: string): Outline {
    const { id, state, settings, queued } = this.record;
    const steps = this.openSteps;
    const standIn = hasEnded(state)
      ? (steps.find(({ record }) => record.state === "waiting") ?? steps.at(-1))
      : undefined;
    if (standIn) return standIn.outline(user);
    const open = [this, ...steps].flatMap((run) =>
      [...run.record.questions.values()].flatMap((question) => (question.state === "open" ? [{ run, question }] : [])),
    );
    const newest = open.toSorted((a, b) => a.question.asked_at.getTime() - b.question.asked_at.getTime()).at(-1);
    const step = newest?.run === this ? undefined : newest?.run.record;
    const asked = {
      waiting_step: step?.id,
      can_answer: (newest?.question.approvers ?? step?.settings.controllers)?.includes(user),
    };
    const run = {
      id,
      state: newest ? "waiting" : state,
      title: settings.title ?? "",
      can_control: this.#isControlledBy(user),
      queued,
      ...asked,
    };
    return {
      run,
      question: newest?.question.text,
      text: this.#written && this.#parts.get(this.#written.part),
      sequence: this.#written?.sequence ?? 0,
    };
  }

  snapshot(user: string, withParts: boolean): object {
    const { last, epoch } = this.#publisher.stream;
    const parts = withParts ? Object.fromEntries(this.#parts) : undefined;
    const questions = Object.fromEntries(
      [...this.record.questions].map(([id, question]) => [
        id,
        { ...question, can_answer: question.approvers?.includes(user) },
      ]),
    );
    const outcome = { failed_attempts: this.#failures, error: this.record.release?.error, ...this.record.outcome };
    return { ...this.summary(user), ...outcome, questions, parts, progress: this.#progress, up_to_seq: last, epoch };
  }
}

/** A duration as the server writes it, such as `24h0m0s`. */
function durationOf(given: string): string {
  const millis = millisOf(given);
  if (millis < 1_000) return `${millis}ms`;
  const hours = Math.floor(millis / 3_600_000);
  const minutes = Math.floor(millis / 60_000) % 60;
  const seconds = (millis % 60_000) / 1_000;
  if (hours > 0) return `${hours}h${minutes}m${seconds}s`;
  return minutes > 0 ? `${minutes}m${seconds}s` : `${seconds}s`;
}
