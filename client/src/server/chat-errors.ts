// Keeps the text of a chat's errors from users, unless the application has marked it.

import type { Chunk } from "../ai/format.ts";
import { fieldsOf } from "../status.ts";
import { textOf } from "./failure.ts";
import { report } from "./source.ts";

const typesWithErrorText = new Set(["error", "tool-input-error", "tool-output-error"]);

/** The errors of one turn. */
export class ChatErrors {
  readonly #onError: (error: unknown) => string;
  readonly #hidesChunks: boolean;
  /** The texts for users that `explain` has returned. */
  readonly #marked = new Set<string>();
  /** The errors whose chunks have not arrived yet, oldest first. */
  readonly #awaited: { readonly text: string; readonly whole: string }[] = [];

  constructor(onError: (error: unknown) => string, hidesChunks: boolean) {
    this.#onError = onError;
    this.#hidesChunks = hidesChunks;
  }

  /** For the SDK, which puts the result into a chunk and into the messages that the application saves. */
  readonly explain = (error: unknown): string => {
    const whole = textOf(error);
    // The SDK calls it once more when it reads its own `error` chunk.
    if (this.#marked.has(whole)) return whole;
    const text = report(this.#onError, error);
    this.#marked.add(text);
    this.#awaited.push({ text, whole });
    return text;
  };

  /** Returns the chunk for users, and the whole text of its error if it has one. */
  take(given: Chunk): { readonly chunk: Chunk; readonly whole?: string } {
    if (!typesWithErrorText.has(given.type)) return { chunk: given };
    const text = String(fieldsOf(given).errorText);
    const index = this.#awaited.findIndex((error) => error.text === text);
    const [explained] = index < 0 ? [] : this.#awaited.splice(index, 1);
    const whole = explained?.whole ?? text;
    if (!this.#hidesChunks || this.#marked.has(text)) return { chunk: given, whole };
    const fields = given.type === "error" ? { type: "error" } : given;
    const chunk = { ...fields, errorText: report(this.#onError, new Error(text)) };
    return { chunk, whole };
  }
}
