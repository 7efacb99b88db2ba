// Loading, empty and error states.

import type { ComponentChildren, VNode } from "preact";
import type { ApiError } from "../api/client.ts";
import { isTemporary, type Paging, type Resource } from "../api/hooks.ts";
import { sentence } from "./format.ts";

export function Loading(): VNode {
  return <p class="loading" role="status">Loading…</p>;
}

/** For a list, pass its paging: a later page can become empty while the list is not. */
export function Empty({ title, paging, children }: { title: string; paging?: Paging; children?: ComponentChildren }): VNode {
  if (paging?.previous) return <Empty title="Nothing is left on this page">Choose “Previous” to see the rest of the list.</Empty>;
  return <div class="empty"><strong>{title}</strong><p>{children}</p></div>;
}

export function Notice({ tone, children }: { tone: "wait" | "bad"; children: ComponentChildren }): VNode {
  return <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>{children}</div>;
}

export function describe(error: ApiError): string {
  const text = sentence(error.message);
  if (error.code === 0) return `${text} Check that it is running and that you can reach it.`;
  if (error.code === 403) return `${text} Sign in with a key that has this right.`;
  return text;
}

/** Shows a text of the server, with its commands as code instead of between backticks. */
export function Prose({ text }: { text: string }): VNode {
  const pieces = text.split(/`((?:statuswire|nats) [^`]+)`/);
  return <bdi>{pieces.map((piece, i) => (i % 2 === 1 ? <code key={piece}>{piece}</code> : piece))}</bdi>;
}

export function FormError({ error }: { error: ApiError | undefined }): VNode | null {
  return error ? <Notice tone="bad"><Prose text={describe(error)} /></Notice> : null;
}

/** Shows a resource once it has loaded, and until then why it has not. */
export function Loaded<T>({ from: { data, error, reload }, children }: { from: Resource<T>; children: (data: T) => ComponentChildren }): VNode {
  return (
    <>
      {error && (
        <Notice tone="bad">
          <p><Prose text={describe(error)} />{data !== undefined && " What is shown may be out of date."}</p>
          {isTemporary(error) && <button type="button" class="small" onClick={reload}>Try again</button>}
        </Notice>
      )}
      {data === undefined ? !error && <Loading /> : children(data)}
    </>
  );
}

/** Warns that a reply lacks the nodes that did not answer. */
export function Silent({ nodes }: { nodes: readonly string[] | undefined }): VNode | null {
  return nodes?.length ? <Notice tone="wait">No reply from {nodes.join(", ")}, so this may be incomplete. Check the nodes’ state and version in the overview.</Notice> : null;
}
