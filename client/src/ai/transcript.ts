// A chat's messages as a function of its turns, so that every tab computes the same ones.

import type { UIMessage } from "ai";
import { hasEnded, type Run } from "../runs/run.ts";
import { isChanges, isEditId, namesMessage, withChanges } from "../turns/changes.ts";
import type { TurnsView } from "../turns/follower.ts";
import { approvalRunOf, errorOf, inputPart } from "../turns/turn.ts";
import { Answer } from "./answer.ts";
import { toolPartsOf } from "./approvals.ts";
import { incompleteCauseOf, withIncomplete } from "./incomplete.ts";
import { concluded, withDecisions } from "./parts.ts";
import { requestOf, type StoredRequest } from "./replay.ts";

export interface Messages<M> {
  readonly messages: M[];
  /** Why the last turn has no whole answer. */
  readonly error: Error | undefined;
  /** A turn follows a message that is not here, so it may have edited one that is not here either. */
  readonly needsEarlier: boolean;
}

interface Entry {
  answer: Answer;
  input?: string | undefined;
  request?: StoredRequest;
  /** The answer's message as it is shown, and what it was made from. */
  shown?: { readonly from: UIMessage; readonly cause: string | undefined; readonly message: UIMessage };
}

function shownOf(entry: Entry, run: Run): UIMessage | undefined {
  const from = entry.answer.message;
  if (from === undefined) return undefined;
  const cause = incompleteCauseOf(run);
  if (entry.shown?.from !== from || entry.shown.cause !== cause) {
    entry.shown = { from, cause, message: withIncomplete(withDecisions(from), cause) };
  }
  return entry.shown.message;
}

export class Transcript<M extends UIMessage> {
  readonly #history: readonly M[];
  readonly #entries = new Map<string, Entry>(); // by run
  #turns: readonly Run[] = [];
  #last: Promise<unknown> = Promise.resolve();

  /** `history` is what the application has stored. Turns replace it from the first message that they have too. */
  constructor(history: readonly M[]) {
    this.#history = history;
  }

  /** A message is the same object for as long as it does not change. */
  of(view: TurnsView): Promise<Messages<M>> {
    const computed = this.#last.then(() => this.#compute(view));
    this.#last = computed;
    return computed;
  }

  /** Whether it has shown one of these very runs. */
  hasAnyOf(turns: readonly Run[]): boolean {
    return turns.some(({ id, startedAt }) => this.#turns.some((own) => own.id === id && +own.startedAt === +startedAt));
  }

  async #compute({ turns, approvals }: TurnsView): Promise<Messages<M>> {
    this.#turns = turns;
    const last = turns.at(-1);
    let messages: UIMessage[] = [...this.#history];
    const indexOf = ({ id, role }: UIMessage): number =>
      messages.findLastIndex((message) => message.id === id && message.role === role);
    let needsEarlier = false;
    for (const run of turns) {
      const entry = await this.#update(run);
      const { request } = entry;
      const message = shownOf(entry, run);
      const sent = request?.sent;
      if (request && sent && indexOf(sent) < 0 && !messages.some(({ id }) => namesMessage(run.id, id))) {
        const isEdit = isEditId(run.id) && sent.role === "user" && !isChanges(request.changes);
        const previous = messages.findLastIndex(({ id }) => id === request.follows);
        needsEarlier ||= run !== turns[0] && previous < 0 && (isEdit || request.follows !== undefined);
        if (isEdit) messages = previous < 0 ? this.#savedOf(messages) : messages.slice(0, previous + 1);
      }
      // An edit, a regeneration and a continuation each send a message that is there already.
      if (request && sent) {
        messages = [
          ...withChanges(messages.slice(0, indexOf(sent) < 0 ? undefined : indexOf(sent)), run.id, request),
          sent,
        ];
      }
      if (message === undefined || message.parts.every(({ type }) => type === "step-start")) continue;
      // Without an input, an old answer may be in the history under another id.
      const isMissing =
        sent !== undefined ||
        this.#history.length === 0 ||
        (run === last && (!hasEnded(run.state) || messages.at(-1)?.role === "user"));
      const index = indexOf(message);
      if (index >= 0 && (sent === undefined || index === messages.length - 1)) messages[index] = message;
      else if (isMissing) messages.push(message);
      if (approvalRunOf(run) !== undefined) messages = this.#withSequel(messages);
    }
    const mayContinue =
      last === undefined ||
      approvals !== undefined ||
      last.state === "completed" ||
      (!hasEnded(last.state) && !last.cancelRequested);
    return {
      messages: messages.map((message, index) =>
        mayContinue && index === messages.length - 1 ? message : concluded(message),
      ) as M[],
      error: last && (errorOf(last) ?? this.#entries.get(last.id)?.answer.error),
      needsEarlier,
    };
  }

  /**
   * A turn that asked for approvals is kept with its approval run, and may outlast the turns after it.
   * So the saved messages that follow its answer stay, unless this page has seen their deletion.
   */
  #withSequel(messages: UIMessage[]): UIMessage[] {
    const index = this.#history.findLastIndex(({ id }) => id === messages.at(-1)?.id);
    const sequel = index < 0 ? [] : this.#history.slice(index);
    const isWaiting = toolPartsOf(sequel[0]).some(({ state }) => String(state).startsWith("approval-"));
    const hasDeletion = [...this.#entries.keys()].some((id) => !this.#turns.some((turn) => turn.id === id));
    if (sequel.length === 0 || hasDeletion || (sequel.length === 1 && isWaiting)) return messages;
    return [...messages.slice(0, -1), ...sequel];
  }

  /** What an edit leaves if its message is older than every turn here: the turns all came after that message. */
  #savedOf(messages: readonly UIMessage[]): UIMessage[] {
    const saved = new Set(this.#history.map(({ id }) => id));
    return messages.filter(({ id }) => saved.has(id));
  }

  async #update(run: Run): Promise<Entry> {
    const previous = async ({ id }: Run): Promise<Run | undefined> =>
      this.#turns.find((_, index) => this.#turns[index + 1]?.id === id);
    const entry = this.#entries.get(run.id) ?? { answer: new Answer(previous) };
    this.#entries.set(run.id, entry);
    if (entry.answer.isVoid(run)) entry.answer = new Answer(previous);
    // A restart empties the input for a moment.
    const request = entry.input === run.parts[inputPart] ? undefined : requestOf(run);
    if (request?.sent !== undefined) entry.request = request;
    entry.input = run.parts[inputPart];
    await entry.answer.update(run);
    return entry;
  }
}
