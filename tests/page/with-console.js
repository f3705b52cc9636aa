/** The tests of `hapax console`, against a secure cluster of one node. They run in order, in one tab. */
import assert from "node:assert/strict";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { Tab, until } from "./browser.js";
import { startMock } from "./mock.js";

const HOSTILE = "=<img src=x onerror=alert(1)>";

/** Fills the open dialog, and asks for its confirmation. */
async function review(tab, verdict, ...results) {
  await tab.page.click(`[value=${verdict}]`);
  for (const [i, result] of results.entries()) await tab.page.type(`[name=result-${i}]`, result);
  await tab.page.type("[name=reason]", "seen in the ledger\n");
}

const confirmIt = (tab) => tab.page.locator("#confirmation .primary").click();
const settle = (tab, key) => tab.page.locator(`[aria-label="Settle ${key}"]`).click();
const go = (tab, hash) => tab.page.evaluate((it) => (location.hash = it), hash);

/** Leaves a flow whose step `charge` has succeeded, and whose step `mail` is in doubt. Returns a call that claims it again and reaches `mail`. */
async function doubtOfStep(desk, key) {
  const post = (verb, body) => desk.post(verb, { tenant: "globex", operation: "orders.place", key, ...body });
  async function reachMail() {
    const { token } = await post("claim", { flow: true, request: {} });
    const { action } = await post("step", { token, position: 0, begin: { name: "charge", arguments: {} } });
    const ended = action === "run" ? { result: "ch_1" } : undefined;
    return { token, ...(await post("step", { token, position: 1, ended, begin: { name: "mail" } })) };
  }

  const { token, step_key: stepKey } = await reachMail();
  const doubt = await post("step", { token, position: 2, release: { reason: "the mail server timed out" } });
  assert.deepEqual([doubt.reply, doubt.unfinished.step, doubt.step_key], ["in_doubt", "mail", stepKey]);
  return reachMail;
}

async function tabTo(tab, selector) {
  for (let presses = 0; !(await tab.page.evaluate((it) => document.activeElement.matches(it), selector)); presses++) {
    assert.ok(presses < 60, `the tab key does not reach ${selector}`);
    await tab.page.keyboard.press("Tab");
  }
}

async function assertUsable(tab) {
  for (const width of [500, 1200]) {
    await tab.assertFits(width);
    await tab.assertAccessible();
  }
}

