// Builds the assistant's message of one attempt at a turn, with the SDK's own reducer.

import { readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";
import type { Run } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import { inputOf } from "../turns/turn.ts";
import { withoutId } from "./message.ts";
import { ChunkReader } from "./reader.ts";
import { beginningOf, isTelling, messageIdOf, type Previous, sentMessageOf } from "./replay.ts";

/** A data part that follows each batch of chunks, to see when the reducer has taken them all. It is never shown. */
const mark = "data-statuswire-mark";

export class Answer {
  readonly #reader = new ChunkReader({ isForMessage: true });
  readonly #previous: Previous;
  #held: UIMessageChunk[] = []; // until it is known which message they belong to
  #reducer:
    | {
        readonly input: ReadableStreamDefaultController<UIMessageChunk>;
        readonly output: ReadableStreamDefaultReader<UIMessage>;
      }
    | undefined;
  #marks = 0;
  #run: Run | undefined;
  /** Undefined while there is nothing to show. */
  message: UIMessage | undefined;
  /** The stored chunks are invalid. `message` has what came before. */
  error: Error | undefined;

  constructor(previous: Previous) {
    this.#previous = previous;
  }

  isVoid(run: Run): boolean {
    return this.#reader.isVoid(run);
  }

  /** One call at a time. */
  async update(run: Run): Promise<void> {
    if (run === this.#run || this.error !== undefined) return;
    this.#run = run;
    try {
      this.#held.push(...this.#reader.read(run));
      if (this.#reducer !== undefined || (await this.#open(run))) await this.#reduce(this.#held.splice(0));
    } catch (error) {
      this.error = error as Error;
    }
  }

  async #open(run: Run): Promise<boolean> {
    if (!isTelling(this.#held) && !this.#held.some(({ type }) => type.startsWith("data-"))) return false;
    const sent = sentMessageOf(run);
    const beginning = inputOf(run) === undefined ? await beginningOf(run, this.#held, this.#previous) : undefined;
    const message: UIMessage =
      sent?.role === "assistant"
        ? sent
        : { id: beginning?.id ?? messageIdOf(run, this.#held), role: "assistant", parts: [] };
    this.#held.unshift(...(beginning?.chunks ?? []));
    let input!: ReadableStreamDefaultController<UIMessageChunk>;
    const stream = new ReadableStream<UIMessageChunk>({ start: (controller) => void (input = controller) });
    this.#reducer = {
      input,
      output: readUIMessageStream({ message, stream, onError: (error) => (this.error = error as Error) }).getReader(),
    };
    return true;
  }

  async #reduce(chunks: readonly UIMessageChunk[]): Promise<void> {
    if (chunks.length === 0 || this.#reducer === undefined) return;
    const { input, output } = this.#reducer;
    const count = ++this.#marks;
    // The run reports an error itself, and the message has its id.
    for (const chunk of chunks) if (chunk.type !== "error") input.enqueue(withoutId(chunk));
    input.enqueue({ type: mark, id: "", data: count });
    for (let next = await output.read(); !next.done; next = await output.read()) {
      const { parts } = next.value;
      this.message = { ...next.value, parts: parts.filter(({ type }) => type !== mark) };
      if (parts.some((part) => part.type === mark && fieldsOf(part).data === count)) return;
    }
  }
}
