// Addresses: where the server is, and what the page's own address says. A reload, a
// bookmark and the back button go by it. It never has a token.

/** The WebSocket beside the page: /ws, under whatever path a proxy put before. */
export function webSocketUrl(page: string): string {
  const url = new URL("ws", page);
  url.protocol = url.protocol === "https:" ? "wss:" : "ws:";
  url.search = "";
  url.hash = "";
  return url.href;
}

/** What is watched, as far as it may be known to who reads an address. */
export interface Watched {
  /** Empty if none is named. */
  readonly conversation: string;
  /** One of the demo's users, who are no secret; empty for who has a token of their own. */
  readonly user: string;
}

export function readWatched(page: string): Watched {
  const { searchParams } = new URL(page);
  return { conversation: searchParams.get("conversation") ?? "", user: searchParams.get("user") ?? "" };
}

/** The only run that the page shows; empty for all. */
export const linkedRun = (page: string): string => new URL(page).searchParams.get("run") ?? "";

/** The page's address with this in it, and nothing else behind the path. By default, a linked run stays while the conversation does. */
export function addressOf(page: string, { conversation, user }: Watched, run = readWatched(page).conversation === conversation ? linkedRun(page) : ""): string {
  const url = new URL(page);
  url.search = new URLSearchParams({ conversation, ...(user === "" ? {} : { user }), ...(run === "" ? {} : { run }) }).toString();
  url.hash = "";
  return url.href;
}
