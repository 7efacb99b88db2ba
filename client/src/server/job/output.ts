// Buffers a job's text, log, progress and statuses. No write waits or throws, and memory is bounded.

import { bad, shown } from "../../checks.ts";
import { checkId } from "../../runs/ids.ts";
import type { OutgoingStatus } from "../api.ts";
import { Outbox } from "../outbox.ts";
import { shortened } from "../text.ts";
import { MergeWindow } from "../window.ts";
import { Answers } from "./answers.ts";
import type { Attempt } from "./attempt.ts";
import { Log, logPart } from "./log.ts";
import { gapNotice, Sender } from "./sender.ts";
import type { JobOptions } from "./types.ts";

const defaultBufferLength = 16 * 2 ** 20;
/** Of the JSON of the statuses that wait. */
const maxStatusesLength = 2 ** 20;
const maxProgressBytes = 4_096;
const progressMillis = 100;

export class Output {
  readonly answers = new Answers((part, text) => this.write(part, text, true));
  readonly #sender: Sender;
  readonly #outbox: Outbox;
  readonly #category: string;
  readonly #maxLength: number;
  readonly #log = new Log();
  /** The parts that end with the notice of a full buffer. */
  readonly #gaps = new Set<string>();
  readonly #progressWindow = new MergeWindow(progressMillis);
  #progress: OutgoingStatus | undefined;
  #isSendingProgress = false;
  #statusesLength = 0;
  #isClosed = false;

  constructor(
    attempt: Attempt,
    retryMillis: number,
    { category = "engine", flushMillis, bufferLength = defaultBufferLength }: JobOptions,
  ) {
    this.#sender = new Sender(attempt, retryMillis);
    this.#category = category;
    this.#maxLength = bufferLength;
    // The outbox would give up at an error or an overflow, so it gets to see neither.
    this.#outbox = new Outbox(
      (status, batchMillis) =>
        this.#sender.send(status, batchMillis).then(() => ({ flush_ms: this.#sender.flushMillis })),
      () => {},
      { flushMillis, bufferLength: Infinity },
    );
  }

  /** The length of all that waits to be stored. */
  get length(): number {
    return this.#outbox.length + this.#statusesLength;
  }

  write(name: string | number, text: string, replace = false): void {
    this.#accept(() => {
      if (typeof text !== "string") bad(`a part takes strings, not ${shown(text)}`);
      this.#buffer(checkId("part", name), name === logPart && !replace ? this.#log.add(text) : text, replace);
      if (text || replace) this.answers.noteWrite(String(name), replace);
    });
  }

  log(line: string): void {
    this.#accept(() => this.write(logPart, String(line).replace(/\n?$/, "\n")));
  }

  progress(text: string, step?: number, total?: number): void {
    this.#accept(() => {
      this.#progress = {
        category: "progress",
        text: shortened(text, maxProgressBytes) as string,
        metadata: { step, total_steps: total },
      };
      if (!this.#isSendingProgress) void this.#paceProgress();
    });
  }

  publish(status: OutgoingStatus): void {
    this.#accept(() => {
      const json = JSON.stringify({ ...status }); // the caller may change its object before it is sent
      if (this.#statusesLength + json.length > maxStatusesLength) {
        bad("too many statuses wait for the server", "buffer_full");
      }
      this.#statusesLength += json.length;
      void this.#outbox.publish(JSON.parse(json) as OutgoingStatus).then(() => (this.#statusesLength -= json.length));
    });
  }

  /** Resolves when everything so far is stored or dropped. */
  async flush(): Promise<void> {
    await Promise.all([this.#sendProgress(), this.#outbox.flush()]);
    await this.#sender.markGaps();
  }

  /** Later writes are ignored. */
  close(): void {
    this.answers.close();
    this.#accept(() => this.#buffer(logPart, this.#log.rest(), false));
    this.#isClosed = true;
    this.#progressWindow.end();
  }

  #accept(write: () => void): void {
    try {
      if (!this.#isClosed) write();
    } catch (error) {
      this.#sender.warn(error);
    }
  }

  #buffer(name: string, text: string, replace: boolean): void {
    // After a gap, a part waits for plenty of space, so that it does not alternate between text and notices.
    const waitsForSpace = this.#gaps.has(name) && this.#outbox.length > this.#maxLength / 2;
    if (!replace && (text === "" || waitsForSpace)) return;
    const part = this.#outbox.part(name, this.#category);
    const put = replace ? part.replace : part.writer.write;
    this.#gaps.delete(name);
    if (this.#outbox.makeSpace(text.length, replace ? name : undefined, this.#maxLength) <= this.#maxLength) {
      return put(text);
    }
    put(`${text.slice(0, Math.max(this.#maxLength - this.#outbox.length, 0))}\n${gapNotice}`);
    this.#gaps.add(name);
    this.#sender.warn("more text waits for the server than bufferLength allows");
  }

  async #paceProgress(): Promise<void> {
    this.#isSendingProgress = true;
    while (this.#progress) {
      this.#progressWindow.begin();
      await Promise.all([this.#sendProgress(), this.#progressWindow.due()]);
    }
    this.#isSendingProgress = false;
  }

  async #sendProgress(): Promise<void> {
    const status = this.#progress;
    this.#progress = undefined;
    if (status) await this.#outbox.publish(status);
  }
}
