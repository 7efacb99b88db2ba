// The requests that a user may make about the runs of one conversation.

import { bad, check, isSequence, shown } from "../checks.ts";
import type { Client } from "../client.ts";
import { unlessAborted } from "../deferred.ts";
import { RequestError, StatuswireError } from "../errors.ts";
import type { Place } from "../recovery.ts";
import { fieldsOf } from "../status.ts";
import { isNotTheirs } from "../stores/access.ts";
import { hasCode, runCodeOf } from "./codes.ts";
import { checkId, isRunId } from "./ids.ts";
import {
  invalidReply,
  isDeletion,
  readParts,
  readRun,
  readSummary,
  type Run,
  type RunState,
  runStates,
  type RunSummary,
  withText,
} from "./run.ts";

export interface RunFilter {
  /** Only runs in these states. Default all. `running` includes the queued runs. */
  readonly states?: readonly RunState[] | undefined;
  /**
   * True adds the state `queued` to `states`: the runs that are `running` and have no worker.
   * Alone, it selects only those.
   */
  readonly queued?: true | undefined;
  /** Only runs with this label. */
  readonly exclusive?: string | undefined;
  /** Only the steps of this run. */
  readonly parent?: string | number | undefined;
  /** False omits steps. By default they are listed like other runs, except by `useRuns`. */
  readonly steps?: boolean | undefined;
}

export interface ListOptions extends RunFilter {
  /** 1 to 100. Default 50. */
  readonly limit?: number | undefined;
  /** The `next` of the previous page. */
  readonly cursor?: string | undefined;
}

export interface RunPage {
  /** Newest first. */
  readonly runs: readonly RunSummary[];
  /** Undefined on the last page. */
  readonly next: string | undefined;
}

/** A run with everything up to a place in the stream, and nothing after it. */
export interface Snapshot {
  readonly run: Run;
  readonly place: Place;
}

export const maxPageSize = 100;
const maxAnswerBytes = 4_096;
/** A restart or a replacement between two pages fails a get. */
const maxGetTries = 3;

export const isNotFound = (error: unknown): boolean => hasCode(error, "run_not_found");

export function checkAttempt(attempt: unknown): void {
  check("attempt", attempt, isSequence(attempt) && attempt >= 1, "an integer from 1");
}

export function checkAnswer(value: unknown): void {
  const json = jsonOf(value);
  // The server counts the bytes. This check keeps a huge value from closing the connection.
  if (json === "null" || json.length > maxAnswerBytes) {
    bad(`the answer is ${shown(value)}: expected a JSON value other than null, of at most ${maxAnswerBytes} bytes`);
  }
}

/** Validates the options and returns the fields of a `list` request. */
export function listQueryOf(options: ListOptions): Record<string, string | number | boolean | undefined> {
  checkList(options, maxPageSize);
  const { states = [], queued, exclusive, parent, steps, limit, cursor } = options;
  const state = [...states, ...(queued ? ["queued"] : [])].join() || undefined;
  return {
    state,
    exclusive,
    parent: parent === undefined ? undefined : `${parent}`,
    steps: steps === false ? false : undefined,
    limit,
    cursor,
  };
}

/** Whether a list with this filter has the run. */
export function isSelected(
  run: Pick<RunSummary, "state" | "exclusive"> & {
    readonly queued?: boolean | undefined;
    readonly parent?: string | undefined;
  },
  { states = [], queued, exclusive, parent, steps }: RunFilter,
): boolean {
  const hasState =
    (states.length === 0 && !queued) ||
    states.includes(run.state) ||
    (queued === true && run.queued === true && run.state === "running");
  const hasLabel = exclusive === undefined || exclusive === run.exclusive;
  return hasState && hasLabel && hasParent(run.parent, { parent, steps });
}

/** Whether a list with this filter may have runs with this parent. */
export const hasParent = (given: string | undefined, { parent, steps }: RunFilter): boolean =>
  parent === undefined ? steps !== false || given === undefined : `${parent}` === given;

export function checkList({ states, queued, exclusive, parent, steps, limit }: ListOptions, maxLimit: number): void {
  check("queued", queued, queued === true, "true");
  check("steps", steps, typeof steps === "boolean", "true or false");
  if (parent !== undefined) checkId("run", parent);
  if (parent !== undefined && steps === false) bad("parent selects steps, and `steps: false` omits them: use only one");
  check("exclusive", exclusive, isRunId(exclusive), "the label of exclusive runs");
  check(
    "states",
    states,
    Array.isArray(states) && states.every((state) => runStates.includes(state)),
    `an array of ${runStates.join(", ")}; for queued runs, use the option queued`,
  );
  check("limit", limit, isSequence(limit) && limit >= 1 && limit <= maxLimit, `an integer from 1 to ${maxLimit}`);
}

