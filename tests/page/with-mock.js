/** The tests against a mock node. Each gets `open(answer)`, which returns a new tab and its mock. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { until } from "./browser.js";
import { alarm, day, degraded, down, empty, flows, healthy, pair, route } from "./mock.js";

const always = (state) => () => ({ state });
const iconOf = (tab) => tab.page.$eval("#icon", (link) => link.href);

export const tests = {
  async "each condition has its word, title and icon"(open) {
    const { tab, mock } = await open(always(healthy()));
    const icons = new Set();
    for (const [state, title] of [[healthy(), "Healthy"], [degraded(), "Degraded, 1 alarm"], [down(), "Down, 1 alarm"]]) {
      mock.answer = always(state);
      await tab.shows("#condition", new RegExp(`^${title.split(",")[0]}$`));
      assert.equal(await tab.page.title(), `${title} · Hapax`);
      icons.add(await iconOf(tab));
      await tab.assertAccessible();
    }
    assert.equal(icons.size, 3);
    assert.deepEqual(tab.complaints, []);
  },

  async "a silent node is named, and its figures are dashes"(open) {
    const { tab } = await open(always(degraded()));
    await tab.shows(".notices", /incomplete.*node-3 is silent/);
    assert.match(await tab.text("#summary"), /^node-3 is silent; 2 claims in doubt/);
    assert.deepEqual(await tab.texts("#nodes tbody tr:last-child > *"), ["node-3", "silent", ...Array(7).fill("–")]);
    assert.deepEqual(await tab.texts(".figure .value"), ["at least 18,204", "€1,204,550.12", "at least 12", "–", "2"]);
    assert.match(await tab.text("#figures"), /duplicatesProtected.*Possibly ran twice.*€340\.00/);
    assert.match(await tab.text("#impact"), /Payments still run.*Start node-3.*node-down\.md.*hapax status/);
    assert.equal(await tab.text("#doubts .command code"), "hapax --tenant acme list --state in_doubt payments.charge");
  },

  async "without a leader, the claims in doubt are not known"(open) {
    const { tab } = await open(always(down()));
    await tab.shows("#doubts", /not known/);
    assert.match(await tab.text("#impact"), /Payments fail for the keys of 1 of 3 shards\. Start node-3.*shard-without-leader\.md/);
    assert.equal(await tab.text(".figure:last-child .value"), "–");
    assert.match(await tab.text("#shards tbody tr:first-child"), /^2no leader.*–––$/);
  },

  async "what nobody has counted is not zero, and an alarm that has passed says when"(open) {
    const nothing = day({ claims: 0, duplicates_stopped: 0, hits: 0, hits_and_misses: 0, protected: [], possibly_ran_twice: null });
    const { tab } = await open(always({ ...degraded(), day: nothing, alarms: [alarm({ last_seen_ms: Date.now() - 190_000, since_ms: 86_400_000 })] }));
    await tab.shows("#figures .value", /^–\n–\n–\n–\n2$/);
    assert.doesNotMatch(await tab.text("#figures"), /\b0 claims/);
    assert.match(await tab.text("#alarms summary"), /last seen 3m ago/);
    assert.match(await tab.text(".evidence"), /Last seen3m ago.*Since\d Jan 1970/);
  },

  async "claims in doubt without their tenants are not shown as none"(open) {
    const { tab } = await open(always(healthy({ in_doubt: 2, doubts: [] })));
    await tab.shows("#doubts", /their tenants are not known/);
  },

  async "unfinished flows are counted, and those of a shard that has not reported are not shown as none"(open) {
    const { tab, mock } = await open(always(healthy()));
    await tab.shows("#figures", /hit rate is 22\.2\s%/);
    assert.deepEqual(await tab.texts("#flows"), []);

    mock.answer = always(healthy({ flows: flows({ unfinished: 1204, blocked: 2, oldest_age_ms: 1_020_000 }) }));
    await tab.shows("#flows .value", /^1,204\n2\n0\n17m$/);
    assert.deepEqual(await tab.texts("#flows .toned"), ["2"]);
    assert.equal(await tab.text("#flows .command code"), "hapax list --all --unfinished");
    await tab.assertAccessible();
    await tab.assertFits(320);

    mock.answer = always(healthy({ flows: flows({ unfinished: 3, overdue: 1, oldest_age_ms: 90_000, unknown_shards: 2 }) }));
    await tab.shows("#flows .value", /^at least 3\n–\nat least 1\nat least 1m$/);
    assert.match(await tab.text("#flows .heading"), /2 shards have not reported/);

    mock.answer = always(down());
    await tab.shows("#flows", /^Unfinished flowsnot known: 1 shard has not reported$/);
    mock.answer = always(healthy({ flows: undefined }));
    await tab.shows("#flows", /^Unfinished flowsnot known: 3 shards have not reported$/);
    assert.deepEqual(tab.complaints, []);
  },

  async "claims out of order have columns only while there are any"(open) {
    const { tab, mock } = await open(always(healthy()));
    await tab.shows("#tenants thead", /Hit rateMismatchCall errors/);
    const ordered = { ...healthy().pairs[0], superseded: 0.25, revision_conflict: 0.125 };
    mock.answer = always(healthy({ pairs: [ordered] }));
    await tab.shows("#tenants thead", /MismatchSupersededConflictCall errors/);
    assert.match(await tab.text("#tenants tbody"), /25\.0\s%12\.5\s%/);
    await tab.assertFits(320);
  },

  async "only a region has routes, and what it does not know is not shown as none"(open) {
    const { tab, mock } = await open(always(healthy()));
    await tab.shows("#nodes", /node-1/);
    assert.deepEqual(await tab.texts("#routes"), []);
    const following = route({ route: "*", role: "standby", home: "<b id=made>", lag_ms: 40, gap_end_ms: null, conflicts: 2, voters: [] });
    const regions = { region: "eu", routes: [route(), following], lasting_gaps: [{ prefix: "old", end_ms: 1 }] };
    mock.answer = always(healthy({
      regions,
      undated: [{ route: "acme", grants: 9, undated: 7 }],
      gaps: [{ tenants: "acme", source: "region", since_ms: null, end_ms: 1, is_open: true }],
    }));
    await tab.shows("#routes tbody tr:first-child", /^acmehomeeuus silentap–open, to [\d:]{8}7 of 93120$/);
    assert.match(await tab.text("#routes tbody tr:last-child"), /^\*standby<b id=made>usap40\sms––3122$/);
    assert.equal(await tab.text("#routes .command code"), "hapax region conflicts '*'");
    assert.equal(await tab.text("#gaps .command code"), "hapax gap close 'acme' --imported --reason TEXT");
    assert.match(await tab.text("#routes .notice"), /No region can close a gap: requests of old/);
    await tab.assertAccessible();
    await tab.assertFits(320);
    mock.answer = always(healthy({ regions_error: "no leader" }));
    await tab.shows("#routes", /^Routesnot known: no leader$/);
    assert.deepEqual(tab.complaints, []);
  },

  async "money is exact"(open) {
    const amounts = [
      ["EUR", String(2n ** 128n - 1n), 2, "€3,402,823,669,209,384,634,633,746,074,317,682,114.55"],
      ["JPY", "9007199254740993", 0, "¥9,007,199,254,740,993"],
      ["KWD", "1005", 3, "KWD\u00a01.005"],
      ["USD", "7", 2, "$0.07"],
      ["ZZZ", "1234", null, "1,234 minor units of ZZZ"],
    ];
    const all = amounts.map(([currency, digits, decimals]) => ({ currency, minor_units: digits, decimals }));
    const { tab } = await open(always(healthy({ day: day({ protected: all, possibly_ran_twice_value: [] }) })));
    await tab.page.locator("#figures button").click();
    assert.deepEqual(await tab.texts("#figures li"), amounts.map((it) => it[3]));
    await tab.assertFits(320);
  },

  async "whatever callers send stays text"(open) {
    const markup = `"><b id=made>'</b><img src=x onerror=alert(1)></script>`;
    const [text, shown] = [`${markup}\u202e\n\u001b[2J`, `${markup}\\u{202e}\\u{a}\\u{1b}[2J`];
    const long = Array(4).fill("w".repeat(64)).join("/");
    const example = { at_ms: 1, key: { text, hex: null, hash: text }, trace: text };
    const state = healthy({
      node: text, reasons: [text, text, text], missing: [{ node: text, why: text }], pairs: [pair(text, { operation: text }), pair(long)],
      day: day({ protected: [{ currency: text, minor_units: "1", decimals: 2 }] }), in_doubt: 2,
      doubts: [text, long].map((tenant) => ({ tenant, operation: "pay", claims: 1, oldest_age_ms: 1 })),
      alarms: [
        alarm({ pair: { tenant: text, operation: text }, summary: text, advice: text, examples: [example],
          clients: [{ client: text, from: text, calls: 1 }] }),
        alarm({ pair: { tenant: long, operation: "pay" } }),
        alarm({ kind: text, unit: "constructor", pair: null, nodes: [text] }),
      ],
    });
    Object.assign(state.nodes[0], { name: text, state: text, software: text });
    Object.assign(state.shards[0], { leader: text, replicas: [{ node: text, role: text }] });
    state.operations[0].operation = text;
    const { tab } = await open(always(state));
    await tab.shows("#tenants", /www/);
    await tab.page.$$eval("details", (all) => all.forEach((it) => (it.open = true)));
    assert.deepEqual(await tab.texts("#tenants tbody th"), [shown, long]);
    for (const id of ["figures", "alarms", "operations", "nodes", "doubts", "shards"]) {
      assert.ok((await tab.text(`#${id}`)).includes(shown), id);
    }
    assert.doesNotMatch(await tab.text("#view"), /[\p{Cc}\p{Cf}]/u);
    assert.deepEqual(await tab.texts("#made, img, main script"), []);
    await tab.assertFits(1200);
    await tab.assertFits(320);
    assert.deepEqual(tab.complaints, []);
  },

  async "a shell reads a command's key as one word"(open) {
    const key = `-a b'c"$(echo d)\\e;*`;
    const examples = [{ at_ms: 1, key: { text: key, hex: null, hash: "0" }, trace: null }];
    const { tab } = await open(always(healthy({ alarms: [alarm({ examples })] })));
    await tab.shows(".command code", /explain/);
    const words = execFileSync("sh", ["-c", `hapax() { printf '%s\\n' "$@"; }; ${await tab.text(".command code")}`]);
    assert.deepEqual(String(words).split("\n"), ["--tenant", "acme/noisy", "explain", "--", "payments.charge", key, ""]);
  },

  async "a refresh keeps the focus, the selection and what is open"(open) {
    const [first, second] = [alarm(), alarm({ kind: "mismatch" })];
    const { tab, mock } = await open(always(healthy({ alarms: [first, second] })));
    await tab.page.locator("details:last-child summary").click();
    const select = (selector) => tab.page.$eval(selector, (it) => getSelection().setBaseAndExtent(it.firstChild, 0, it.firstChild, 4));
    const place = () => tab.page.evaluate(() =>
      [document.activeElement.closest("details[open]")?.querySelector(".kind").textContent, String(getSelection())]);

    await select("#tenants tbody tr:last-child bdi");
    mock.answer = always({ ...degraded(), alarms: [alarm({ kind: "storm" }), second, first], pairs: [pair("acme/noisy"), pair("acme")] });
    await tab.shows("#alarms", /storm/);
    assert.deepEqual(await tab.texts(".kind"), ["storm", "mismatch", "duplicates"]);
    assert.deepEqual(await place(), ["mismatch", "acme"]);

    await select("#tenants tbody td:nth-child(3)");
    mock.answer = always(healthy({ alarms: [second], pairs: [pair("acme/noisy", { claims_per_second: 51.2 })] }));
    await tab.shows("#tenants", /51\.2/);
    assert.deepEqual(await place(), ["mismatch", "51.2"]);
  },

  async "whatever keeps the state from arriving, the page does not stay healthy"(open) {
    const { tab, mock } = await open(always(healthy()));
    const failures = [
      [null, "No answer", /has not answered within 5s/],
      [{ status: 503, body: "the node is <b>starting</b>\n" }, "Unavailable", /503: the node is <b>starting<\/b>\./],
      [{ body: "<html>Sign in</html>" }, "Unreadable", /not a state/],
      [{ body: "{}" }, "Unreadable", /not a state/],
      [{ state: healthy({ at_ms: Date.now() }) }, "Out of date", /repeats the same state/],
    ];
    for (const [reply, word, why] of failures) {
      mock.answer = always(healthy());
      await tab.shows("#condition", /^Healthy$/);
      assert.equal(await tab.text("#problem"), "");
      const icon = await iconOf(tab);
      mock.answer = () => reply;
      await tab.shows("#problem", why);
      assert.match(await tab.text("#problem"), /What you see below is old/);
      assert.deepEqual([await tab.text("#condition"), await tab.page.title()], [word, `${word} · Hapax`]);
      assert.notEqual(await iconOf(tab), icon);
      assert.match(await tab.text("#operations"), /payments\.charge/);
    }
    await tab.assertAccessible();
  },

  async "a paused page says so, and resumes"(open) {
    const { tab, mock } = await open(always(healthy()));
    await tab.shows("#condition", /Healthy/);
    await tab.page.click("#pause");
    assert.equal(await tab.page.title(), "Paused · Hapax");
    assert.match(await tab.text("#problem"), /is old/);
    mock.answer = always(down());
    await tab.page.click("#pause");
    await tab.shows("#condition", /Down/);
  },

  async "a locked node gets a token, which stays in the tab"(open) {
    const replies = new Map([["Bearer hapax_monitor", { state: healthy() }], ["Bearer hapax_caller", { status: 403 }]]);
    const { tab } = await open((request) => replies.get(request.headers.authorization) ?? { status: 401 });
    await tab.shows("#problem", /only to monitors/);
    await tab.assertAccessible();
    for (const [token, selector, result] of [
      ["hapax_wrong", "#problem", /does not accept this token/],
      ["hapax_caller", "#problem", /lacks the role monitor/],
      [" hapax_monitor ", "#condition", /Healthy/],
    ]) {
      await tab.page.type("#token", `${token}\n`);
      await tab.shows(selector, result);
    }
    assert.ok(await tab.page.$("#login[hidden]"));
    await tab.page.reload();
    await tab.shows("#condition", /Healthy/);
    assert.deepEqual(await tab.page.evaluate(() => [localStorage.length, document.cookie]), [0, ""]);
    assert.ok(tab.requests.every((url) => !url.includes("hapax_")));
  },

  async "a new cluster says how to begin, with commands to copy"(open) {
    const { tab } = await open(always(empty()));
    await tab.shows("#welcome", /No claims yet.*hapax dev --demo/);
    await tab.assertAccessible();
    await tab.page.click("#welcome button");
    await until("the selection", () => tab.page.evaluate(() => String(getSelection()).startsWith("hapax run ")));
  },

  async "of many shards, those in trouble come first"(open) {
    const { shards: [sound, , leaderless] } = down();
    const shards = Array.from({ length: 1024 }, (_, shard) => ({ ...(shard === 700 ? leaderless : sound), shard }));
    const { tab } = await open(always({ ...down(), shards }));
    await tab.shows("#shards tbody th", /^700\n0\n1\n2\n3\n4\n5\n6$/);
    await tab.page.click("#shards button");
    assert.equal((await tab.texts("#shards tbody th")).length, 1024);
  },
};
