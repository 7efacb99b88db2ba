// The preview of a conversation in the latest feed: docs/reference/latest.md.

import type { Stored } from "./stream.ts";

const previewLength = 160;

/** False for blank text, JSON and the records of a chat. */
const isReadable = (text: string): boolean => !/^($|[{\p{Cc}]|\[\s*([[\]{"]|$)|data: ?[[{])/u.test(text.trim());

/** Keeps of each line what follows its last carriage return, as a progress bar means it. */
const withoutOverwritten = (text: string): string =>
  text
    .split("\n")
    .map((line) => line.split("\r").filter(Boolean).at(-1) ?? "")
    .join("\n");

const lettersOf = (text: string): string[] => [...withoutOverwritten(text).trim().replace(/\s+/g, " ")];

function beginningOf(text: string): string {
  const letters = lettersOf(text);
  return letters.length > previewLength ? `${letters.slice(0, previewLength).join("")}…` : letters.join("");
}

/** `statuses` are oldest first. */
export function previewOf(statuses: readonly Stored[]): string | undefined {
  const texts = statuses.map(({ body }) => `${body.text}`).filter(isReadable);
  return beginningOf(texts.at(-1) ?? "") || undefined;
}
