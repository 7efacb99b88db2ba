// HMAC-SHA256 and base64 with Web Crypto, which Node.js and edge runtimes both have.

export type Bytes = Uint8Array<ArrayBuffer>;

export const utf8 = (text: string): Bytes => new TextEncoder().encode(text);

export const toBase64Url = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");

/** Undefined for text that is not base64. */
export function fromBase64(text: string): Bytes | undefined {
  try {
    return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
  } catch {
    return undefined;
  }
}

const keyOf = (secret: Bytes, usage: "sign" | "verify") =>
  crypto.subtle.importKey("raw", secret, { name: "HMAC", hash: "SHA-256" }, false, [usage]);

export const sign = async (secret: Bytes, content: Bytes): Promise<Bytes> =>
  new Uint8Array(await crypto.subtle.sign("HMAC", await keyOf(secret, "sign"), content));

/** Compares in constant time. */
export const verify = async (secret: Bytes, content: Bytes, signature: Bytes): Promise<boolean> =>
  crypto.subtle.verify("HMAC", await keyOf(secret, "verify"), signature, content);
