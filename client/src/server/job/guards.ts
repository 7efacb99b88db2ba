// The calls of a job that decide whether its work may go on: questions and the commit. They fail closed.

import { bad } from "../../checks.ts";
import { unlessAborted } from "../../deferred.ts";
import { RequestError } from "../../errors.ts";
import { hasCode } from "../../runs/codes.ts";
import { checkId, textOfIds } from "../../runs/ids.ts";
import { fieldsOf } from "../../status.ts";
import { questionPath } from "../api.ts";
import { digestOf } from "../digest.ts";
import { named } from "../liveness.ts";
import { type Answer, answerOf, askRequestOf, questionExpired, questionWithdrawn } from "../questions.ts";
import { shortenedQuestion } from "../text.ts";
import type { Delivery } from "./delivery.ts";
import type { QuestionOptions } from "./types.ts";

export class Guards {
  readonly #delivery: Delivery;
  /** How often each content was asked, by its digest. */
  readonly #asked = new Map<string, number>();

  constructor(delivery: Delivery) {
    this.#delivery = delivery;
  }

  async ask(text: string, options: QuestionOptions, releases: boolean): Promise<Answer> {
    const delivery = this.#delivery;
    const { attempt } = delivery;
    const id = checkId("question", options.id ?? (await this.#idOf(text, options)));
    const body = { ...askRequestOf(options), text: await shortenedQuestion(text) };
    for (let rejoins = -1; ;) {
      // A timeout or a restore may have closed the question.
      while (rejoins !== attempt.rejoins) {
        rejoins = attempt.rejoins;
        await this.#change("PUT", questionPath("", id), body, () => delivery.output.flush());
      }
      this.#check();
      const { state, answer } = fieldsOf(fieldsOf(attempt.run.questions)[id]);
      if (state === "answered") return answerOf(answer);
      if (state !== "open") throw state === "expired" ? questionExpired(text) : questionWithdrawn(text);
      if (releases) {
        delivery.unwinding = {
          kind: "waiting",
          error: named("AbortError", "the job waits for an answer: let this error pass"),
        };
      } else await unlessAborted(attempt.changed, delivery.signal).catch(() => {});
    }
  }

  async commit<T>(action: () => T | Promise<T>): Promise<T> {
    const delivery = this.#delivery;
    try {
      if (typeof action !== "function") bad("commit takes a function, which it calls after the point of no return");
      this.#check();
      await this.#passNoReturn();
    } catch (error) {
      const isPassed = hasCode(error, "run_deleted") && delivery.attempt.hasCommitted;
      if (!isPassed) {
        delivery.refusal = { kind: "threw", error };
        throw error;
      }
    }
    delivery.refusal = undefined;
    delivery.noteCommit();
    return action();
  }

  async #passNoReturn(): Promise<void> {
    const { parent } = this.#delivery.target;
    try {
      if (parent) await new Guards(parent).#passNoReturn(); // or a cancelled job could have committed
    } catch (error) {
      this.#delivery.unwinding ??= parent?.unwinding;
      throw error;
    }
    await this.#change("PATCH", "", { cancelable: false });
    this.#check();
    if (this.#delivery.attempt.run.no_return_attempt === undefined) {
      throw new RequestError("not_served", "the server did not confirm the point of no return");
    }
  }

  async #change(method: string, route: string, body: object, prepare = async (): Promise<void> => {}): Promise<void> {
    const delivery = this.#delivery;
    this.#check();
    try {
      await delivery.need(
        (signal) => delivery.attempt.change(method, route, body, { prepare, signal }),
        delivery.signal,
      );
    } catch (error) {
      if (hasCode(error, "run_cancelled")) delivery.attempt.noteCancel();
      this.#check();
      throw error;
    }
  }

  #check(): void {
    const { dismissal } = this.#delivery.attempt;
    this.#delivery.check();
    if (dismissal) throw dismissal.error;
  }

  /** The id depends on the order of the approvers, so a stored question with another order keeps its own. */
  async #idOf(text: string, { options, metadata, approvers }: QuestionOptions): Promise<string> {
    const digestWith = async (order: unknown): Promise<string> =>
      (await digestOf({ text, options, metadata, approvers: order })).slice(0, 32);
    const given = textOfIds(approvers);
    const content = await digestWith(sorted(given));
    const count = (this.#asked.get(content) ?? 0) + 1;
    this.#asked.set(content, count);
    const idWith = async (order: unknown): Promise<string> => `${await digestWith(order)}-${count}`;
    const own = await idWith(given);
    if (given === undefined) return own;

    const stored = await this.#storedQuestions();
    if (own in stored) return own;
    const orders = Object.values(stored).map((question) => fieldsOf(question).approvers);
    const ids = await Promise.all(orders.filter((order) => hasSameUsers(order, given)).map(idWith));
    return ids.find((id) => id in stored) ?? own;
  }

  async #storedQuestions(): Promise<Record<string, unknown>> {
    const delivery = this.#delivery;
    await delivery.need(() => delivery.attempt.started, delivery.signal).finally(() => this.#check());
    return fieldsOf(delivery.attempt.run.questions);
  }
}

const sorted = (users: unknown): unknown => (Array.isArray(users) ? users.toSorted() : users);

const hasSameUsers = (a: unknown, b: unknown): boolean => JSON.stringify(sorted(a)) === JSON.stringify(sorted(b));
