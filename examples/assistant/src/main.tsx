import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { load, type Session } from "./api.ts";
import { App } from "./App.tsx";
import { Login } from "./Login.tsx";
import { Live } from "./statuswire.tsx";

const { user, team, servers } = await load<Session>("session");
// The connection stays the user's who opened it, also after a sign-in or sign-out in another tab.
const checkUser = () => load<Session>("session").then((now) => now.user === user || location.reload());
addEventListener("focus", checkUser);
document.addEventListener("visibilitychange", checkUser);
createRoot(document.getElementById("root") as HTMLElement).render(
  <StrictMode>{user ? <Live servers={servers}><App user={user} /></Live> : <Login team={team} />}</StrictMode>,
);
