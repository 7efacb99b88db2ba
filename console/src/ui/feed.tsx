// What the lists of statuses and audit records share.

import type { VNode } from "preact";
import type { Paging } from "../api/hooks.ts";
import type { FieldProps } from "./forms.tsx";
import { Empty } from "./states.tsx";

export function LiveSwitch({ live, failing, onChange }: { live: boolean; failing: boolean; onChange: (live: boolean) => void }): VNode {
  return (
    <>
      <span class={`pulse ${live && !failing ? "on" : ""}`}>{!live ? "Paused" : failing ? "Interrupted" : "Live"}</span>
      <button type="button" class="small" onClick={() => onChange(!live)}>{live ? "Pause" : "Resume"}</button>
    </>
  );
}

/** The server scans a limited number of messages per request, so an empty page may not be the last. */
export function NoMatch({ what, paging }: { what: string; paging: Paging }): VNode {
  return paging.next
    ? <Empty title={`No ${what} on this page matches`}>Choose “Next” to search older ones.</Empty>
    : <Empty title={`No ${paging.previous ? "older " : ""}${what} matches`}>Remove a filter, or choose a longer period.</Empty>;
}

export const periodFields: readonly FieldProps[] = [
  { name: "from", label: "From", type: "datetime-local" },
  { name: "to", label: "To", type: "datetime-local" },
];

/** Converts the local times of periodFields to the API's parameters. */
export function periodOf(query: URLSearchParams): { since: string; until: string } {
  const utc = (name: string): string => {
    const text = query.get(name) ?? "";
    return new Date(text).toJSON() ?? text; // The server explains what is wrong with other text.
  };
  return { since: utc("from"), until: utc("to") };
}
