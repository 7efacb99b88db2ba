import { api } from "./api.ts";

async function logIn(user: string) {
  await api("POST", "session", { user });
  location.reload();
}

export function Login({ team }: { team: readonly string[] }) {
  return (
    <main className="login">
      <h1>Support assistant</h1>
      <p>Open a private window as the other user to share a case.</p>
      {team.map((user) => <button key={user} className="primary" onClick={() => logIn(user)}>Sign in as {user}</button>)}
    </main>
  );
}
