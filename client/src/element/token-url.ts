// Asks the application's route for the token of the user who is signed in now.

import { fieldsOf, parseJson } from "../status.ts";

const timeoutMillis = 60_000;

/** Its message has neither the reply nor the query, which may hold secrets. */
export class TokenUrlError extends Error {
  /** An outage, which says nothing about who is signed in. */
  readonly isTemporary: boolean;

  constructor(url: string, what: string, isTemporary: boolean, cause?: unknown) {
    super(`token-url ${url.replace(/[?#].*/, "")} ${what}`, { cause });
    this.isTemporary = isTemporary;
  }
}

/** Null if nobody is signed in. */
export async function fetchToken(url: string): Promise<string | null> {
  const init = { credentials: "include", cache: "no-store", signal: AbortSignal.timeout(timeoutMillis) } as const;
  let response: Response;
  let text: string;
  try {
    response = await fetch(url, init);
    text = (await response.text()).trim();
  } catch (cause) {
    // The browser blocks a redirect to a login page on another origin.
    if (
      await fetch(url, { ...init, redirect: "manual" }).then(
        ({ type }) => type === "opaqueredirect",
        () => false,
      )
    ) {
      return null;
    }
    throw new TokenUrlError(url, "is unreachable, or the browser blocks it", true, cause);
  }
  const { status } = response;
  if (status === 401 || status === 403) return null;
  if (!response.ok) {
    throw new TokenUrlError(url, `replied with status ${status}`, status === 408 || status === 429 || status >= 500);
  }
  const json = /^["{]/.test(text) ? parseJson(text) : text;
  const token = typeof json === "string" ? json : fieldsOf(json).token;
  if (typeof token === "string" && /^[^\s<]+$/.test(token)) return token;
  if (response.redirected) return null; // to a login page
  throw new TokenUrlError(url, `must reply with the token as text, or with {"token":"…"}`, false);
}
