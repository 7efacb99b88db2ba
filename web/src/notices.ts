// What a person has to know just now. Nothing is added or taken away by hand: a notice
// is there as long as what it says is so, and there is one of each kind.

import type { Model } from "./model.ts";
import { type Action, linkWords, troubleWords, type Words } from "./words.ts";

export interface Notice extends Words {
  /** wait: it passes by itself. stop: somebody has to do something. */
  readonly tone: "wait" | "stop";
  /** What happens by itself, and when: "Next attempt in 7 s". Empty if nothing does. */
  readonly next: string;
}

export interface Notices {
  readonly link: Notice | null;
  readonly conversation: Notice | null;
}

/** What passes sooner is not worth a word beside the state in the bar. */
const patienceMillis = 1_000;

export function noticesOf(model: Model, now: number, origin: string): Notices {
  const { link, linkedUntil, trouble, conversation } = model;
  const isFinal = link.state === "refused";
  const isTold = trouble !== null && (trouble.isFinal || now - trouble.at >= patienceMillis);
  const words = isFinal || now - linkedUntil >= patienceMillis ? linkWords(link, origin) : null;
  return {
    link: words && { ...words, tone: isFinal ? "stop" : "wait", next: attemptWords(link.nextAt, now) },
    conversation: isTold
      ? {
          ...troubleWords(trouble, conversation ?? ""),
          tone: trouble.isFinal ? "stop" : "wait",
          next: trouble.againAt === undefined ? "" : `Resuming ${inSeconds(trouble.againAt, now)}.`,
        }
      : null,
  };
}

/** What the button of an action says. */
export const actionWords: Readonly<Record<Action, string>> = {
  connect: "Try now",
  token: "Enter a token",
  conversation: "Choose another",
  watch: "Try again",
};

const attemptWords = (at: number | undefined, now: number): string =>
  at === undefined ? "" : at > now ? `Next attempt ${inSeconds(at, now)}.` : "Trying now…";

const inSeconds = (at: number, now: number): string => `in ${Math.max(1, Math.ceil((at - now) / 1_000))} s`;
