// The address bar is the state of every view: its path selects the view, its query the filters.

import { useLayoutEffect, useState } from "preact/hooks";

/** The console's path: /console/, after any prefix of a proxy. The script is one directory below it. */
export const base = new URL(import.meta.url).pathname.replace(/[^/]+\/[^/]+$/, "");

export type Params = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Route {
  /** The path segments after /console/. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

/** Returns "?a=b" with the parameters that have a value, or "". */
export function queryString(params: Params): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== "") query.set(name, String(value));
  }
  const text = query.toString();
  return text && `?${text}`;
}

export function href(path: string, params: Params = {}): string {
  return base + path + queryString(params);
}

// A user id is in the query because it can be anything, such as "..".
export const userHref = (user: string): string => href("users", { user });
export const conversationHref = (id: string, tab?: string): string => href(`conversations/${encodeURIComponent(id)}${tab ? `/${tab}` : ""}`);
export const runHref = (conversation: string, run: string): string => conversationHref(conversation, `runs/${encodeURIComponent(run)}`);

export function navigate(url: string, { replace = false } = {}): void {
  if (replace || url === location.pathname + location.search) history.replaceState(null, "", url);
  else history.pushState(null, "", url);
  dispatchEvent(new PopStateEvent("popstate"));
}

/** State of the current history entry: it lasts through a reload and the back button, but is not part of a link. */
export function useEntryState<T>(name: string): readonly [T | undefined, (value: T) => void] {
  const [, setChanges] = useState(0);
  const stored: Readonly<Record<string, T>> | null = history.state;
  const store = (value: T): void => {
    history.replaceState({ ...history.state, [name]: value }, "");
    setChanges((count) => count + 1);
  };
  return [stored?.[name], store];
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // The server explains what is wrong with such an id.
  }
}

function currentRoute(): Route {
  return { path: location.pathname.slice(base.length).split("/").filter(Boolean).map(decode), query: new URLSearchParams(location.search) };
}

/** Follows a plain click on a link to a view without loading the page again. */
function followLink(event: MouseEvent): void {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const url = link?.getAttribute("href");
  if (!url?.startsWith(base) || link?.target || event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  navigate(url);
}

/** Returns the current route. Only the root component calls it. */
export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const listening = new AbortController();
    addEventListener("popstate", () => setRoute(currentRoute()), listening);
    addEventListener("click", followLink, listening);
    return () => listening.abort();
  }, []);
  return route;
}
