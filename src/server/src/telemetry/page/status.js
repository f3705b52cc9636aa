// The sections of the status page, and its polling.

const POLL_INTERVAL_MS = 2000;
const ANSWER_TIMEOUT_MS = 5000;
/** A state that has not been replaced for this long is old, whatever the reason. */
const STATE_AGE_MAX_MS = 10000;
/** The top line has room for this many reasons; more are listed below it. */
const TOP_REASONS_MAX = 2;

const rate = known(short);
const bytes = known((value) => {
  const power = Math.min(Math.floor(Math.log2(Math.max(value, 1)) / 10), 5);
  return `${short(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
});

/** One bar for each minute; the last minute is still in progress, and paler. */
function sparkline(minutes) {
  const [width, height, most] = [240, 24, Math.max(0, ...minutes)];
  const step = width / minutes.length;
  const bars = minutes.map((claims, i) => {
    const top = claims === 0 ? height : height - Math.max(1, (claims / most) * height);
    return `M${i * step} ${height}V${top.toFixed(1)}h${step - Math.min(2, step / 4)}V${height}z`;
  });
  const label = `At most ${plural(most, "claim")} a minute; ${count(minutes.at(-1))} so far in this one`;
  const frame = { viewBox: `0 0 ${width} ${height + 1}`, preserveAspectRatio: "none" };
  return el("svg", { class: "spark", role: "img", "aria-label": label, ...frame },
    el("path", { class: "base", d: `M0 ${height}h${width}v1H0z` }),
    el("path", { d: bars.slice(0, -1).join("") }),
    el("path", { class: "partial", d: bars.at(-1) ?? "" }));
}

// Sections

const NODE_STATES = new Map([
  ["up", ["up", "good"]], ["not_ready", ["not ready", "warn"]], ["silent", ["silent", "bad"]],
]);
const areDoubtsKnown = (state) => state.shards.every((shard) => shard.in_doubt !== null);

/** Whether payments still run while a node, a leader or a home is missing, and what to do. */
function impact({ shards: all, nodes: members, regions, condition }) {
  const leaderless = all.filter((it) => it.leader === null).length;
  const stopped = (regions?.routes ?? []).filter((it) => it.role === "home" && !it.is_serving).map((it) => named(it.route));
  const absent = members.filter((it) => it.state === "silent").map((it) => named(it.name));
  const start = absent.length > 0 && [" Start ", joined(absent, ", "), "."];
  const say = (tone, lead, text, words, runbook) => el("div", { id: "impact", class: "notices" },
    notice(tone, lead, text, " The runbook is ", el("code", {}, `docs/runbooks/${runbook}.md`), "."), command(words));

  if (condition === "down" && leaderless > 0) {
    return say("bad", "Payments fail", [`for the keys of ${count(leaderless)} of ${plural(all.length, "shard")}.`, start],
      "hapax status", "shard-without-leader");
  }
  if (stopped.length > 0) {
    return say("bad", "Payments fail in this region", ["for ", joined(stopped, ", "), "."], "hapax region status", "region-no-home");
  }
  return start && say("warn", "Payments still run.", ["The loss of another node may stop them.", start], "hapax status", "node-down");
}

function notices(state) {
  const { condition, reasons, missing } = state;
  const [word, tone] = wordAndTone(CONDITIONS, condition);
  const absent = missing.map(({ node, why }) => [named(node), ` ${why}`]);
  return [
    reasons.length > TOP_REASONS_MAX && notice(tone, `${word}:`, joined(reasons.map(named), "; "), "."),
    missing.length > 0 && notice("warn", "The figures are incomplete:", joined(absent, "; "), "."),
    impact(state),
  ];
}

/** Of a figure that lacks a part, only a lower bound is known. */
function sum(number, isWhole, format = count) {
  if (isWhole) return format(number);
  return number === 0 ? DASH : [el("small", { class: "soft" }, "at least "), format(number)];
}

const alerting = (number) => (number > 0 ? "toned warn" : "");

function figures(state) {
  const { day, doubts } = state;
  const counted = state.at_ms - day.since_ms;
  const period = soft(counted >= 23 * 3600000 ? " in 24 h" : ` in ${age(counted)}`);
  const isWhole = state.missing.length === 0;
  const twice = day.possibly_ran_twice ?? null;
  const [atStake, moreAtStake] = limited("at-stake", day.possibly_ran_twice_value ?? [], 2);
  const twiceAbout = atStake.length > 0 ? [el("ul", {}, atStake.map((it) => el("li", {}, money(it)))), moreAtStake] : "runs, by an estimate";
  const stoppedAbout = isWhole && day.hits_and_misses > 0 ? `duplicates; the hit rate is ${share(day.hits / day.hits_and_misses)}` : "duplicates";
  const [amounts, more] = limited("amounts", day.protected, 3);
  const worth = amounts.length === 0 ? sum(0, isWhole) : [el("ul", {}, amounts.map((it) => el("li", {}, money(it)))), more];
  const isLong = amounts.length > 1 || amounts.some((it) => it.minor_units.length > 8);
  const worthAbout = isWhole ? "kept from moving twice" : "or more, kept from moving twice";
  const oldest = doubts.length > 0 && el("a", { href: "#doubts" }, `the oldest for ${age(doubts[0].oldest_age_ms)}`);
  return el("section", { id: "figures", "data-key": "figures", "aria-label": "Key figures" },
    el("dl", { class: "card figures five" },
      keyFigure(["Stopped", period], "", sum(day.duplicates_stopped, isWhole), stoppedAbout),
      keyFigure(["Protected", period.cloneNode(true)], isLong ? "several" : "", worth,
        amounts.length === 0 ? "the value of stopped duplicates" : worthAbout),
      keyFigure(["Possibly ran twice", period.cloneNode(true)], alerting(twice), twice === null ? DASH : sum(twice, isWhole), twiceAbout),
      keyFigure(["Left unclear", period.cloneNode(true)], alerting(day.unclear_calls), sum(day.unclear_calls, isWhole),
        "calls whose effect is unknown"),
      keyFigure(["In doubt", soft(" now")], alerting(state.in_doubt), sum(state.in_doubt, areDoubtsKnown(state)),
        oldest ? [state.in_doubt === 1 ? "claim, " : "claims, ", oldest] : "claims that need a decision")));
}

function welcome() {
  return section("welcome", "No claims yet", "", el("div", { class: "card padded" },
    el("p", {}, "Operations and tenants appear here as soon as a client claims a key. Run this twice: the second run is stopped."),
    command("hapax run jobs.hello today -- echo hello"),
    el("p", {}, "To see this page with the traffic of a made-up shop, start a development cluster with:"),
    command("hapax dev --demo")));
}

function operations(state) {
  const rows = state.operations;
  if (rows.length === 0) return state.day.claims === 0 && state.missing.length === 0 ? welcome() : null;
  // Traffic that began recently gets wider bars, and the heading says so.
  const fits = (minutes) => rows.every((row) => row.last_hour.slice(0, -minutes).every((claims) => claims === 0));
  const minutes = [10, 30].find(fits) ?? 60;
  return section("operations", "Operations", "over the last minute",
    table("operations", rows, 12, (row) => row.operation, [
      ["Operation", "name", (row) => (row.operation === "OTHER" ? soft("all others") : named(row.operation))],
      [minutes === 60 ? "Last hour" : `Last ${minutes} minutes`, "word", (row) => sparkline(row.last_hour.slice(-minutes))],
      ["Claims/s", "", (row) => rate(row.claims_per_second)],
      ["Hit rate", "", (row) => share(row.stopped)],
      ["Call errors", "", (row) => attention(row.errors)],
      ["p99", "", (row) => millis(row.p99_ms)],
    ]));
}

function nodes(state) {
  const stateOf = (node) => {
    const [word, tone] = wordAndTone(NODE_STATES, node.state);
    return el("span", { class: `state ${tone}${tone === "good" ? "" : " toned"}` }, word);
  };
  const offset = known((ms) => `${ms > 0 ? "+" : ""}${count(ms)} ms`);
  return section("nodes", "Nodes", ["as ", named(state.node), " sees them"],
    table("nodes", state.nodes, 64, (node) => node.name, [
      ["Node", "name", (node) => named(node.name)],
      ["State", "word", stateOf],
      ["Up for", "", (node) => age(node.uptime_ms)],
      ["Leads", "", (node) => count(node.leads)],
      ["Records", "", (node) => count(node.records)],
      ["Disk free", "", (node) => bytes(node.free_bytes)],
      ["Sync p99", "", (node) => millis(node.sync_p99_ms)],
      ["Clock", "", (node) => offset(node.clock_offset_ms)],
      ["Version", "", (node) => node.software ?? DASH],
    ]));
}

/** Only a cluster with an open gap has this section. */
function gaps(state) {
  const open = (state.gaps ?? []).filter((gap) => gap.is_open);
  if (open.length === 0) return null;
  const row = ({ tenants: under, source, since_ms: since, end_ms: end, awaits_merge: awaitsMerge }) => el("div", { class: "more", "data-key": `${source} ${under} ${end}` },
    notice("bad", "A gap is open:", "work ", under !== "*" && ["of ", named(under), " "],
      `${since === null ? "before" : `from ${dateOf(since)} to`} ${dateOf(end)} may be missing.`),
    awaitsMerge && command("hapax gap merge PLACE --identity FILE"),
    /^(\*|\w[\w./-]*)$/.test(under) && command(`hapax gap close '${under}' --imported --reason TEXT`));
  return section("gaps", "Gaps", "keys without a date wait until you have imported that work, and closed the gap", open.map(row));
}

/** Only a cluster that is a region has this section. */
function routes({ regions, regions_error: error, undated = [] }) {
  if (error) return section("routes", "Routes", ["not known: ", named(error)]);
  if (!regions) return null;
  const member = (route, name) => [named(name),
    route.voters.some((it) => it.region === name && !it.is_up) && [" ", toned("bad", "silent")]];
  const home = (route) => [member(route, route.home), route.is_forced && [" ", toned("warn", "forced")],
    route.role === "home" && !route.is_serving && [" ", toned("bad", "stopped")]];
  const lag = known((ms) => (ms < 1000 ? millis(ms) : age(ms)));
  const gap = (route) => {
    if (route.gap_end_ms !== null) return toned("bad", `open, to ${timeOf(route.gap_end_ms)}`);
    return route.role === "home" ? "none" : DASH;
  };
  const withoutDate = (route) => {
    const row = undated.find((it) => it.route === route.route);
    return row ? [count(row.undated), " of ", count(row.grants)] : DASH;
  };
  const more = (key, ...rest) => el("div", { class: "more", "data-key": key }, rest);
  const lasting = regions.lasting_gaps.map(({ prefix, end_ms: end }) => more(`gap ${prefix} ${end}`,
    notice("warn", "No region can close a gap:", "requests of ", named(prefix), ` first sent before ${dateOf(end)} may have run.`)));
  const listings = regions.routes.filter((it) => it.conflicts > 0 && /^[\w./*-]+$/.test(it.route))
    .map(({ route }) => more(route, command(`hapax region conflicts ${route.startsWith("-") ? "-- " : ""}'${route}'`)));
  if (regions.routes.length === 0) return section("routes", "Routes", "none", lasting);
  const about = ["as the region ", named(regions.region ?? DASH), " sees them; ", el("code", {}, "hapax region status"), " says more"];
  return section("routes", "Routes", about,
    table("routes", regions.routes, 64, (route) => route.route, [
      ["Route", "name", (route) => named(route.route)],
      ["Role here", "word", (route) => route.role],
      ["Home", "word", home],
      ["Standby", "word", (route) => member(route, route.standby)],
      ["Witness", "word", (route) => (route.witness === null ? "none" : member(route, route.witness))],
      ["Lag", "", (route) => lag(route.lag_ms)],
      ["Gap", "", gap],
      ["Undated grants", "", withoutDate],
      ["In doubt", "", (route) => attention(route.in_doubt)],
      ["Conflicts", "", (route) => (route.conflicts > 0 ? toned("bad", count(route.conflicts)) : count(route.conflicts))],
    ]), listings, lasting);
}

function tenants(state) {
  if (state.pairs.length === 0) return null;
  const nameOf = (name) => (name === "OTHER" ? soft("all others") : named(name));
  // Only a cluster with revisions has these columns.
  const ofRevisions = [["Superseded", "superseded"], ["Conflict", "revision_conflict"]]
    .filter(([, name]) => state.pairs.some((row) => row[name] > 0))
    .map(([title, name]) => [title, "", (row) => share(row[name])]);
  return section("tenants", "Tenants", "the busiest, over the last minute; runs that fail are in the balance",
    table("tenants", state.pairs, 10, pairKey, [
      ["Tenant", "name", (row) => nameOf(row.tenant)],
      ["Operation", "name", (row) => nameOf(row.operation)],
      ["Claims/s", "", (row) => [!row.is_labelled && row.tenant !== "OTHER" && soft("at least "), rate(row.claims_per_second)]],
      ["Hit rate", "", (row) => share(row.stopped)],
      ["Mismatch", "", (row) => share(row.mismatch)],
      ...ofRevisions,
      ["Call errors", "", (row) => attention(row.errors)],
      ["p99", "", (row) => millis(row.p99_ms)],
    ]));
}

function inDoubt(state) {
  const listed = state.doubts.reduce((claims, row) => claims + row.claims, 0);
  const isWhole = areDoubtsKnown(state) && listed >= state.in_doubt;
  if (state.doubts.length === 0 && state.in_doubt > 0) {
    return section("doubts", "Claims in doubt",
      ["their tenants are not known; list them with ", el("code", {}, "hapax list --all --state in_doubt")]);
  }
  if (state.doubts.length === 0) {
    return section("doubts", "Claims in doubt", isWhole ? "none" : "not known: not every shard has answered");
  }
  const about = ["find out whether each one happened, then decide it with ", el("code", {}, "hapax console"),
    !isWhole && "; there may be more than these"];
  return section("doubts", "Claims in doubt", about,
    table("doubts", state.doubts, 10, pairKey, [
      ["Tenant", "name", (row) => named(row.tenant)],
      ["Claims", "", (row) => count(row.claims)],
      ["Oldest", "", (row) => age(row.oldest_age_ms)],
      ["List them", "wide", (row) => commandFor(row, "list --state in_doubt") ?? named(row.operation)],
    ]));
}

/** Only a cluster that has unfinished flows, or may have some, has this section. */
function unfinishedFlows(state) {
  const flows = state.flows ?? { unfinished: 0, unknown_shards: state.shards.length };
  const isWhole = flows.unknown_shards === 0;
  const unreported = `${plural(flows.unknown_shards, "shard")} ${flows.unknown_shards === 1 ? "has" : "have"} not reported`;
  if (flows.unfinished === 0) return isWhole ? null : section("flows", "Unfinished flows", `not known: ${unreported}`);

  return section("flows", "Unfinished flows", ["a worker finishes them, unless they are blocked", !isWhole && `; ${unreported}`],
    el("dl", { class: "card figures" },
      keyFigure("Unfinished", "", sum(flows.unfinished, isWhole), "begun, and not running now"),
      keyFigure("Blocked", alerting(flows.blocked), sum(flows.blocked, isWhole), "need new code or a decision"),
      keyFigure("Without a worker", alerting(flows.overdue), sum(flows.overdue, isWhole), "due for over a minute"),
      keyFigure("Oldest", "", sum(flows.oldest_age_ms, isWhole, age), "since it began")),
    el("div", { class: "more" }, command("hapax list --all --unfinished")));
}

function shards(state) {
  const isAbsent = ({ role }) => role === null || role === "stopped";
  const urgency = (shard) => (shard.leader === null ? 2 : Number(shard.replicas.some(isAbsent)));
  const rows = [...state.shards].sort((a, b) => urgency(b) - urgency(a) || a.shard - b.shard);
  const replica = (it) => el("li", {}, named(it.node), " ", isAbsent(it) ? toned("bad", it.role ?? "unknown") : soft(it.role));
  return section("shards", "Shards", rows.some((row) => urgency(row) > 0) ? "those that need attention first" : "",
    table("shards", rows, 8, (row) => row.shard, [
      ["Shard", "word", (row) => row.shard],
      ["Leader", "word", (row) => (row.leader === null ? toned("bad", "no leader") : named(row.leader))],
      ["Replicas", "wide", (row) => el("ul", { class: "replicas" }, row.replicas.map(replica))],
      ["Records", "", (row) => count(row.records)],
      ["Lag", "", (row) => count(row.lag)],
      ["In doubt", "", (row) => attention(row.in_doubt)],
    ]));
}

function splits(state) {
  if (!state.splits?.length) return null;
  const progress = (row) => [row.activity, row.percent !== null && `${row.percent} %`].filter(Boolean).join(" ");
  return section("splits", "Splits", "shards that give half of their keys to a new one",
    table("splits", state.splits, 8, (row) => row.shard, [
      ["Shard", "word", (row) => `${row.shard} → ${row.child}`],
      ["Progress", "word", (row) => progress(row) || soft("none")],
      ["Left", "", (row) => (row.left_ms === null ? "" : age(row.left_ms))],
      ["Waits for", "wide", (row) => (row.waits_for === null ? "" : named(row.waits_for))],
    ]));
}

// The page

/** The last readable state, and when it arrived by this browser's clock. */
let latest = null;
/** Why `latest` is not current: `{ word, tone, text, needsToken }`; `null` while it is. */
let problem = null;
let isPaused = false;
let token = null;

/** The tab's icon: its shape tells the tones apart as well as its colour. */
function iconOf(tone) {
  const shapes = {
    good: '<circle cx="8" cy="8" r="7" fill="#23945a"/><path d="M4.8 8.2l2.2 2.3 4.2-4.7"/>',
    warn: '<path d="M8 .5l8 14.5H0z" fill="#cf8500" stroke="none"/><path d="M8 5.5v4.5m0 1.2v1.8"/>',
    bad: '<rect x="1" y="1" width="14" height="14" rx="3" fill="#d0362a" stroke="none"/><path d="M5 5l6 6m0-6l-6 6"/>',
    idle: '<circle cx="8" cy="8" r="5.5" stroke="#858b92" stroke-width="2.5"/>',
  };
  const frame = 'xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="none" stroke="#fff" stroke-width="1.8"';
  return `data:image/svg+xml,${encodeURIComponent(`<svg ${frame}>${shapes[tone]}</svg>`)}`;
}

const balance = ({ balances }) => (balances?.rows.length ? balanceSection(balances, 6, named) : null);

function viewOf(state) {
  commandOptions = /^[\w.:[\]-]+$/.test(state.client_addr ?? "") ? `--cluster ${state.client_addr.replace(/^\[.*/, "'$&'")}` : "";
  const lead = notices(state).filter(Boolean);
  return el("div", {}, lead.length > 0 && el("div", { class: "notices", "data-key": "notices" }, lead),
    [figures, gaps, alarms, routes, balance, operations, nodes, tenants, inDoubt, unfinishedFlows, splits, shards].map((part) => part(state)));
}

function summaryOf(state) {
  if (problem) return isPaused ? "Old figures" : `Old figures, from ${age(Date.now() - latest.arrived)} ago`;
  const reasons = joined(state.reasons.slice(0, TOP_REASONS_MAX).map(named), "; ");
  const size = `${plural(state.nodes.length, "node")} · ${plural(state.shards.length, "shard")}`;
  const archive = typeof state.archive?.lag_ms === "number" ? ` · archive ${age(state.archive.lag_ms)} behind` : "";
  return [reasons.length > 0 && el("b", {}, reasons, state.reasons.length > TOP_REASONS_MAX && "; …"), " ",
    `${size} · ${rate(state.claims_per_second)} claims/s${archive}`];
}

function render(view = latest && viewOf(latest.state)) {
  const state = latest?.state;
  const [word, tone] = problem ? [problem.word, problem.tone] : wordAndTone(CONDITIONS, state.condition);
  const alarmCount = problem ? 0 : state.alarms.length;
  const fill = (id, ...children) => patch(byId(id), el("div", {}, children));
  keepingPlace(() => {
    fill("condition", word);
    fill("problem", problem && notice(tone, problem.text,
      state ? `What you see below is old: it is from ${dateOf(state.at_ms)}.` : ""));
    if (!state) return;
    fill("summary", summaryOf(state));
    fill("clock", timeOf(state.at_ms));
    patch(byId("view"), view);
  });
  byId("condition").className = tone;
  byId("view").classList.toggle("old", problem !== null);
  byId("login").hidden = !problem?.needsToken;
  document.title = `${visible(word)}${alarmCount > 0 ? `, ${plural(alarmCount, "alarm")}` : ""} · Hapax`;
  const icon = iconOf(tone);
  if (byId("icon").href !== icon) byId("icon").href = icon;
}

/** Asks the node once. Returns `{ state, view }`, or the problem. */
async function ask() {
  const failed = (word, text) => ({ problem: { word, tone: "bad", text } });
  let response, body;
  try {
    const headers = token ? { Authorization: `Bearer ${token}` } : {};
    response = await fetch("state.json", { headers, cache: "no-store", signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) });
    body = await response.text();
  } catch (error) {
    const isLate = error.name === "TimeoutError" || error.name === "AbortError";
    return failed("No answer", isLate ? `The node has not answered within ${age(ANSWER_TIMEOUT_MS)}.` : "The node cannot be reached.");
  }
  if (response.status === 401 || response.status === 403) {
    const refused = response.status === 401 ? "The node does not accept this token." : "This client lacks the role monitor.";
    const text = token || response.status === 403 ? refused : "The node shows its state only to monitors.";
    return { problem: { word: "Locked", tone: "warn", text, needsToken: true } };
  }
  if (!response.ok) {
    const reason = body.trim().slice(0, 300).replace(/\s+/g, " ").replace(/\.$/, "");
    return failed("Unavailable", `The node answers ${response.status}${reason && ": "}${reason}.`);
  }
  try {
    const state = JSON.parse(body);
    return { state, view: viewOf(state) };
  } catch {
    return failed("Unreadable", "The answer is not a state that this page can read; try reloading it.");
  }
}

let timer = null;
/** Counts the polls, so that the answer to an overtaken one is dropped. */
let polls = 0;

async function poll() {
  clearTimeout(timer);
  const own = ++polls;
  const answer = await ask();
  if (own !== polls) return;
  timer = setTimeout(poll, POLL_INTERVAL_MS);
  problem = answer.problem ?? null;
  if (answer.state && answer.state.at_ms !== latest?.state.at_ms) {
    latest = { state: answer.state, arrived: Date.now() };
    render(answer.view);
    return;
  }
  if (!problem && Date.now() - latest.arrived > STATE_AGE_MAX_MS) {
    problem = { word: "Out of date", tone: "bad", text: "The node, or a cache before it, repeats the same state." };
  }
  render();
}

function stopPolling(text) {
  clearTimeout(timer);
  polls++;
  problem = { word: "Paused", tone: "idle", text };
  render();
}

/** Runs `use` on the tab's storage, which a browser may refuse; the token then lasts until the page is reloaded. */
function withStorage(use) {
  try {
    return use(sessionStorage, `hapax token ${location.pathname}`);
  } catch {
    return null;
  }
}

byId("view").addEventListener("click", ({ target }) => {
  if (target.matches("[data-copy]")) copy(target);
  if (target.matches("[data-list]")) {
    if (!expanded.delete(target.dataset.list)) expanded.add(target.dataset.list);
    render();
  }
});

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  token = byId("token").value.trim();
  byId("token").value = "";
  withStorage((storage, key) => storage.setItem(key, token));
  poll();
});

byId("pause").addEventListener("click", () => {
  isPaused = !isPaused;
  byId("pause").textContent = isPaused ? "Resume" : "Pause";
  if (isPaused) stopPolling("You have paused this page.");
  else poll();
});

// A browser slows or freezes a tab that is hidden, which then must not go on showing a condition.
document.addEventListener("freeze", () => isPaused || stopPolling("The browser has paused this tab."));
document.addEventListener("resume", () => isPaused || poll());
document.addEventListener("visibilitychange", () => {
  if (document.hidden || isPaused) return;
  if (latest && !problem && Date.now() - latest.arrived > STATE_AGE_MAX_MS) stopPolling("The browser has paused this tab.");
  poll();
});

token = withStorage((storage, key) => storage.getItem(key));
poll();
