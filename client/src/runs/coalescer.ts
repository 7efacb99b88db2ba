// Runs a task for any number of requests: at once for the first, and then at most twice a second.

const gapMillis = 500;

export class Coalescer {
  readonly #task: () => Promise<void>;
  #isRequested = false;
  #isRunning = false;
  #gap: ReturnType<typeof setTimeout> | undefined;

  /** The task must not reject. */
  constructor(task: () => Promise<void>) {
    this.#task = task;
  }

  /** The task will begin after this call, and never while it is running. */
  request(): void {
    this.#isRequested = true;
    void this.#runIfDue();
  }

  cancel(): void {
    clearTimeout(this.#gap);
    this.#gap = undefined;
    this.#isRequested = false;
  }

  async #runIfDue(): Promise<void> {
    if (!this.#isRequested || this.#isRunning || this.#gap !== undefined) return;
    this.#isRequested = false;
    this.#isRunning = true;
    this.#gap = setTimeout(() => {
      this.#gap = undefined;
      void this.#runIfDue();
    }, gapMillis);
    await this.#task();
    this.#isRunning = false;
    void this.#runIfDue();
  }
}
