// Fits UTF-16 text into the server's limits, which count bytes of JSON.

import { sha256Of } from "./digest.ts";

/** The server cuts titles and questions further. This only keeps the request within its size limit. */
export const maxTextBytes = 32_768;

export const wellFormed = (text: string): string => text.replace(/\p{Surrogate}/gu, "\ufffd");

/** The longest beginning of well-formed text whose JSON string has at most `maxBytes`. It ends at a character. */
export function prefixWithin(text: string, maxBytes: number): string {
  if (text.length * 6 + 2 <= maxBytes) return text;
  let [bytes, length] = [2, 0];
  for (const character of text) {
    bytes += jsonBytesOf(character);
    if (bytes > maxBytes) break;
    length += character.length;
  }
  return text.slice(0, length);
}

function jsonBytesOf(character: string): number {
  const code = character.codePointAt(0) ?? 0;
  if (code < 0x20 || character === '"' || character === "\\") return JSON.stringify(character).length - 2;
  if (code < 0x80) return 1;
  if (code < 0x800) return 2;
  return code < 0x10000 ? 3 : 4;
}

/** Cuts a string; returns any other value as it is. */
export const shortened = (value: unknown, maxBytes: number): unknown =>
  typeof value === "string" ? prefixWithin(wellFormed(value.slice(0, maxBytes)), maxBytes) : value;

/** What the server keeps of a question, in bytes of UTF-8. */
const maxQuestionBytes = 4_096;

/**
 * Cuts a question as the server does: its beginning and the digest of all, so that questions with the
 * same beginning stay different.
 */
export async function shortenedQuestion(value: unknown): Promise<unknown> {
  if (typeof value !== "string") return value;
  const text = wellFormed(value);
  if (prefixWithin(text, maxTextBytes) === text) return text;
  return (
    text.slice(0, new TextEncoder().encodeInto(text, new Uint8Array(maxQuestionBytes)).read) + (await sha256Of(text))
  );
}
