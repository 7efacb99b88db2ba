// A browser says when a page that slept may be awake again, and when the network comes
// or goes. It may be wrong: a server on the same machine is there without a network.

const windowEvents = ["online", "offline", "pageshow"];
const documentEvents = ["visibilitychange", "resume"];

/** Calls back when it is worth looking at the connection; answers what ends that. Does nothing outside of browsers. */
export function onWake(wake: () => void): () => void {
  const page = globalThis.document as Document | undefined;
  const check = (): void => {
    if (page?.visibilityState !== "hidden") wake();
  };
  const each = (how: "addEventListener" | "removeEventListener"): void => {
    for (const type of windowEvents) (globalThis as Partial<EventTarget>)[how]?.(type, check);
    for (const type of documentEvents) page?.[how]?.(type, check);
  };
  each("addEventListener");
  return () => each("removeEventListener");
}
