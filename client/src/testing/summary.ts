// The preview and the open runs of a conversation in the latest feed: docs/reference/latest.md.

import { hasEnded, type RunState } from "../runs/run.ts";
import { fieldsOf } from "../status.ts";
import type { Stored } from "./stream.ts";

/** What the feed needs of a run with its steps. */
export interface Outline {
  /** Its entry in the feed. */
  readonly run: { readonly id: string; readonly state: RunState; readonly title: string };
  /** The text of its newest open question. */
  readonly question: string | undefined;
  /** Its last readable part, and the sequence of that part's last delta. */
  readonly text: string | undefined;
  readonly sequence: number;
}

const previewLength = 160;

/** False for blank text, JSON and the records of a chat. */
export const isReadable = (text: string): boolean => !/^($|[{\p{Cc}]|\[\s*([[\]{"]|$)|data: ?[[{])/u.test(text.trim());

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

function endOf(text: string): string {
  const letters = lettersOf(text);
  return letters.length > previewLength ? `…${letters.slice(-previewLength).join("")}` : letters.join("");
}

const isPlain = ({ body }: Stored): boolean =>
  body.append === undefined && fieldsOf(body.metadata).run_event === undefined && isReadable(`${body.text}`);

/** The fields of a feed event. `statuses` are oldest first, `outlines` newest first. */
export function summaryOf(
  statuses: readonly Stored[],
  outlines: readonly Outline[],
): { preview: string | undefined; runs: Outline["run"][] | undefined } {
  const runs = ["waiting", "running"].flatMap((state) =>
    outlines.flatMap(({ run }) => (run.state === state ? [run] : [])),
  );
  const plain = statuses.filter(isPlain).at(-1);
  const current = outlines.filter(({ run }, i) => i === 0 || !hasEnded(run.state));
  const writer = current.find(
    ({ sequence }) => sequence > (plain?.sequence ?? 0) && current.every((other) => other.sequence <= sequence),
  );
  const question = current.find((outline) => outline.question !== undefined)?.question;
  const preview =
    beginningOf(question ?? "") ||
    endOf(writer?.text ?? "") ||
    beginningOf(`${plain?.body.text ?? current[0]?.run.title ?? ""}`);
  return { preview: preview || undefined, runs: runs.length > 0 ? runs : undefined };
}
