// Links whose address a worker has chosen.

import { fieldsOf } from "../status.ts";
import { defaults } from "./defaults.ts";

/**
 * The absolute address, if it has http or https, or the page's own origin, as in a packaged app.
 * A path is relative to the page.
 */
export function webUrlOf(text: unknown): string | undefined {
  if (typeof text !== "string" || text.trim() === "" || !URL.canParse(text, document.baseURI)) return undefined;
  const { href, protocol, host } = new URL(text, document.baseURI);
  if (/^https?:/.test(href)) return href;
  const isOwnOrigin = host !== "" && host === location.host && protocol === location.protocol;
  return isOwnOrigin ? href : undefined;
}

/** Like `webUrlOf`, but without the paths that lead nowhere from this page. */
export function workerUrlOf(text: unknown): string | undefined {
  const href = webUrlOf(text);
  const isDead = href !== undefined && !URL.canParse(text as string) && defaults.deadPaths?.has(href);
  return isDead ? undefined : href;
}

/** Another origin opens in a new tab, and does not learn the page's address. */
export function setUrl(link: HTMLAnchorElement, href: string): HTMLAnchorElement {
  const isOwn = new URL(href).origin === location.origin;
  return Object.assign(link, { href, target: isOwn ? "" : "_blank", rel: isOwn ? "" : "noreferrer" });
}

/** The link that a run's result offers. */
export function linkOf(result: unknown): { readonly href: string; readonly text: string } | undefined {
  const { link } = fieldsOf(result);
  const { url = link, text } = fieldsOf(link);
  const href = workerUrlOf(url);
  if (href === undefined) return undefined;
  return { href, text: typeof text === "string" ? text.trim() : "" };
}
