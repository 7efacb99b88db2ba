// Reads that only add detail go one at a time, so that a long list stays within the user's limits.

/** Returns a function that starts each read when the earlier ones on the same connection have finished. */
export function makeQueue(): <T>(connection: object, read: () => Promise<T>) => Promise<T> {
  const last = new WeakMap<object, Promise<unknown>>();
  return (connection, read) => {
    const result = (last.get(connection) ?? Promise.resolve()).then(read, read);
    last.set(connection, result);
    return result;
  };
}
