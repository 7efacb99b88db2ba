// Tells a silent peer from a slow one: any received data is a sign of life.

export interface Peer {
  /** When data last arrived, by `performance.now()`. */
  readonly receivedAt?: number;
}

/** Calls back when nothing has arrived for so long, counted from now at the earliest. Returns what cancels that. */
export function onSilence(peer: Peer, millis: number, silent: () => void): () => void {
  let known = peer.receivedAt;
  const check = (): void => {
    if (peer.receivedAt === known) return silent();
    known = peer.receivedAt as number;
    timer = setTimeout(check, Math.max(0, known + millis - performance.now()));
  };
  let timer = setTimeout(check, millis);
  return () => clearTimeout(timer);
}