export class RunRequests {
  readonly #client: Client;
  readonly conversation: string;

  constructor(client: Client, conversation: string) {
    this.#client = client;
    this.conversation = client.conversation(conversation).id;
  }

  async get(id: string | number, withParts: boolean | "tail", signal?: AbortSignal): Promise<Snapshot> {
    const request = { op: "get", run: checkId("run", id) };
    for (let tries = 1; ; tries++) {
      const first = await this.#getFirstPage(request, withParts, signal);
      const run = readRun(first);
      const place = {
        epoch: typeof first.epoch === "string" ? first.epoch : undefined,
        after: isSequence(first.up_to_seq) ? first.up_to_seq : 0,
        seen: {},
      };
      try {
        return { run: { ...run, parts: await this.#withLaterPages(request, run.parts, first.more, signal) }, place };
      } catch (error) {
        if ((error as StatuswireError).kind !== "unavailable" || tries === maxGetTries) throw error;
      }
    }
  }

  #getFirstPage(request: object, withParts: boolean | "tail", signal?: AbortSignal): Promise<Record<string, unknown>> {
    if (withParts === "tail") return this.#send({ ...request, tail: true }, signal);
    return this.#send(withParts ? request : { ...request, parts: false }, signal);
  }

  async #withLaterPages(
    request: object,
    parts: Run["parts"],
    cursor: unknown,
    signal?: AbortSignal,
  ): Promise<Run["parts"]> {
    while (typeof cursor === "string") {
      const page = await this.#getLaterPage({ ...request, cursor }, signal);
      for (const [part, text] of Object.entries(readParts(page))) parts = withText(parts, part, text);
      cursor = page.more;
    }
    return parts;
  }

  /** A caller with a signal waits for the next connection, so that the earlier pages are not downloaded again. */
  async #getLaterPage(request: object, signal?: AbortSignal): Promise<Record<string, unknown>> {
    for (;;) {
      try {
        return await this.#send(request, signal);
      } catch (error) {
        if (!signal || (error as StatuswireError).kind !== "connection_lost") throw error;
        await unlessAborted(this.#client.connected, signal);
      }
    }
  }

  /**
   * What the history after a place reports as deleted: a missing run, or its conversation. A gap counts as the
   * run's deletion, whose event may have been in it. Nothing if the history cannot be read.
   */
  async findDeletion(id: string, after: Place, signal: AbortSignal): Promise<"run" | "conversation" | undefined> {
    let found: "conversation" | undefined;
    const onDeleted = (): void => void (found = "conversation");
    let hasGap = false;
    const onTruncated = (): void => void (hasGap = true);
    try {
      for await (const status of this.#client
        .conversation(this.conversation)
        .history({ categories: ["workflow"], after, signal, onDeleted, onTruncated })) {
        if (found) break;
        if (status.run === id && isDeletion(status)) return "run";
      }
    } catch (error) {
      // Access ends with a deletion. After any other error, the caller still knows that the run is missing.
      if (isNotTheirs(error)) return "conversation";
    }
    return found ?? (hasGap ? "run" : undefined);
  }

  async list(options: ListOptions, signal?: AbortSignal): Promise<RunPage> {
    const { runs, next } = await this.#send({ op: "list", ...listQueryOf(options) }, signal);
    if (!Array.isArray(runs)) throw invalidReply();
    return { runs: runs.map(readSummary), next: typeof next === "string" ? next : undefined };
  }

  async cancel(id: string | number): Promise<void> {
    readSummary(await this.#send({ op: "cancel", run: checkId("run", id) }));
  }

  /** `attempt` is the one that the user saw. */
  async answer(
    id: string | number,
    question: string | number,
    value: unknown,
    attempt: number | undefined,
  ): Promise<void> {
    checkAnswer(value);
    checkAttempt(attempt);
    const request = { op: "answer", run: checkId("run", id), question: checkId("question", question), value };
    readSummary(await this.#send({ ...request, attempt }));
  }

  async #send(request: object, signal?: AbortSignal): Promise<Record<string, unknown>> {
    try {
      return fieldsOf(await this.#client.request(`edge.${this.conversation}.run`, JSON.stringify(request), signal));
    } catch (error) {
      const code = error instanceof StatuswireError ? runCodeOf(error.errCode) : undefined;
      if (code === undefined) throw error;
      const { message, errCode } = error as StatuswireError;
      throw new RequestError("refused", message, { code, errCode });
    }
  }
}

/** "null" for a value that JSON cannot hold. */
function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value) ?? "null";
  } catch {
    return "null";
  }
}
