import { useSyncExternalStore } from "react";
import { Chat } from "./Chat.tsx";
import { Job } from "./Job.tsx";
import { Sidebar } from "./Sidebar.tsx";
import { useCases } from "./statuswire.tsx";

function onHashChange(listener: () => void) {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

export function App({ user }: { user: string }) {
  const open = useSyncExternalStore(onHashChange, () => /^#(case-[0-9a-z]{1,32})$/.exec(location.hash)?.[1]);
  const cases = useCases();
  const current = cases.find(({ id }) => id === open);
  return (
    <div className="app" data-open={open !== undefined}>
      <Sidebar user={user} cases={cases} open={open} />
      {open === undefined ? <main className="blank">Choose a case, or start a new one.</main> : <Case key={open} id={open} user={user} title={current?.title} />}
    </div>
  );
}

/** A case has no title until its first message has created it. */
function Case({ id, user, title }: { id: string; user: string; title: string | undefined }) {
  return (
    <main data-case={id}>
      <header>
        <a className="back" href="#cases" aria-label="All cases">‹</a>
        <h2>{title ?? "New case"}</h2>
        {title !== undefined && <Job id={id} />}
      </header>
      <Chat id={id} user={user} />
    </main>
  );
}
