// Stores a job's statuses without ever failing. Where the server rejects or has lost text, the part says so.

import { RequestError } from "../../errors.ts";
import { randomId } from "../../id.ts";
import { type Calls, type OutgoingStatus, type Reply, type RunFields } from "../api.ts";
import { StorageFullError } from "../storage-full.ts";
import type { Attempt } from "./attempt.ts";
import { logPart } from "./log.ts";

export const gapNotice = "[… text is missing here]\n";
const cutNotice = "\n[… the text is cut here]\n";

type Outgoing = OutgoingStatus & RunFields;

export class Sender {
  /** The field `flush_ms` of the last acknowledgement. */
  flushMillis: unknown;
  readonly #attempt: Attempt;
  readonly #retryMillis: number;
  /** The category of each part that this worker has stored text in. */
  readonly #written = new Map<string, string>();
  /** The parts that take no more text until they are replaced. */
  readonly #cut = new Set<string>();
  /** The attempt that has the text of `#written`. */
  #number = 0;
  #marking: Promise<void> = Promise.resolve();
  #hasWarned = false;
  /** Since when full run storage has rejected statuses. */
  #rejectedSince: number | undefined;

  constructor(attempt: Attempt, retryMillis: number) {
    this.#attempt = attempt;
    this.#retryMillis = retryMillis;
  }

  async send(status: Outgoing, batchMillis?: number): Promise<void> {
    const { append: part, category, replace } = status;
    const wasCut = part !== undefined && this.#cut.has(part);
    if (wasCut && !replace) return;
    const isStored = await this.#store(status, batchMillis, () => this.markGaps());
    if (part === undefined) return;
    if (isStored) return void this.#cut.delete(part);
    this.#cut.add(part);
    if (wasCut || (await this.#store({ category, append: part, text: cutNotice }))) return;
    await this.#store({
      category: "info",
      text: `The text of ${JSON.stringify(part)} is incomplete, because the server did not accept all of it.`,
    });
  }

  /** A rejoin that got a higher attempt has emptied the text. */
  markGaps(): Promise<void> {
    return (this.#marking = this.#marking.then(() => this.#markGaps()));
  }

  /** Only the first problem is logged, because a loop would repeat it. */
  warn(error: unknown): void {
    if (!this.#hasWarned) this.#attempt.warn("some output is dropped", error);
    this.#hasWarned = true;
  }

  async #markGaps(): Promise<void> {
    while (this.#number !== this.#attempt.number) {
      this.#number = this.#attempt.number;
      for (const [part, category] of this.#written) await this.#store({ category, append: part, text: gapNotice });
    }
  }

  async #store(status: Outgoing, batchMillis?: number, prepare = async (): Promise<void> => {}): Promise<boolean> {
    const attempt = this.#attempt;
    const { append: part, id = randomId() } = status;
    await attempt.started;
    const overwrites = attempt.repeatsText && part !== undefined && part !== logPart && !this.#written.has(part);
    const fields: Outgoing = { ...status, id, run: attempt.id, ...(overwrites && { replace: true }) };
    try {
      const reply = await attempt.write((api) => this.#try(api, { ...fields, attempt: attempt.number }, batchMillis), {
        prepare,
      });
      this.flushMillis = reply.flush_ms;
      if (reply.cancel_requested === true) attempt.noteCancel();
      if (reply.joined === false) {
        attempt.dismiss(
          "unreported",
          new RequestError("refused", "the run no longer exists", { code: "run_not_found", errCode: 20301 }),
        );
      }
      if (part !== undefined) this.#written.set(part, status.category);
      return true;
    } catch (error) {
      if (!attempt.dismissal) this.warn(error);
      return false;
    }
  }

  /** Full run storage is the only temporary error that is given up: waiting would hold up the end that frees it. */
  async #try(api: Calls, status: Outgoing, batchMillis: number | undefined): Promise<Reply> {
    const since = this.#rejectedSince ?? Date.now();
    this.#rejectedSince = undefined;
    try {
      const reply = await api.store(this.#attempt.conversation, status, undefined, batchMillis);
      this.#attempt.sent.add(status, reply);
      return reply;
    } catch (error) {
      if (!(error instanceof StorageFullError)) throw error;
      this.#rejectedSince = since;
      throw Date.now() - since < this.#retryMillis ? error : new RequestError("refused", error.message);
    }
  }
}
