/** Your application's own: a token for the user who is logged in. This one is alice of `make run`. */
export async function getToken() {
  const response = await fetch("/demo.json");
  if (response.status === 401 || response.status === 403) return null; // signed out
  if (!response.ok) throw new Error(`there is no token: ${response.status}`);
  return (await response.json()).users[0].token;
}
