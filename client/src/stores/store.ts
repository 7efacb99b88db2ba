// Values that change, for user interfaces: what hooks and stores of the frameworks
// wrap. Nothing happens by making one, or by reading it, so that both may be done at
// any time: twice, for a page that is never shown, or on a server.

export interface Store<T> {
  /** What it is while nobody listens. */
  readonly initial: T;
  /** The same object until something has changed. */
  get(): T;
  /** Keeps it up to date until the answer is called; tells of each change, of many at once one time. */
  subscribe(listener: () => void): () => void;
}

/** What keeps a value up to date. */
export interface Running<T> {
  /** Asked for once after each change. */
  value(): T;
  stop(): void;
}

/** How long it goes on when nobody listens any more: components leave and come back at once, in development all the time. */
const lingerMillis = 1_000;

/** For a question that cannot be asked yet. */
export const idle = <T>(initial: T): Store<T> => ({ initial, get: () => initial, subscribe: () => () => {} });

/** A page is drawn no more often, so that one that takes long leaves time for what comes meanwhile. */
const frameMillis = 16;

/** What nobody listens to any more and goes on for a moment: by what ends it at once, the conversation that it is of. */
export type Lingering = Map<() => void, string>;

/** Ends what lingers of all other conversations. */
export function endOthers(lingering: Lingering, conversation: string): void {
  for (const [end, other] of [...lingering]) if (other !== conversation) end();
}

/**
 * A store that is started when somebody listens. `changed` is to be called when the value is another one.
 * One that takes up room of the connection is among those that linger when nobody does.
 */
export function live<T>(initial: T, start: (changed: () => void) => Running<T>, lingering: Lingering = new Map(), conversation = ""): Store<T> {
  const listeners = new Set<{ readonly tell: () => void }>();
  let running: Running<T> | undefined;
  let value = initial;
  let isStale = false; // the value
  let isTelling = false; // in a moment
  let toldAt = -Infinity;
  let timer: ReturnType<typeof setTimeout> | undefined;

  const changed = (): void => {
    isStale = true;
    if (isTelling) return;
    isTelling = true;
    const early = toldAt + frameMillis - performance.now();
    if (early > 0) setTimeout(tellAll, early);
    else queueMicrotask(tellAll);
  };
  const tellAll = (): void => {
    isTelling = false;
    for (const { tell } of [...listeners]) tell();
    toldAt = performance.now(); // when all is drawn, however long that took
  };
  const stay = (): void => {
    clearTimeout(timer);
    lingering.delete(stop);
  };
  const stop = (): void => {
    stay();
    running?.stop();
    running = undefined;
    value = initial;
    isStale = false;
  };
  return {
    initial,
    get() {
      if (isStale && running !== undefined) {
        isStale = false;
        value = running.value();
      }
      return value;
    },
    subscribe(tell) {
      const listener = { tell };
      listeners.add(listener);
      stay();
      // The hooks of a page leave a conversation one after another, and the server counts that once if it is at once.
      if (!running && conversation) queueMicrotask(() => endOthers(lingering, conversation));
      running ??= start(changed);
      return () => {
        if (!listeners.delete(listener) || listeners.size > 0) return;
        timer = setTimeout(stop, lingerMillis);
        lingering.set(stop, conversation);
      };
    },
  };
}
