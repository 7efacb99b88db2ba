// A worker's relative link is meant for the application's page. On a built-in page it would lead to this server's 404.

import { RunElement } from "@statuswire/client/element";
import { defaultsOf } from "./element-defaults.ts";

const demoExport = "demo-orders.csv";

/** Behind a proxy with a sub-path, a path outside that one may well reach the application, so it stays a link. */
export function showApplicationPathsAsText(): void {
  const server = new URL(".", location.href).href;
  defaultsOf(RunElement).isDeadPath = (href) => href.startsWith(server) && href !== server + demoExport;
}
