// A worker's relative link is meant for the application's page. On a built-in page it leads to this
// server's 404, unless a proxy sends that path to the application. Only a request can tell.

import { RunElement } from "@statuswire/client/element";
import type { DeadPaths } from "../../client/src/element/defaults.ts";
import { defaultsOf } from "./element-defaults.ts";

const demoExport = "demo-orders.csv";
/** See app/http.go. */
const probeHeader = "Statuswire-Probe";
/** A text can have any number of links. Further ones stay links. */
const maxProbes = 50;

class ProbedPaths implements DeadPaths {
  readonly listeners = new Set<() => void>();
  readonly #server = new URL(".", location.href).href;
  readonly #probed = new Set<string>([this.#server + demoExport]);
  readonly #dead = new Set<string>();

  get size(): number {
    return this.#dead.size;
  }

  has(href: string): boolean {
    const path = href.replace(/[?#].*/s, "");
    const mayReachServer = path.startsWith(this.#server); // a proxy may give the server a sub-path
    if (mayReachServer && !this.#probed.has(path) && this.#probed.size <= maxProbes) void this.#probe(path);
    return this.#dead.has(path);
  }

  /** The request may reach the application, so it has a safe method, no query and no cookies. */
  async #probe(path: string): Promise<void> {
    this.#probed.add(path);
    const options: RequestInit = { method: "OPTIONS", headers: { [probeHeader]: "1" }, credentials: "omit", redirect: "manual" };
    const response = await fetch(path, options).catch(() => undefined);
    void response?.body?.cancel();
    if (response?.headers.get(probeHeader) !== "statuswire") return;
    this.#dead.add(path);
    for (const listener of this.listeners) listener();
  }
}

export function showDeadPathsAsText(): void {
  defaultsOf(RunElement).deadPaths = new ProbedPaths();
}
