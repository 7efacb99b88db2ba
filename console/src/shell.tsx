// The frame around every view: top bar, navigation and the result of the last action.

import type { VNode } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { ApiError, type Client } from "./api/client.ts";
import type { Identity } from "./api/types.ts";
import { href, type Route, useRoute } from "./router.ts";
import { rightsOf, type Session, SessionContext, useSession } from "./session.ts";
import { sentence } from "./ui/format.ts";
import { Icon, Logo } from "./ui/icons.tsx";
import { Page } from "./ui/layout.tsx";
import { Empty } from "./ui/states.tsx";
import { Audit } from "./views/audit.tsx";
import { ConversationView } from "./views/conversation.tsx";
import { Conversations } from "./views/conversations.tsx";
import { Failures } from "./views/failures.tsx";
import { Keys } from "./views/keys.tsx";
import { Overview } from "./views/overview.tsx";
import { AllRuns } from "./views/run-list.tsx";
import { UserView } from "./views/user.tsx";
import { Users } from "./views/users.tsx";
import { Why } from "./views/why.tsx";

const sections = [
  { path: "", name: "Overview", icon: "overview" },
  { path: "conversations", name: "Conversations", icon: "conversations" },
  { path: "runs", name: "Runs", icon: "runs" },
  { path: "failures", name: "Failures", icon: "failures" },
  { path: "users", name: "Users", icon: "users" },
  { path: "why", name: "Why", icon: "why" },
  { path: "audit", name: "Audit", icon: "audit" },
  { path: "keys", name: "Keys", icon: "keys" },
] as const;

const keyCheckMillis = 5000;
const noticeMillis = 10_000;

function Unavailable({ title, text }: { title: string; text: string }): VNode {
  return <Page title={title}><div class="card"><Empty title={text}><a href={href("")}>Go to the start page</a></Empty></div></Page>;
}

function View({ route: { path, query } }: { route: Route }): VNode {
  const { may } = useSession();
  const [error] = useErrorBoundary((thrown) => (thrown instanceof ApiError ? undefined : reportError(thrown)));
  const [section = "", id, tab, run] = path;
  const user = query.get("user");
  if (error) return <Unavailable title="Something went wrong" text={error instanceof ApiError ? sentence(error.message) : "The console could not show this view. Reload the page."} />;
  if (section === "conversations" && id) return <ConversationView id={id} tab={tab} run={run} query={query} />;
  if (section === "conversations" || (section === "" && !may.inspect)) return <Conversations query={query} />;
  if (!sections.some((known) => known.path === section)) return <Unavailable title="Not found" text="The console has no such view." />;
  if (!may.inspect) return <Unavailable title="Not allowed" text="This view needs an operator or viewer key." />;
  if (section === "users") return user ? <UserView key={user} user={user} /> : <Users tab={id} query={query} />;
  if (section === "runs") return <AllRuns query={query} />;
  if (section === "failures") return <Failures tab={id} query={query} />;
  if (section === "why") return <Why query={query} />;
  if (section === "audit") return <Audit tab={id} query={query} />;
  return section === "keys" ? <Keys /> : <Overview />;
}

export function Shell({ api, identity, onSignOut }: { api: Client; identity: Identity; onSignOut: () => void }): VNode {
  const route = useRoute();
  const mainRef = useRef<HTMLElement>(null);
  const [notice, setNotice] = useState<{ text: string }>();
  const session = useMemo<Session>(() => ({ api, key: identity, may: rightsOf(identity), notify: (text) => setNotice({ text }) }), [api, identity]);
  const current = route.path[0] ?? (session.may.inspect ? "" : "conversations");
  // The tabs of a conversation are one view; each user is another.
  const view = [current, current === "conversations" && route.path[1], current === "users" && route.query.get("user")].join("/");
  const shownRef = useRef(view);

  // A later effect would take the focus from a control that the user has already chosen in the new view.
  useLayoutEffect(() => {
    if (shownRef.current === view) return;
    shownRef.current = view;
    mainRef.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [view]);
  useEffect(() => {
    // A revoked key leads to the sign-in form even from a view that requests nothing.
    const timer = setInterval(() => void api.get("/whoami").catch(() => {}), keyCheckMillis);
    return () => clearInterval(timer);
  }, [api]);
  useEffect(() => {
    const timer = notice && setTimeout(() => setNotice(undefined), noticeMillis);
    return () => clearTimeout(timer);
  }, [notice]);
  // Following the link would add a history entry, in which every list is on its first page.
  const skip = (event: Event): void => {
    event.preventDefault();
    mainRef.current?.focus();
  };

  return (
    <SessionContext.Provider value={session}>
      <header class="bar">
        <a class="skip" href="#main" onClick={skip}>Skip to the content</a>
        <a class="brand" href={href("")} aria-label="Statuswire console"><Logo /><span>Statuswire</span> <span>console</span></a>
        <p class="identity">
          <bdi>{identity.name}</bdi>
          <span class="tag">{identity.role === "viewer" ? "read-only" : identity.role}</span>
        </p>
        <button type="button" class="small" onClick={onSignOut}>Sign out</button>
      </header>
      <div class="frame">
        <nav class="sections" aria-label="Sections">
          {sections.filter(({ path }) => session.may.inspect || path === "conversations").map(({ path, name, icon }) => (
            <a key={path} href={href(path)} aria-current={path === current ? "page" : undefined}><Icon name={icon} />{name}</a>
          ))}
        </nav>
        <main id="main" ref={mainRef} tabIndex={-1}><View key={view} route={route} /></main>
      </div>
      <div class="toast" role="status">{notice && <p>{notice.text}</p>}</div>
    </SessionContext.Provider>
  );
}
