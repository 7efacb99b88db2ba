/**
 * 128 random bits in hexadecimal. Unlike `crypto.randomUUID`, it also works on pages without TLS and in React Native.
 */
export function randomId(): string {
  const bytes = new Uint8Array(16);
  const filled = typeof crypto === "undefined" ? bytes.map(() => Math.random() * 256) : crypto.getRandomValues(bytes);
  return Array.from(filled, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
