// @ts-check
// The balances of tenants and operations, as a table.

/** @typedef {{ tenant: string, operation: string }} Pair */
/** @typedef {Record<string, Record<string, number> | undefined>} Counts */
/** @typedef {Pair & { mode: string | null, counts: Counts, running: number, oldest_running_ms: number | null }} BalanceRow */
/** @typedef {{ covers_ms: number, is_partial: boolean, rows: BalanceRow[], parents?: BalanceRow[] }} Balances */

/** @type {(counts: Counts, ...groups: string[]) => number} */
const sumOf = (counts, ...groups) => groups.flatMap((it) => Object.values(counts[it] ?? {})).reduce((a, b) => a + b, 0);
/** @type {(name: string) => string} */
const spaced = (name) => name.replaceAll("_", " ");

/** The groups with entries that are no success, and how each is said. */
const TROUBLES = [
  ["ended", ""], ["refused", "refused: "], ["holder_refused", "refused after the grant: "], ["unprotected", "unprotected: "], ["late", "late: "],
];

/** All that did not succeed, the commonest first. @type {(counts: Counts) => Element} */
function troublesOf(counts) {
  const all = TROUBLES.flatMap(([group, lead]) => Object.entries(counts[group] ?? {})
    .map(([entry, number]) => ({ number, text: lead + (entry === "in_doubt" ? "ended in doubt" : spaced(entry)) }))).filter(({ text }) => text !== "succeeded");
  const unanswered = (counts.stopped?.spent ?? 0) + (counts.stopped?.without_result ?? 0);
  if (unanswered > 0) all.push({ number: unanswered, text: "retries got no result" });

  // Some rejections and releases are part of any business.
  const items = all.sort((a, b) => b.number - a.number).map(({ number, text }) =>
    el("li", {}, ["rejected", "released"].includes(text) ? count(number) : attention(number), ` ${text}`));
  return items.length === 0 ? soft("nothing") : el("ul", { class: "entries" }, items);
}

/** @type {(balances: Balances, limit: number, tenantOf: (tenant: string) => Element) => unknown} */
function balanceSection({ covers_ms: covers, is_partial: isPartial, rows, parents = [] }, limit, tenantOf) {
  /** @type {[string, string, (row: BalanceRow) => unknown][]} */
  const columns = [
    ["Tenant and operation", "name", (row) => (row.tenant === "OTHER" ? soft("all others") : [
      tenantOf(row.tenant), el("div", { class: "soft" }, named(row.operation)),
      row.mode !== null && row.mode !== "enforce" && el("div", {}, toned("warn", `not enforced: ${row.mode}`))])],
    ["Without success", "name", (row) => troublesOf(row.counts)],
    ["Claims", "", (row) => count(sumOf(row.counts, "granted", "stopped", "refused", "unprotected"))],
    ["Stopped", "", (row) => count(sumOf(row.counts, "stopped"))],
    ["Granted", "", (row) => count(row.counts.granted?.new ?? 0)],
    ["Succeeded", "", (row) => count(row.counts.ended?.succeeded ?? 0)],
    ["Running", "", (row) => [count(row.running), row.running > 0 && el("div", { class: "soft" }, `oldest ${age(row.oldest_running_ms)}`)]],
  ];
  const about = [rows.length === 0 ? `no calls in the last ${age(covers)}` : `the last ${age(covers)}, those in trouble first`,
    isPartial && "; some calls may be missing, or count under all others"];
  return [
    parents.length > 0 && section("parents", "Balance by parent", "the sums of the tenants directly below each",
      table("parents", parents, 3, pairKey, columns)),
    section("balance", "Balance", about, rows.length > 0 && table("balance", rows, limit, pairKey, columns)),
  ];
}
