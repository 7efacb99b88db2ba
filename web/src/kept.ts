// The token that somebody has typed, kept for this tab alone: so a reload goes on with
// it. The browser forgets it with the tab, and the page at Disconnect. Likewise where
// the timeline began.

const key = "statuswire-token";

export function keptToken(): string {
  return withStorage((storage) => storage.getItem(key)) ?? "";
}

/** An empty one is forgotten. */
export function keepToken(token: string): void {
  withStorage((storage) => (token === "" ? storage.removeItem(key) : storage.setItem(key, token)));
}

const startKey = "statuswire-timeline";

/** The sequence of the oldest status that the tab showed of this conversation before a reload. It is given once. */
export function takeStart(conversation: string): number | undefined {
  const [kept, sequence] = withStorage((storage) => storage.getItem(startKey))?.split(" ") ?? [];
  withStorage((storage) => storage.removeItem(startKey));
  return kept === conversation ? Number(sequence) : undefined;
}

export function keepStart(conversation: string, sequence: number): void {
  withStorage((storage) => storage.setItem(startKey, `${conversation} ${sequence}`));
}

/** A browser may allow none; then a reload asks for the token again. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}
