// Gives Node.js the part of Web Locks that shared connections use.
const lastHolders = new Map();

function request(name, ...rest) {
  const act = rest.pop();
  const free = lastHolders.get(name) ?? Promise.resolve();
  const released = free.then(() => rest[0]?.signal.aborted || act());
  lastHolders.set(name, released);
  return released;
}

export const installLocks = () => Object.defineProperty(globalThis, "navigator", { value: { locks: { request } }, configurable: true });
