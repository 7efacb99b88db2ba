// Explains the demo's story and what to try, while its conversation is watched.

import { RunElement } from "@statuswire/client/element";
import type { Demo } from "../demo.ts";
import { isFollowed, type Model } from "../model.ts";
import { find, setHidden, setText } from "./dom.ts";

export interface IntroView {
  readonly draw: (model: Model) => void;
  readonly offer: (demo: Demo) => void;
}

export function makeIntroView(): IntroView {
  const sections = ["intro", "intro-tips"].map((id) => find(id, HTMLElement));
  const links = ["intro-reload", "intro-tab"].map((id) => find(id, HTMLAnchorElement));
  const jobSection = find("intro-job", HTMLElement);
  const job = Object.assign(new RunElement(), { conversation: "demo-jobs", limit: 1 });
  let conversations: readonly string[] = [];
  return {
    draw(model) {
      const isShown = isFollowed(model) && conversations.includes(model.conversation ?? "");
      for (const section of sections) setHidden(section, !isShown);
      job.client = isShown ? model.runs?.client : undefined;
      setHidden(jobSection, !job.client);
      if (!job.client) job.remove();
      else if (!job.isConnected) jobSection.append(job);
      for (const link of links) if (link.search !== location.search) link.search = location.search;
    },
    offer({ users, consoleUrl, tokenFile }) {
      conversations = users.flatMap((user) => user.conversations);
      find("intro-operator", HTMLElement).hidden = consoleUrl === "";
      find("intro-console", HTMLAnchorElement).href = consoleUrl;
      setText(find("intro-token-file", HTMLElement), tokenFile);
    },
  };
}
