// What the server's script and its built-in pages set for all elements. It is not public.

export const defaults: {
  /** The script that the server serves sets its own address here. */
  server?: string;
  /** With `tail`, so much earlier text is loaded without a request. The page of a read-only link sets it. */
  eagerBytes?: number;
  /** A failed run's log goes to its first error by itself. The page of a read-only link sets it. */
  opensAtError?: boolean;
  /** The client has no latest feed. The page of a read-only link sets it. */
  isLink?: boolean;
  /** Which of a worker's relative links lead nowhere. The built-in pages set it. */
  deadPaths?: DeadPaths;
} = {};

export interface DeadPaths {
  /** It takes the absolute address, and is false until the answer is known. */
  has(href: string): boolean;
  /** How many are known. */
  readonly size: number;
  /** They are called when that number has grown. */
  readonly listeners: Set<() => void>;
}