export const tests = {
  async "the inbox has the doubts of all tenants, with their money, as text"({ tab, desk }) {
    await tab.shows("#inbox", /Nothing is in doubt/);
    for (const n of [1, 2, 3, 4, 5]) await desk.doubt("acme/eu", `order-${n}`, `${n}0.50EUR`, `Basket ${n}`);
    await desk.call("complete", "acme/eu", "paid", "--token", (await desk.claim("acme/eu", "paid")).token);
    await desk.doubt("zeta", HOSTILE, "900JPY", HOSTILE);
    await tab.page.click("[data-do=reload]");
    await tab.shows("#totals", /Waiting6.*¥900€152\.50/);
    await tab.shows(".inbox tbody tr:first-child", /order-1acme\/eu · payments\.charge€10\.50Basket 1the bank timed outsent to the bank/);
    assert.ok((await tab.text(".inbox")).includes(HOSTILE));
    assert.doesNotMatch(tab.page.url(), /token/);
    await assertUsable(tab);
  },

  async "a filter narrows the totals and the CSV"({ tab, desk }) {
    await tab.page.type("[name=text]", "jpy");
    await tab.shows("#totals", /Waiting1of 6.*stake¥900/);
    await (await tab.page.createCDPSession()).send("Browser.setDownloadBehavior", { behavior: "allow", downloadPath: desk.dir });
    await tab.page.click("[data-do=csv]");
    const file = await until("the file", async () => (await readdir(desk.dir)).find((it) => it.endsWith(".csv")));
    assert.match(await readFile(join(desk.dir, file), "utf8"), /^\ufefftenant,.*\r\n"zeta","payments.charge","'=<img.*"sent to the bank"\r\n$/);
    await go(tab, "doubts?text=€30.5+sent");
    await tab.shows("#totals", /Waiting1of 6.*stake€30\.50/);
    await go(tab, "doubts");
    await tab.shows("#totals", /Waiting6/);
  },

  async "a doubt is settled by keyboard, its retry is replayed, and the audit log names the user"({ tab, desk }) {
    await tabTo(tab, '[aria-label="Settle order-1"]');
    await tab.page.keyboard.type("\n ");
    await tabTo(tab, "textarea");
    await tab.page.keyboard.type('{"charge":12345678901234567890}');
    await assertUsable(tab);
    await tabTo(tab, "[name=reason]");
    await tab.page.keyboard.type("found at the bank\n\n");
    await tab.shows("#confirmation", /next retry gets this result as a success/);
    assert.equal((await desk.claim("acme/eu", "order-1")).reply, "in_doubt");
    await assertUsable(tab);

    await tabTo(tab, "#confirmation .primary");
    await tab.page.keyboard.press("Enter");
    await tab.shows("#outcome", /Settled: order-1/);
    assert.equal((await desk.claim("acme/eu", "order-1")).reply, "replayed");
    const line = (await desk.audited()).find((it) => it.verb === "resolve");
    assert.deepEqual([line.client, line.key, line.reason], ["dev", "order-1", "found at the bank"]);
  },

  async "a key has its result and a timeline"({ tab }) {
    await tab.page.click("#outcome a");
    await tab.shows("#record", /completed: success.*\{"charge":12345678901234567890\}/);
    await tab.shows("#timeline", /claim → in doubt.*verdict on a doubt by dev: The outcome is success\. found at the bank.*claim → replayed/);
    assert.doesNotMatch(await tab.text("#timeline"), /resolved/);
    await assertUsable(tab);
    await go(tab, "key?tenant=acme/eu&operation=payments.charge&key=order-1+");
    await tab.shows("#view", /ends with a space/);
    await go(tab, "doubts");
    await tab.shows("#totals", /Waiting5/);
  },

  async "of many, none is settled while one has a bad result"({ tab, desk }) {
    for (const key of ["order-2", "order-3"]) await tab.page.click(`[aria-label="Choose ${key}"]`);
    await tab.page.click(".inbox tbody a");
    await tab.shows("#record", /in doubt/);
    await tab.page.goBack();
    await tab.shows("#inbox", /2 chosen/);

    await tab.page.click("[data-do=settleChosen]");
    await review(tab, "refused", '"no funds"');
    await until("the field at fault", () => tab.page.$("[name=result-1]:invalid:focus"));
    assert.equal((await desk.claim("acme/eu", "order-2")).reply, "in_doubt");
    await tab.page.keyboard.press("Escape");
    await until("a closed dialog", () => tab.page.$("dialog:not([open])"));
    await tab.page.click("[data-do=settleChosen]");
    assert.equal(await tab.page.$eval("[name=result-0]", (it) => it.value), '"no funds"');

    await review(tab, "refused", "", '"expired"');
    await confirmIt(tab);
    await tab.shows("#outcome", /Settled: 2 keys/);
    const { outcome, result } = await desk.claim("acme/eu", "order-3");
    assert.match(`${outcome} ${result}`, /^rejected "?expired/);
  },

  async "a doubt of a later attempt is shown again, and not released"({ tab, desk }) {
    await settle(tab, "order-4");
    await review(tab, "nothing_happened");
    await tab.shows("#confirmation", /runs the work again/);
    const button = await (await tab.page.$("#confirmation .primary")).clickablePoint();
    await tab.page.mouse.move(button.x, button.y);
    await tab.page.mouse.down({ clickCount: 2 });
    await tab.page.mouse.up({ clickCount: 2 });
    assert.equal(await tab.page.$("#confirmation button:disabled"), null, "the second click of a double click confirms");
    const { token } = await desk.claim("acme/eu", "order-4");
    await desk.call("resolve", "acme/eu", "order-4", "--token", token, "--release", "--reason", "by another");
    await desk.doubt("acme/eu", "order-4", "40.50EUR", "Second attempt");

    await confirmIt(tab);
    await tab.shows("#outcome", /Changed meanwhile.*order-4.*attempt 2/);
    await tab.shows(".inbox", /Second attempt/);
    assert.equal((await desk.claim("acme/eu", "order-4")).reply, "in_doubt");
  },

  async "a resolver of some operations sees and settles only those"({ tab, desk }) {
    const own = await Tab.open(tab.page.browser(), await desk.linkOf("resolver"));
    await own.shows("#totals", /Waiting2/);
    await own.shows(".inbox", /needs the role reader/);
    await own.page.click(".inbox a[href*=order-4]");
    await own.shows("#record", /in doubt/);
    await own.page.click("#record .primary");
    await review(own, "nothing_happened");
    await confirmIt(own);
    await own.shows("#outcome", /Settled/);
    assert.equal((await desk.call("claim", "acme/eu", "order-4", "--lease", "1h")).reply, "granted");
    assert.deepEqual((await desk.audited()).filter((it) => it.client === "resolver" && it.verb === "get"), []);
    await own.page.close();
  },

  async "a user without the role is refused, and sees no empty list"({ tab, desk }) {
    const own = await Tab.open(tab.page.browser(), await desk.linkOf("reader"));
    await own.shows(".inbox", /order-5.*needs the role resolver/);
    assert.equal(await own.page.$(".inbox button, .inbox input"), null);

    await own.page.goto(await desk.linkOf("partial"));
    await own.shows("#totals", /Waiting1/);
    await go(own, "doubts?tenant=zeta");
    await own.shows("#view", /incomplete\. To list all doubts of zeta, you need the role/);

    await own.page.goto(await desk.linkOf("monitor"));
    await own.shows("#view", /needs the role resolver, reader or operator.*not known whether/);
    await go(own, "tenants?tenant=acme");
    await own.shows("#running", /needs the role operator/);
    assert.doesNotMatch(await own.text("#view"), /order-4|lease_ms/);
    await own.page.close();
  },

  async "a page of another origin is refused even with the token, and so is another browser"({ tab, desk }) {
    const { origin, hash } = new URL(await desk.linkOf("dev"));
    const mock = await startMock({ html: "<!doctype html>", policy: "" }, () => null);
    const own = await Tab.open(tab.page.browser(), mock.url);
    const request = { method: "POST", headers: { Authorization: `Bearer ${hash.slice(7)}` }, body: '{"ask":"state"}' };
    const seen = await own.page.evaluate((...call) => fetch(...call).then(() => "answered", () => "refused"), `${origin}/api`, request);
    mock.stop();
    assert.equal(seen, "refused");
    const statusFrom = async (from) => (await fetch(`${origin}/api`, { ...request, headers: { ...request.headers, origin: from } })).status;
    assert.deepEqual([await statusFrom(origin), await statusFrom(new URL(mock.url).origin)], [200, 403]);
    assert.equal((await fetch(`${origin}/api`, { headers: request.headers })).status, 405);

    await own.page.goto(origin);
    await own.shows("#problem", /open the link/);
    await own.page.goto(new URL(tab.page.url()).origin);
    await own.shows("#totals", /Waiting/);
    await own.page.close();
  },

  async "an alarm shows its runbook, and leads to the tenant"({ tab }) {
    await tab.page.bringToFront();
    await go(tab, "tenants");
    await tab.shows("#alarms summary", /stuck.*acme\/eu/, 400_000);
    await tab.page.click("[data-key*=stuck] > summary");
    await tab.page.click("[open] .runbook summary");
    await tab.shows(".runbook[open]", /What to do.*max_hold_ms/);
    await assertUsable(tab);

    await tab.page.click("[open] a");
    await tab.shows("#running", /order-4/);
    await tab.shows("#balance", /6 ended in doubt/);
    assert.match(await tab.text("#minutes"), /\d[sm] ago, when the nodes began to count/);
    await tab.shows("#policies", /mode enforce/);
    assert.doesNotMatch(await tab.text("main"), /\b(NaN|null|undefined|Invalid)\b|\[object/);
    await assertUsable(tab);
    assert.deepEqual(tab.complaints, []);
    assert.equal(new Set(tab.requests.map((it) => new URL(it).origin)).size, 1);
  },

  async "a verdict on a step of a flow holds for that step, and the flow goes on"({ tab, desk }) {
    const [retrySent, retryUnsent] = [await doubtOfStep(desk, "sent"), await doubtOfStep(desk, "unsent")];
    await go(tab, "doubts?tenant=globex");
    await tab.page.locator("[data-do=reload]").click();
    await tab.shows(".inbox", /only its step mail is in doubt: the mail server timed out/);

    await settle(tab, "sent");
    await tab.shows("#verdict", /sent · globex · orders\.place · step mail.*judge the named step alone/);
    assert.equal(await tab.page.$("[name=status]"), null);
    await assertUsable(tab);
    await review(tab, "happened", '{"message":7}');
    await tab.shows("#confirmation", /^It happened, in the named step\. The flow goes on.*step mail/);
    await assertUsable(tab);
    await confirmIt(tab);
    await tab.shows("#outcome", /Settled: sent/);

    await settle(tab, "unsent");
    await review(tab, "nothing_happened");
    await tab.shows("#confirmation", /runs the step again/);
    await confirmIt(tab);
    await tab.shows("#outcome", /Settled: unsent/);
    await tab.page.click("#outcome a");
    await tab.shows("#record", /Stepscharge: success, mail: nothing happened/);

    await until("both flows in the state", async () => JSON.parse(await desk.run("--json", "status")).state.flows.unfinished === 2);
    const { action, result } = await retrySent();
    assert.deepEqual([action, result], ["replay", { message: 7 }]);
    assert.equal((await retryUnsent()).action, "run");
    assert.deepEqual(tab.complaints, []);
  },

  async "an error is not green, and an erased doubt is offered only what is possible"({ tab, desk }) {
    const lookUp = (key) => go(tab, `key?tenant=initech&operation=payments.charge&key=${key}`);
    const complete = async (key, body) =>
      desk.post("complete", { tenant: "initech", operation: "payments.charge", key, token: (await desk.claim("initech", key)).token, ...body });
    await complete("failed", { outcome: "error", result: 1 });
    await lookUp("failed");
    await tab.shows("#record .bad", /completed: error/);

    await complete("large", { result_omitted: { length: 300_000, sha256: "00".repeat(32) } });
    await lookUp("large");
    await tab.shows("#record", /result of 300,000 bytes was not kept/);

    await desk.doubt("initech", "erased", "1.00EUR", "Basket");
    await desk.run("--tenant", "initech", "forget", "payments.charge", "erased", "--reason", "asked");
    await lookUp("erased");
    await tab.shows("#record", /erased in doubt.*needs a person/);
    await tab.page.click("#record .primary");
    assert.deepEqual(await tab.page.$$eval("[name=verdict]", (all) => all.map((it) => it.value)), ["happened", "refused"]);
    await review(tab, "happened");
    await tab.page.locator("[type=reset]").click();
    await tab.page.type("[name=reason]", "済".repeat(200));
    assert.match(await tab.page.$eval("[name=reason]", (it) => it.validationMessage), /at most 512 bytes/);
  },

  async "a long list keeps its page and its choice, and a cut one says so"({ tab, desk }) {
    await tab.page.reload();
    for (let n = 0; n < 80; n++) {
      const post = (verb, body) => desk.post(verb, { tenant: "umbrella", operation: "payments.charge", key: `many-${n}`, ...body });
      const { token } = await post("claim", { request: {}, lease_ms: 600_000 });
      if (n >= 25) await post("release", { token, unknown: true });
    }
    await go(tab, "doubts?tenant=umbrella");
    await tab.page.locator("[data-do=reload]").click();
    await tab.shows("#inbox", /1 to 50 of 55/);
    await tab.page.locator("[data-do=page]:not(:disabled)").click();
    await tab.shows("#inbox", /51 to 55 of 55/);
    await tab.page.click(".inbox tbody input");
    await tab.page.click(".inbox tbody a");
    await tab.shows("#record", /in doubt/);
    await tab.page.goBack();
    await tab.shows("#inbox", /1 chosen.*51 to 55 of 55/);

    await go(tab, "tenants?tenant=umbrella");
    await tab.shows("#running", /the oldest 20 of 25/);
  },

  async "another tab reads a list of its own"({ tab, desk }) {
    await desk.doubt("hooli", "early", "1.00EUR", "Basket");
    await go(tab, "doubts?tenant=hooli");
    await tab.shows("#totals", /Waiting1of/);
    await desk.doubt("hooli", "late", "2.00EUR", "Basket");
    const other = await Tab.open(tab.page.browser(), tab.page.url());
    await other.shows("#totals", /Waiting2of/);
    await other.page.close();

    await tab.page.bringToFront();
    await tab.page.type("[name=text]", "late");
    await tab.shows("#inbox", /This filter matches nothing/);
    await tab.page.click("[data-do=reload]");
    await tab.shows("#totals", /Waiting1of.*€2\.00/);
  },

  async "a cluster that is silent is said to be so"({ tab, desk }) {
    await desk.stopCluster();
    await go(tab, "doubts");
    await tab.shows("#view", /incomplete.*not known whether/);
  },
};
