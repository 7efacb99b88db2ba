// A link to a line of a log. It adds parameters to the page's fragment: #log=JOB&log=STEP&part=output&try=1&line=12.
// It is loaded with log-bar.ts.

import type { RunSummary } from "../runs/run.ts";

const parameters = (): URLSearchParams => new URLSearchParams(location.hash.slice(1));

/** The page's parameters, if they name a line of this part. */
export function linkTo(run: string, part: string): URLSearchParams | undefined {
  const link = parameters();
  return link.getAll("log").at(-1) === run && link.get("part") === part ? link : undefined;
}

/** The address of a line, up to its number. Empty if the page needs its fragment, as for a route. */
export function lineUrl(run: RunSummary, part: string, attempt: number): string {
  if (!/^(#[\w-]+=|$)/.test(location.hash)) return "";
  const link = parameters();
  for (const name of ["log", "part", "try", "line"]) link.delete(name);
  for (const id of [run.parent, run.id]) if (id) link.append("log", id);
  link.append("part", part);
  return `${location.href.split("#")[0]}#${link}&try=${attempt}&line=`;
}
