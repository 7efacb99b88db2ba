// What a job remembers of the models' answers in its parts. An agent's loop may write one answer with several streams.

import { causeIn, type EarlyStop, stopSuffix, textOfStop } from "../../runs/early-stop.ts";
import { Gaps } from "./model-gaps.ts";

export interface Answer {
  gaps: Gaps;
  earlyStop?: EarlyStop | undefined;
  /** What the run says about the stop. It is undefined until a stream of this attempt has ended. */
  said?: string;
}

export class Answers {
  readonly #replace: (part: string, text: string) => void;
  readonly #byPart = new Map<string, Answer>();

  constructor(replace: (part: string, text: string) => void) {
    this.#replace = replace;
  }

  /** A stream has the answer until it calls `put`, so its own writes change nothing here. */
  take(part: string): Answer {
    const answer = this.#byPart.get(part) ?? { gaps: new Gaps() };
    this.#byPart.delete(part);
    return answer;
  }

  /** The work usually continues after a pause, so the run says nothing of one before `close`. */
  put(part: string, answer: Answer): void {
    this.#byPart.set(part, answer);
    this.#say(part, answer, answer.earlyStop?.cause === "pause" ? undefined : answer.earlyStop);
  }

  /** The work has written to the part itself. */
  noteWrite(part: string, replaces: boolean): void {
    const answer = this.#byPart.get(part);
    if (!answer) return;
    answer.gaps = new Gaps();
    if (replaces) this.put(part, Object.assign(answer, { earlyStop: undefined }));
  }

  close(): void {
    for (const [part, answer] of this.#byPart) this.#say(part, answer, answer.earlyStop);
  }

  #say(part: string, answer: Answer, stop: EarlyStop | undefined): void {
    const text = stop ? textOfStop(stop) : "";
    if (text === (answer.said ?? "")) return;
    answer.said = text;
    this.#replace(part + stopSuffix, text);
  }
}

/** Takes over what an earlier attempt has said. It stays true only if that attempt's text stays. */
export function inherit(answer: Answer, said: string, keepsText: boolean): void {
  answer.said = said;
  const cause = causeIn(said) as EarlyStop["cause"];
  if (said && keepsText && cause !== "pause") answer.earlyStop = { cause, reason: said.slice(cause.length + 2) };
}
