// How single values are shown. Text that others wrote is in <bdi>, so that its direction
// cannot reorder the text around it.

import type { ComponentChildren, VNode } from "preact";
import { hueClass } from "../../../web/src/view/badge.ts";
import { conversationHref, userHref } from "../router.ts";
import { useSession } from "../session.ts";
import { duration } from "./format.ts";

export type Tone = "good" | "wait" | "bad" | "plain";

export function Tag({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }): VNode {
  return <span class={`tag ${tone}`}>{children}</span>;
}

export function Category({ name }: { name: string }): VNode {
  return <span class={`badge ${hueClass(name)}`}>{name}</span>;
}

export function UserLink({ user }: { user: string }): VNode {
  return useSession().may.inspect ? <a href={userHref(user)}><bdi>{user}</bdi></a> : <bdi>{user}</bdi>;
}

export function ConversationLink({ id }: { id: string }): VNode {
  return <a href={conversationHref(id)}><bdi>{id}</bdi></a>;
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short", hourCycle: "h23" });

const isToday = (date: Date): boolean => date.toDateString() === new Date().toDateString();

/** Local time, with the date unless it is today. The tooltip has the exact time in UTC. */
export function Time({ at }: { at: string | undefined }): VNode | null {
  const date = new Date(at ?? NaN);
  if (Number.isNaN(date.getTime())) return null;
  return <time dateTime={date.toISOString()} title={at}>{(isToday(date) ? clock : calendar).format(date)}</time>;
}

const secondsSince = (at: string): number => Math.max(1, Math.round((Date.now() - Date.parse(at)) / 1000));

/** For views that refresh. */
export function Ago({ at }: { at: string }): VNode {
  return <time dateTime={at} title={at}>{duration(secondsSince(at))} ago</time>;
}

/** A string as it is, anything else as JSON. */
export function Json({ value }: { value: unknown }): VNode {
  return <pre>{typeof value === "string" ? value : JSON.stringify(value, null, 2)}</pre>;
}
