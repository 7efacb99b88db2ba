// Writes a whole stream to a part. Models' SDKs end a stream without an error when its signal aborts or a gateway
// closes it, so only its reader can tell that the text was cut.

import { bad } from "../../checks.ts";
import { unlessAborted } from "../../deferred.ts";
import { fieldsOf } from "../../status.ts";
import type { Delivery } from "./delivery.ts";
import { Ending } from "./ending.ts";
import { streamError } from "./model-events.ts";
import { ModelRetries } from "./model-retries.ts";
import type { Job, StreamOptions, TextSource } from "./types.ts";

const cutMessage = "the model's stream was closed before its ending";
const notTextMessage =
  "the stream has items that are not text: pass the option text, a function that returns an item's text";

/** What is known of a stream when it has ended. */
interface Summary {
  /** All pieces, without those of the tries that the SDK has repeated. */
  readonly text: string;
  readonly isCut: boolean;
  readonly ending: Ending;
}

export async function writeStream<T>(
  delivery: Delivery,
  getRun: Job["get"],
  source: TextSource<T> | PromiseLike<TextSource<T>>,
  options: StreamOptions<T>,
): Promise<string> {
  const { attempt, output, signal } = delivery;
  const part = options.part ?? "answer";
  const pieces = piecesOf(source, options);
  let written = "";
  try {
    for (;;) {
      const next = await unlessAborted(pieces.next(), signal);
      if (signal.aborted) return written;
      if (!next.done) {
        output.write(part, next.value);
        written += next.value;
        continue;
      }
      const { text, isCut } = next.value;
      if (isCut && options.requireEnd) throw streamError("stream_cut", cutMessage);
      for (const warning of warningsOf(next.value, options)) attempt.warn(warning);
      if (text !== written) output.write(part, corrected((await getRun()).parts[part] ?? "", written, text), true);
      return text;
    }
  } finally {
    pieces.return(undefined as never).catch(() => {}); // not awaited, because a stream may ignore the signal
    delivery.checkFinished();
  }
}

function* warningsOf<T>({ isCut, ending }: Summary, { requireEnd, text }: StreamOptions<T>): Generator<string> {
  if (isCut) yield `${cutMessage}, so the text may be cut: with requireEnd, that is an error`;
  if (requireEnd && ending.isUnknown) yield "requireEnd cannot check this stream, so the text may be cut";
  if (ending.earlyReason) yield `the model has stopped its answer early, with the reason ${ending.earlyReason}`;
  if (ending.hasErrorForm) yield "an item looks like an error, but it may be the application's own";
  if (ending.hasIgnoredText && !text)
    yield "the text of items in a second format is missing: pass the option text to write it";
}

/** The part may also have text from before the stream, or from an earlier attempt. */
function corrected(stored: string, written: string, text: string): string {
  const start = stored.lastIndexOf(written);
  if (start < 0) throw streamError("stream_failed", "the model has begun again, and its first text cannot be removed");
  return stored.slice(0, start) + text + stored.slice(start + written.length);
}

async function* piecesOf<T>(
  given: TextSource<T> | PromiseLike<TextSource<T>>,
  options: StreamOptions<T>,
): AsyncGenerator<string, Summary> {
  const source = await given;
  const { fullStream } = fieldsOf(source);
  const ending = new Ending(Boolean(fullStream));
  const retries = new ModelRetries();
  const decoder = new TextDecoder();
  let written = "";
  for await (const item of (fullStream ?? source) as AsyncIterable<T>) {
    const { text: ownText, aiPart } = ending.read(item);
    retries.note(aiPart, written.length);
    const piece = decoded(options.text ? options.text(item) : ownText, decoder);
    written += piece;
    yield piece;
  }
  if (ending.isUnreadable && !options.text) bad(notTextMessage);
  ending.close();
  const rest = decoder.decode();
  yield rest;
  const steps = fullStream && (await Promise.resolve(fieldsOf(source).steps).catch(() => {}));
  // Without an item, only the controller shows that the stream is OpenAI's or Anthropic's.
  const isModels = (): boolean => options.requireEnd === true || fieldsOf(source).controller instanceof AbortController;
  return {
    text: retries.withoutFailedTries(written + rest, steps),
    isCut: ending.isMissing || (ending.isEmpty && isModels()),
    ending,
  };
}

function decoded(piece: unknown, decoder: InstanceType<typeof TextDecoder>): string {
  if (piece === undefined || piece === null) return "";
  if (typeof piece === "string") return piece;
  if (ArrayBuffer.isView(piece)) return decoder.decode(piece as Uint8Array, { stream: true });
  return bad(notTextMessage);
}
