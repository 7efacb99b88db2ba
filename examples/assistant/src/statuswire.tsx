// Everything that the page does with Statuswire.
import { StatuswireProvider, useConnection, useConversations } from "@statuswire/client/react";
import { useSharedChat } from "@statuswire/client/react/ai";
import { useRun, useRuns } from "@statuswire/client/react/runs";
import type { ReactNode } from "react";
import { loadCase, type Message, sendToCase } from "./api.ts";

async function token() {
  const response = await fetch("/api/token");
  if (response.status === 401 || response.status === 403) return null; // signed out
  if (!response.ok) throw new Error(`there is no token: ${response.status}`);
  return response.text();
}

export const Live = ({ servers, children }: { servers: string; children: ReactNode }) => <StatuswireProvider servers={servers} token={token}>{children}</StatuswireProvider>;

export const useIsOnline = () => useConnection().state === "connected";

/** The first of a conversation's open runs is a waiting one, if there is any. */
export const useCases = () => useConversations().conversations.map(({ id, title, preview, runs }) => ({ id, title, preview, state: runs[0]?.state }));

export const useCaseChat = (id: string) => useSharedChat<Message>({ id, loadMessages: loadCase, send: sendToCase });

export function useJob(id: string) {
  const { run, cancel } = useRun(id, useRuns(id, { exclusive: "job", states: ["running"] }).runs[0]?.id);
  const { step = 0, total_steps: total = 1 } = run?.progress?.metadata ?? {};
  return run?.state === "running" && !run.cancelRequested ? { id: run.id, text: run.progress?.text ?? run.title, fraction: Number(step) / Number(total), cancel } : undefined;
}
