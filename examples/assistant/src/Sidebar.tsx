import { api } from "./api.ts";
import { type useCases, useIsOnline } from "./statuswire.tsx";

const badges = { running: "Working", waiting: "Needs approval" };

function newCase() {
  const bytes = crypto.getRandomValues(new Uint8Array(16)); // randomUUID needs TLS
  location.hash = `case-${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

async function logOut() {
  await api("DELETE", "session");
  location.reload();
}

export function Sidebar({ user, cases, open }: { user: string; cases: ReturnType<typeof useCases>; open: string | undefined }) {
  const isOnline = useIsOnline();
  return (
    <aside>
      <header>
        <h1>Support</h1>
        <button className="primary" onClick={newCase}>New case</button>
      </header>
      <nav aria-label="Cases">
        {cases.map(({ id, title, preview, state }) => (
          <a key={id} href={`#${id}`} aria-current={id === open}>
            <b>{title}</b>
            <span className="preview">{preview}</span>
            {state && <span className={`badge ${state}`}>{badges[state]}</span>}
          </a>
        ))}
      </nav>
      <footer>
        <span role="status" className="connection" data-online={isOnline}>{user}{!isOnline && " (connecting)"}</span>
        <button onClick={logOut}>Sign out</button>
      </footer>
    </aside>
  );
}
