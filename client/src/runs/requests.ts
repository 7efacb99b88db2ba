// The requests that a user may make about the runs of one conversation.

import { bad, check, isSequence, shown } from "../checks.ts";
import type { Client } from "../client.ts";
import { RequestError, StatuswireError } from "../errors.ts";
import type { Place } from "../recovery.ts";
import { fieldsOf, isConversationId } from "../status.ts";
import { invalidReply, readParts, readRun, readSummary, type Run, type RunState, runStates, type RunSummary, withText } from "./run.ts";

export interface ListOptions {
  /** Only runs in these states. Default all. */
  readonly states?: readonly RunState[] | undefined;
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

/** The server's codes by `err_code`: docs/reference/errors.md. */
const codes: Readonly<Record<number, string>> = {
  20301: "run_not_found",
  20302: "run_ended",
  20303: "run_not_cancelable",
  20304: "question_not_found",
  20305: "question_closed",
  20307: "bad_answer",
};

export const isNotFound = (error: unknown): boolean => (error as StatuswireError | undefined)?.code === "run_not_found";

/** Returns the id of a run or a question. As for conversations, it may be given as a whole number. */
export function checkId(what: string, given: string): string {
  const id = Number.isInteger(given) ? `${given}` : given;
  if (!isConversationId(id)) bad(`${shown(id)} is not a valid ${what} id: use 1 to 128 of A-Z, a-z, 0-9, _ and -`);
  return id;
}

export function checkList({ states, limit }: ListOptions, maxLimit: number): void {
  check("states", states, Array.isArray(states) && states.every((state) => runStates.includes(state)), `an array of ${runStates.join(", ")}`);
  check("limit", limit, isSequence(limit) && limit >= 1 && limit <= maxLimit, `an integer from 1 to ${maxLimit}`);
}

export class RunRequests {
  readonly #client: Client;
  readonly conversation: string;

  constructor(client: Client, conversation: string) {
    this.#client = client;
    this.conversation = client.conversation(conversation).id;
  }

  async get(id: string, withParts: boolean): Promise<Snapshot> {
    const request = { op: "get", run: checkId("run", id) };
    const first = await this.#send(withParts ? request : { ...request, parts: false });
    const run = readRun(first);
    let { parts } = run;
    for (let cursor = first.more; typeof cursor === "string"; ) {
      const page = await this.#send({ ...request, cursor });
      for (const [part, text] of Object.entries(readParts(page))) parts = withText(parts, part, text);
      cursor = page.more;
    }
    const place = { epoch: typeof first.epoch === "string" ? first.epoch : undefined, after: isSequence(first.up_to_seq) ? first.up_to_seq : 0, seen: {} };
    return { run: { ...run, parts }, place };
  }

  async list(options: ListOptions): Promise<RunPage> {
    checkList(options, maxPageSize);
    const { runs, next } = await this.#send({ op: "list", state: options.states?.join() || undefined, limit: options.limit, cursor: options.cursor });
    if (!Array.isArray(runs)) throw invalidReply();
    return { runs: runs.map(readSummary), next: typeof next === "string" ? next : undefined };
  }

  async cancel(id: string): Promise<void> {
    readSummary(await this.#send({ op: "cancel", run: checkId("run", id) }));
  }

  async answer(id: string, question: string, value: unknown): Promise<void> {
    const json = jsonOf(value);
    // The server counts the bytes. This check keeps a huge value from closing the connection.
    if (json === "null" || json.length > maxAnswerBytes) bad(`the answer is ${shown(value)}: expected a JSON value other than null, of at most ${maxAnswerBytes} bytes`);
    readSummary(await this.#send({ op: "answer", run: checkId("run", id), question: checkId("question", question), value }));
  }

  async #send(request: object): Promise<Record<string, unknown>> {
    try {
      return fieldsOf(await this.#client.request(`edge.${this.conversation}.run`, JSON.stringify(request)));
    } catch (error) {
      const code = error instanceof StatuswireError ? codes[error.errCode ?? 0] : undefined;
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
