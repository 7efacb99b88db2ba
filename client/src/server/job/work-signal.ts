// The signal that a job's work gets. It records whether an abort could have cut the work short without an error.
// `throwIfAborted` cannot do that, so work that only calls it has finished when it returns.

export class WorkSignal {
  readonly #source: AbortSignal;
  #signal: AbortSignal | undefined;
  /** Reads that no call of `throwIfAborted` accounts for. */
  #otherReads = 0;
  #isObserved = false;

  constructor(source: AbortSignal) {
    this.#source = source;
  }

  read(): AbortSignal {
    this.#otherReads++;
    return (this.#signal ??= this.#follower());
  }

  get mayHaveCutShort(): boolean {
    return this.#source.aborted && (this.#isObserved || this.#otherReads > 0);
  }

  #follower(): AbortSignal {
    const source = this.#source;
    const signal = AbortSignal.any([source]);
    const listen = signal.addEventListener.bind(signal);
    const observed = <T>(value: T): T => {
      this.#isObserved = true;
      return value;
    };
    return Object.defineProperties(signal, {
      aborted: { get: () => observed(source.aborted) },
      reason: { get: (): unknown => observed(source.reason) },
      addEventListener: { value: (...given: Parameters<typeof listen>) => observed(listen(...given)) },
      throwIfAborted: {
        value: (): void => {
          this.#otherReads = Math.max(0, this.#otherReads - 1);
          source.throwIfAborted();
        },
      },
    });
  }
}
