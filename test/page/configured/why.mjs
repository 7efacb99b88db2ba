// A user sees nothing, for one ordinary cause at a time. The console and `statuswire why` must name it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { accessInToken } from "../../node/directory.mjs";
import { until } from "../../node/until.mjs";
import { launch, newContext } from "../chromium.mjs";
import { startHost } from "../host.mjs";

let secret, browser, host, admin, tokenFile, consolePage;

before(async () => {
  [browser, host] = await Promise.all([launch(), startHost("token { audience: shop }")]);
  secret = (await readFile(join(host.server.data, "keys/token.secret"), "utf8")).trim();
  ({ admin } = JSON.parse(await readFile(join(host.server.data, "endpoints.json"), "utf8")));
  tokenFile = join(host.server.data, "keys/operator.token");
  consolePage = await (await newContext(browser)).newPage();
  await consolePage.goto(`${admin}/console/why`);
  await consolePage.getByLabel("Token", { exact: true }).fill((await readFile(tokenFile, "utf8")).trim());
  await consolePage.keyboard.press("Enter");
});
after(() => Promise.all([browser?.close(), host?.close()]));

function sign(claims, key) {
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString("base64url");
  const signed = `${encode({ alg: "HS256" })}.${encode({ aud: "shop", exp: 4_000_000_000, ...host.server.conversations.claimsOf(claims.sub), ...claims })}`;
  return `${signed}.${createHmac("sha256", key).update(signed).digest("base64url")}`;
}

const diagnose = async (...flags) => JSON.parse(await host.server.run("why", "--json", ...flags)).diagnosis;

async function diagnoseRemotely(...flags) {
  const args = ["why", "--json", "--server", admin, "--key-token-file", tokenFile, ...flags];
  const { stdout } = await promisify(execFile)(process.env.STATUSWIRE_BIN, args);
  return JSON.parse(stdout).diagnosis;
}

test("a service's wrong key is no cause", async () => {
  const { owner, c } = await host.team();
  await fetch(`${admin}/v1/admin/overview`, { headers: { Authorization: "Bearer wrong" } });
  const headers = { Authorization: `Bearer ${(await readFile(tokenFile, "utf8")).trim()}` };
  const audited = async () => (await (await fetch(`${admin}/v1/admin/audit?stream=security`, { headers })).json()).records;
  await until(async () => (await audited()).length > 0, "its audit record");
  const { causes } = await diagnose("--user", owner, "--conversation", c);
  assert.deepEqual(causes.map(({ code }) => code), ["no_refusal"]);
  if (accessInToken) return; // every id is a conversation
  const missing = await diagnose("--user", owner, "--subject", "status.missing.engine");
  assert.deepEqual(missing.causes.map(({ code }) => code), ["conversation_not_found"]);
});

const mistakes = {
  origin_not_allowed: { hostname: "127.0.0.1", unattributed: true, says: /origin "http:..127.*allowed_origins/s },
  token_signature: { key: "another secret of thirty-two bytes", unattributed: true, says: /wrong signature.*secret/s },
  token_audience: { claims: { aud: "blog" }, says: /wrong audience.*claim aud/s },
  token_expired: { claims: { exp: 1_000_000_000 }, says: /expired.*new token/s },
  other_conversation: { typo: "x", says: accessInToken ? /x" is not found or not yours.*spelling/s : /x", which does not exist.*spelling/s },
  not_theirs: { user: "eve", says: accessInToken ? /token of eve does not list.*Add the id/s : /eve is not a member.*add the user/s },
};

for (const [code, mistake] of Object.entries(mistakes)) {
  test(`Why names ${code}`, async (t) => {
    const { owner, c } = await host.team();
    const { user = owner, key = secret, hostname = "localhost", typo = "", claims, unattributed } = mistake;
    host.routes.set("/mistaken", [200, sign({ sub: user, ...claims }, key)]);
    const url = host.page(`<statuswire-run conversation="${c}${typo}" token-url="/mistaken"></statuswire-run>`);
    const context = await newContext(browser);
    t.after(() => context.close());
    await (await context.newPage()).goto(url.replace("localhost", hostname));

    const flags = ["--user", user, "--conversation", c];
    let found;
    await until(async () => (found = await diagnose(...flags)).causes[0].code === code, () => JSON.stringify(found));
    const [cause] = found.causes;
    assert.equal(cause.unattributed, unattributed);
    if (unattributed) assert.deepEqual(found.refusals, []);
    assert.match(await host.server.run("why", ...flags), mistake.says);
    assert.equal((await diagnoseRemotely(...flags)).causes[0].problem, cause.problem);

    await consolePage.getByLabel("User", { exact: true }).fill(user);
    await consolePage.getByLabel("Conversation", { exact: true }).fill(c);
    await consolePage.keyboard.press("Enter");
    const shown = consolePage.getByRole("listitem").filter({ hasText: cause.problem });
    await shown.getByText(cause.fix.replaceAll("`", "")).waitFor();
    const shots = process.env.STATUSWIRE_SHOTS;
    if (shots) await consolePage.screenshot({ path: join(shots, `why-${code}.png`), fullPage: true });
  });
}
