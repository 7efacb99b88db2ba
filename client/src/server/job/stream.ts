// Writes a whole stream to a part. Models' SDKs end a stream without an error when its signal aborts,
// so only its reader can tell that the text was cut.

import { bad } from "../../checks.ts";
import { unlessAborted } from "../../deferred.ts";
import { fieldsOf } from "../../status.ts";
import type { Delivery } from "./delivery.ts";
import type { StreamOptions, TextSource } from "./types.ts";

export async function writeStream<T>(
  delivery: Delivery,
  source: TextSource<T> | PromiseLike<TextSource<T>>,
  options: StreamOptions<T>,
): Promise<string> {
  const pieces = piecesOf(source, options.text);
  let whole = "";
  try {
    for (;;) {
      const next = await unlessAborted(pieces.next(), delivery.signal);
      if (next.done || delivery.signal.aborted) return whole;
      delivery.output.write(options.part ?? "answer", next.value);
      whole += next.value;
    }
  } finally {
    pieces.return().catch(() => {}); // not awaited, because a stream may ignore the signal
    delivery.checkFinished();
  }
}

async function* piecesOf<T>(
  given: TextSource<T> | PromiseLike<TextSource<T>>,
  textOf: StreamOptions<T>["text"],
): AsyncGenerator<string, void> {
  const source = await given;
  const { fullStream } = fieldsOf(source);
  const read = textOf ?? (fullStream ? textOfPart : textOfChunk);
  const decoder = new TextDecoder();
  for await (const item of (fullStream ?? source) as AsyncIterable<T>) {
    if (fullStream) checkPart(item);
    const piece = read(item) ?? "";
    if (typeof piece === "string") yield piece;
    else if (ArrayBuffer.isView(piece)) yield decoder.decode(piece as Uint8Array, { stream: true });
    else bad("the stream has items that are not text: pass the option text, a function that returns an item's text");
  }
  yield decoder.decode();
}

/** The AI SDK reports a failure as a part of `fullStream`, and leaves it out of `textStream`. */
function checkPart(part: unknown): void {
  const { type, error } = fieldsOf(part);
  if (type === "error") throw error;
  if (type === "abort") throw new Error("the model's stream was aborted");
}

function textOfPart(part: unknown): unknown {
  const { type, text } = fieldsOf(part);
  return type === "text-delta" ? text : "";
}

/** Reads a chunk of OpenAI's completions, and returns any other item as it is. */
function textOfChunk(item: unknown): unknown {
  const { choices } = fieldsOf(item);
  if (!Array.isArray(choices)) return item;
  const { delta, text } = fieldsOf(choices.find((choice) => !fieldsOf(choice).index));
  return fieldsOf(delta).content ?? text;
}
