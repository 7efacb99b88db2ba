// The time after sending text during which further text is merged.

import { type Deferred, deferred } from "../deferred.ts";

export class MergeWindow {
  readonly #millis: number;
  #current: Deferred<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(millis: number) {
    this.#millis = millis;
  }

  /**
   * Resolves when new text is due; undefined if merging is off. Between windows that is in the next turn of the
   * event loop, so that a burst stays together, such as a chat's opening chunks and its first token.
   */
  due(): Promise<void> | undefined {
    this.begin(0);
    return this.#current?.promise;
  }

  /** Does nothing during a window. */
  begin(millis = this.#millis): void {
    if (this.#current || this.#millis === 0) return;
    this.#current = deferred();
    this.#timer = setTimeout(() => this.end(), millis);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#current?.resolve();
    this.#current = undefined;
  }
}
