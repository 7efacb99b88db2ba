// The time after sending text during which further text is merged.

import { type Deferred, deferred } from "../deferred.ts";

export class MergeWindow {
  readonly #millis: number;
  #current: Deferred<void> | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(millis: number) {
    this.#millis = millis;
  }

  /** Resolves at the end of the current window. Undefined between windows. */
  get ended(): Promise<void> | undefined {
    return this.#current?.promise;
  }

  /** Does nothing during a window. */
  begin(): void {
    if (this.#current || this.#millis === 0) return;
    this.#current = deferred();
    this.#timer = setTimeout(() => this.end(), this.#millis);
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#current?.resolve();
    this.#current = undefined;
  }
}
