// Notices that a run was deleted. The conversation's own deletion replaces its whole view.

import { useEffect, useRef } from "preact/hooks";
import { path, withQuery } from "./client.ts";
import { pageSize, refreshMillis, useResource } from "./hooks.ts";
import type { StatusPage, StoredStatus } from "./types.ts";

const isDeletion = ({ status }: StoredStatus): boolean =>
  (status as { metadata?: { run_event?: unknown } } | null)?.metadata?.run_event === "deleted";

/** Calls `reload` after each deletion of a run, for a view that would not load its content again by itself. */
export function useReloadAfterDeletion(conversation: string, reload: () => void): void {
  const query = { categories: "workflow", order: "newest", limit: pageSize };
  const { data } = useResource<StatusPage>(withQuery(path`/conversations/${conversation}/history`, query), refreshMillis);
  const seenRef = useRef<number | undefined>(undefined); // the newest sequence of the last reply
  useEffect(() => {
    if (!data) return;
    const seen = seenRef.current;
    seenRef.current = data.statuses[0]?.seq ?? 0;
    if (seen !== undefined && data.statuses.some((event) => event.seq > seen && isDeletion(event))) reload();
  }, [data, reload]);
}
