// Notices a hub whose tab is frozen. Such a tab keeps its locks, so only its silence shows it.

/** Below a second: the timers of a hidden tab run once a second. */
const tickMillis = 900;
/** After so many silent ticks the hub is probed, and after so many it counts as stalled. */
const probeTicks = 2;
const stallTicks = 6;

/** Counts ticks and not time: when this tab was frozen itself, the hub still gets time to respond. */
export class Watchdog {
  readonly #probe: () => void;
  readonly #stalled: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(probe: () => void, stalled: () => void) {
    this.#probe = probe;
    this.#stalled = stalled;
  }

  /** The hub has shown that it runs. The first call starts the watchdog. */
  reset(): void {
    this.stop();
    this.#wait(1);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #wait(tick: number): void {
    this.#timer = setTimeout(() => {
      if (tick === stallTicks) {
        this.#stalled();
        return;
      }
      this.#wait(tick + 1);
      if (tick === probeTicks) this.#probe();
    }, tickMillis);
  }
}
