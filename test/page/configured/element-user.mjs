// <statuswire-run> while the page's user signs out, or another signs in, without a page load.
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { until } from "../../node/until.mjs";
import { launch, openPage, shows } from "../chromium.mjs";
import { startHost } from "../host.mjs";

let browser, host, secret;
before(async () => {
  [browser, host] = await Promise.all([launch(), startHost('cookie: "session"\n')]);
  secret = (await readFile(join(host.server.data, "keys", "token.secret"), "utf8")).trim();
  host.routes.set("/login", [200, "<!doctype html><title>Sign in</title>"]);
});
after(() => Promise.all([browser?.close(), host?.close()]));

const button = (page, name) => page.getByRole("button", { name, exact: true });
const notice = (page) => page.locator(".notice:visible");
const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

function sign(sub, { seconds = 3_600, ...claims } = {}) {
  const signed = `${encode({ alg: "HS256", typ: "JWT" })}.${encode({ sub, exp: Math.floor(Date.now() / 1_000) + seconds, jti: randomUUID(), ...host.server.conversations.claimsOf(sub), ...claims })}`;
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

/** The owner's page with a question that only the owner may answer. `session.reply` is that of its token-url, which a cache may keep. */
async function begin(t, { claims = () => ({}), usesCookie = false } = {}) {
  const team = await host.team();
  const worker = await team.start("r");
  await worker.ask("q", "Refund?", ["yes"], { approvers: [team.owner] });
  const session = { requests: 0, signIn: (user) => (session.reply = () => [200, sign(user, claims()), { "Cache-Control": "max-age=3600" }]) };
  session.signIn(team.owner);
  host.routes.set(`/token-${team.c}`, () => (session.requests++, session.reply()));
  const login = usesCookie ? `cookie server="${host.server.http.replace("127.0.0.1", "localhost")}"` : `token-url="/token-${team.c}"`;
  const setCookie = (page, user) => page.context().addCookies([{ name: "session", value: sign(user), domain: "localhost", path: "/", httpOnly: true }]);
  const sockets = [];
  const page = await openPage(t, browser, {
    url: host.page(`<statuswire-run conversation="${team.c}" run="r" ${login}></statuswire-run>`, { connect: "*" }),
    before: (opened) => (opened.on("websocket", (socket) => sockets.push(socket)), usesCookie && setCookie(opened, team.owner)),
  });
  await button(page, "yes").waitFor();
  const isUntouched = async () => {
    const { questions, cancel_requested: isCancelled } = await worker.get();
    assert.deepEqual([questions.q.state, isCancelled], ["open", false]);
  };
  return { ...team, worker, session, page, sockets, isUntouched, setCookie: (user) => setCookie(page, user), card: page.locator("article"), focus: () => page.evaluate(() => dispatchEvent(new Event("focus"))) };
}

const visit = (page) => page.evaluate(() => document.querySelector("main").replaceWith(document.querySelector("main").cloneNode(true)));

describe("when the page's user changes", { concurrency: 2 }, () => {
  // With a session id in its claims, only the server can tell whose a token is.
  for (const [tokens, claims] of Object.entries({ plain: () => ({}), varying: () => ({ sid: randomUUID() }) })) {
    test(`a click is sent only for the user who saw the button, with ${tokens} tokens`, async (t) => {
      const { owner, member, session, page, card, sockets, isUntouched } = await begin(t, { claims });
      session.signIn(member);
      await button(page, "yes").click();
      await shows(notice(page), /^Nothing was sent, because the signed-in user has changed/);
      await shows(card, /No answer yet/);
      session.signIn(owner);
      await button(page, "Cancel").click();
      await button(page, "yes").waitFor();
      await isUntouched();
      await button(page, "yes").click();
      await shows(card, new RegExp(`${owner} answered: yes`));
      assert.deepEqual([await notice(page).count(), sockets.length], [0, 3]);
    });
  }

  test("each sign of a change makes the element ask, and an unchanged user keeps the page", async (t) => {
    const { owner, member, worker, session, page, card, focus } = await begin(t);
    await worker.ask("note", "Why?");
    await page.getByRole("textbox").fill("a draft");
    await focus();
    await until(() => session.requests > 1, "the check");
    await button(page, "Cancel").click({ trial: true });
    assert.equal(await page.getByRole("textbox").inputValue(), "a draft");

    const onDocument = (type) => () => page.evaluate((name) => document.body.dispatchEvent(new Event(name, { bubbles: true })), type);
    const signs = [
      () => visit(page),
      () => page.evaluate(() => document.querySelector("main").append(document.querySelector("statuswire-run"))),
      () => page.evaluate(() => dispatchEvent(new PageTransitionEvent("pageshow", { persisted: true }))),
      () => page.evaluate(() => history.pushState(null, "", "?next")),
      focus,
      ...["visibilitychange", "turbo:render", "htmx:afterRequest"].map(onDocument),
    ];
    for (const [i, give] of signs.entries()) {
      session.signIn(i % 2 === 0 ? member : owner);
      await give();
      await shows(card, i % 2 === 0 ? /No answer yet/ : /Refund\?yesOnly/);
    }
  });

  test("a user who has signed out sees nothing more", async (t) => {
    const { owner, session, page, card, sockets, focus, isUntouched } = await begin(t);
    const elsewhere = `${host.origin.replace("localhost", "127.0.0.1")}/login`;
    for (const reply of [[401, ""], [403, ""], [302, "", { Location: "/login" }], [302, "", { Location: elsewhere }], [200, '{"token":null}']]) {
      session.reply = () => reply;
      await (reply[0] === 401 ? button(page, "yes").click() : focus());
      await shows(notice(page), reply[0] === 200 ? /must reply with the token/ : /You are not signed in/);
      assert.deepEqual([await card.locator("visible=true").count(), await page.locator("statuswire-run").evaluate(({ runs }) => runs)], [0, []]);
      await until(() => sockets.at(-1).isClosed(), "the connection to close");
      session.signIn(owner);
      await focus();
      await button(page, "yes").waitFor();
    }
    await isUntouched();
  });

  test("an outage of token-url is no sign-out, but nothing is sent and a new element waits", async (t) => {
    const { member, worker, session, page, card, focus, isUntouched } = await begin(t);
    session.reply = () => [503, ""];
    await focus();
    await button(page, "yes").click();
    await shows(card.getByRole("alert"), /^The service is not available right now/);
    await worker.append("answer", "still live");
    await shows(card, /still live/);
    await isUntouched();

    await Promise.all([page.waitForEvent("console", (message) => /replied with status 503/.test(message.text())), visit(page)]);
    await shows(notice(page), /Trying again/);
    assert.equal(await card.count(), 0);
    session.signIn(member);
    await shows(card, /No answer yet/);
  });

  test("the renewal of a token notices another user", async (t) => {
    const { member, session, card } = await begin(t, { claims: () => ({ seconds: 4 }) });
    session.reply = () => [200, sign(member)];
    await shows(card, /No answer yet/);
  });

  test("with a cookie, a click has the rights of the user who is signed in now", async (t) => {
    const { owner, member, worker, page, card, focus, setCookie, isUntouched } = await begin(t, { usesCookie: true });
    await setCookie(member);
    await button(page, "yes").click();
    await shows(notice(page), /^Nothing was sent/);
    await shows(card, /No answer yet/);
    await isUntouched();
    await setCookie(owner);
    await visit(page);
    await button(page, "yes").waitFor();
    for (const [change, want] of [[() => setCookie("outsider"), /you do not have access/], [() => page.context().clearCookies(), /You are not signed in/]]) {
      await change();
      await focus();
      await shows(notice(page), want);
      assert.equal(await card.locator("visible=true").count(), 0);
    }
    await setCookie(owner);
    await focus();
    await button(page, "yes").click();
    await shows(card, new RegExp(`${owner} answered: yes`));
    await setCookie(member);
    await button(page, "Cancel").click();
    await shows(card, /Cancelling/);
    assert.equal((await worker.get()).cancelled_by, member);
  });
});
