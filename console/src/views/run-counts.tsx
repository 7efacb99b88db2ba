// The overview's counts of the runs that may need attention. Each links to its list.

import type { VNode } from "preact";
import { refreshMillis, useResource } from "../api/hooks.ts";
import type { RunCounts } from "../api/types.ts";
import { href } from "../router.ts";
import { count } from "../ui/format.ts";
import { describe } from "../ui/states.tsx";

const tiles = [
  { field: "queued", state: "queued", name: "Queued runs", hint: "Without a worker", tone: "" },
  { field: "waiting", state: "waiting", name: "Waiting runs", hint: "With an open question", tone: "" },
  { field: "silent", state: "silent", name: "Silent runs", hint: "With a late heartbeat", tone: "wait" },
  { field: "failed", state: "recent_failures", name: "Failed runs", hint: "In the last 24 hours", tone: "bad" },
] as const;

export function RunCountTiles(): VNode {
  const { data, error } = useResource<RunCounts>("/runs/counts", refreshMillis);
  const counts = error ? undefined : data;
  return (
    <>
      <ul class="tiles" aria-label="Runs">
        {tiles.map(({ field, state, name, hint, tone }) => (
          <li key={field}>
            <a class={`card ${counts?.[field] ? tone : ""}`} href={href("runs", { state })}>
              <span>{name}</span> <strong>{counts ? count(counts[field]) : "–"}</strong> <span class="hint">{hint}</span>
            </a>
          </li>
        ))}
      </ul>
      {error && <p class="hint" role="status">The runs cannot be counted. {describe(error)}</p>}
    </>
  );
}
