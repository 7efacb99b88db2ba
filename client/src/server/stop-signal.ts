// The signal that the application gets for a run. It records what the work can know of a stop, because work that
// ends without an error has finished only if the stop cannot have reached it.

export class StopSignal {
  /** The work has taken the signal. An SDK may end its stream quietly when it aborts. */
  wasRead = false;
  /** The work has learned of the stop: `aborted` was true, or a call has thrown or shown it. */
  wasTold = false;
  readonly #source: AbortSignal;
  readonly #job: StopSignal | undefined;
  #signal: AbortSignal | undefined;

  /** What a step's work knows counts for its job too. */
  constructor(source: AbortSignal, job: StopSignal | undefined) {
    this.#source = source;
    this.#job = job;
  }

  read(): AbortSignal {
    this.wasRead = true;
    if (this.#job) this.#job.wasRead = true;
    return (this.#signal ??= this.#observed());
  }

  /** Call it when the work learns whether it must stop. Returns whether it must. */
  tell(): boolean {
    if (!this.#source.aborted) return false;
    this.wasTold = true;
    this.#job?.tell();
    return true;
  }

  #observed(): AbortSignal {
    const source = this.#source;
    const controller = new AbortController();
    const follow = (): void => controller.abort(source.reason);
    if (source.aborted) follow();
    else source.addEventListener("abort", follow);
    return Object.defineProperties(controller.signal, {
      aborted: { get: () => this.tell() },
      throwIfAborted: {
        value: (): void => {
          if (this.tell()) throw source.reason;
        },
      },
    });
  }
}
