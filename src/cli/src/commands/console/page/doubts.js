// @ts-check
// The inbox of doubts and conflicts.

/**
 * @typedef {{ rows: Item[], offset: number, page_rows: number, found: number, all: number, totals: Amount[], without_value: number,
 *   oldest_ms: number | null, omissions: string[], is_reading: boolean, read_at_ms: number }} InboxScreen
 */

const READING_POLL_INTERVAL_MS = 250;

const inbox = {
  /** The console keeps a list for each tab. */
  tab: crypto.randomUUID(),
  /** The filter under which the chosen were chosen. */
  filter: "",
  needsReload: true,
  /** @type {Item[]} */
  rows: [],
  /** As they were when they were chosen. @type {Map<string, Item>} */
  chosen: new Map(),
  /** @type {Map<string, { token?: string, text?: string, error?: string }>} */
  checkpoints: new Map(),
};

/** @type {(item: Item) => string} */
const idOf = (item) => JSON.stringify([item.tenant, item.operation, item.key_hex, item.version]);
/** A conflict needs a look at its runs, so it is settled alone. @type {(item: Item) => boolean} */
const isDoubt = (item) => item.kind !== "conflict";
/** @type {(item: Item) => boolean} */
const canBeChosen = (item) => isDoubt(item) && !item.missing_role;

/** @type {(values: URLSearchParams) => object} */
const queryOf = (values) => ({
  text: values.get("text") ?? "", tenant: (values.get("tenant") ?? "").trim(),
  older_ms: Number(values.get("older")), order: values.get("order") || "oldest",
});

/** @type {(values: URLSearchParams) => Promise<View>} */
async function doubtsView(values) {
  const reload = inbox.needsReload;
  inbox.needsReload = false;
  if (reload) inbox.checkpoints.clear();

  // What a filter hides must not stay chosen.
  const query = queryOf(values);
  if (JSON.stringify(query) !== inbox.filter) inbox.chosen.clear();
  inbox.filter = JSON.stringify(query);

  /** @type {InboxScreen} */
  const shown = await call("inbox", { tab: inbox.tab, query, offset: Math.max(0, parseInt(values.get("offset") ?? "") || 0), reload });
  const draw = () => drawInbox(shown);
  return shown.is_reading ? { draw, againMs: READING_POLL_INTERVAL_MS } : { draw, more: () => readCheckpoints(shown.rows) };
}

/** @type {(rows: Item[]) => Promise<void>} */
async function readCheckpoints(rows) {
  const items = rows.filter((item) => item.kind === "doubt" && !inbox.checkpoints.has(idOf(item)));
  if (items.length === 0) return;
  const found = await call("checkpoints", { items }).catch((error) => items.map(() => ({ error: textOf(error) })));
  items.forEach((item, i) => inbox.checkpoints.set(idOf(item), found[i]));
}

/** @type {(item: Item) => Element} */
function checkpointOf(item) {
  const found = inbox.checkpoints.get(idOf(item));
  if (!found) return soft(DASH);
  if (found.token !== item.token) return soft(found.error ?? "the record has changed");
  return found.text ? el("code", { class: "clipped", title: visible(found.text) }, named(found.text)) : soft("no checkpoint");
}

/** @type {(shown: InboxScreen) => unknown} */
function drawInbox(shown) {
  inbox.rows = shown.rows;
  const isWhole = !shown.is_reading && shown.omissions.length === 0;
  const omissions = shown.omissions.length > 0 && el("div", { class: "notices", "data-key": "omissions" },
    notice("warn", "This list is incomplete.", shown.omissions.join(" ")));
  const about = shown.is_reading ? `reading, ${count(shown.all)} so far` : `as of ${timeOf(shown.read_at_ms)}`;
  if (shown.found > 0) return [omissions, inboxFigures(shown, isWhole), section("inbox", "To settle", about, inboxTable(shown))];

  const none = isWhole ? "Nothing is in doubt, in all that your roles let you see." : "It is not known whether anything is in doubt.";
  const text = shown.all > 0 ? `This filter matches nothing in the list of ${count(shown.all)}.` : none;
  return [omissions, section("inbox", "To settle", about, el("p", { class: "card padded" }, shown.is_reading ? "Reading…" : text))];
}

/** @type {(shown: InboxScreen, isWhole: boolean) => Element} */
function inboxFigures(shown, isWhole) {
  const [totals, more] = limited("totals", shown.totals, 3);
  /** @type {(amount: Amount) => Element} */
  const line = (amount) => el("li", {}, money(amount));
  const atLeast = !isWhole && soft(", at least");
  return el("dl", { id: "totals", "data-key": "totals", class: "card figures three" },
    keyFigure(["Waiting", atLeast], "", count(shown.found), shown.found < shown.all ? `of ${count(shown.all)} in all` : "for a decision"),
    keyFigure("Oldest", "", age(Date.now() - (shown.oldest_ms ?? 0)), `since ${dateOf(shown.oldest_ms)}`),
    keyFigure(["At stake", atLeast && atLeast.cloneNode(true)], "several", totals.length === 0 ? DASH : [el("ul", {}, totals.map(line)), more],
      shown.without_value > 0 ? `and ${count(shown.without_value)} of unknown value` : "by currency"));
}

/** @type {(shown: InboxScreen) => Element} */
function inboxTable({ rows, offset, page_rows: pageRows, found }) {
  /** @type {(action: string, label: string, isChosen: boolean, value: string) => Element} */
  const box = (action, label, isChosen, value) =>
    el("input", { type: "checkbox", "data-do": action, "aria-label": visible(label), value, ...(isChosen && { checked: "" }) });
  /** @type {(item: Item) => Element} */
  const row = (item) => el("tr", { "data-key": idOf(item) },
    el("td", {}, canBeChosen(item) && box("choose", `Choose ${keyText(item)}`, inbox.chosen.has(idOf(item)), idOf(item))),
    el("th", { scope: "row", class: "name" }, keyLink(item), el("small", { class: "soft" }, named(item.tenant), " · ", named(item.operation))),
    el("td", {}, item.value ? money(item.value) : DASH),
    el("td", { class: "name" }, item.label !== null && named(item.label), !isDoubt(item) && toned("bad", "Conflict"),
      el("small", { class: "soft" }, named(item.reason))),
    el("td", { class: "name" }, checkpointOf(item)),
    el("td", { title: dateOf(item.since_ms) }, age(Date.now() - item.since_ms)),
    el("td", {}, settleButton(item, { "aria-label": visible(`Settle ${keyText(item)}`) })));

  const doubts = rows.filter(canBeChosen);
  const titles = [["Key", "word"], ["Amount", ""], ["Label and reason", "word"], ["Checkpoint", "word"], ["Age", ""], ["Verdict", ""]];
  const head = el("tr", {},
    el("td", {}, doubts.length > 0 && box("chooseAll", "Choose all on this page", doubts.every((it) => inbox.chosen.has(idOf(it))), "")),
    titles.map(([title, kind]) => el("th", { scope: "col", class: kind }, title)));
  const { size } = inbox.chosen;
  return el("div", { class: "card" },
    el("div", { class: "bar" }, el("p", {}, size === 0 ? "Find out what each one did before you settle it." : `${count(size)} chosen`),
      actionButton("settleChosen", "Settle the chosen…", { class: "primary", ...disabledIf(size === 0) })),
    el("div", { class: "scrolls" },
      el("table", { class: "inbox", "aria-labelledby": "inbox-title" }, el("thead", {}, head), el("tbody", {}, rows.map(row)))),
    el("div", { class: "bar" }, el("p", {}, `${count(offset + 1)} to ${count(offset + rows.length)} of ${count(found)}`),
      actionButton("page", "Previous", { value: offset - pageRows, ...disabledIf(offset === 0) }),
      actionButton("page", "Next", { value: offset + pageRows, ...disabledIf(offset + pageRows >= found) })));
}

/** @type {(items: Item[], isChosen: boolean) => void} */
function choose(items, isChosen) {
  for (const item of items) {
    if (isChosen) inbox.chosen.set(idOf(item), item);
    else inbox.chosen.delete(idOf(item));
  }
}

/** @type {(values: URLSearchParams) => Promise<void>} */
async function saveCsv(values) {
  const { text, is_whole: isWhole } = await call("csv", { tab: inbox.tab, query: queryOf(values) });
  const href = URL.createObjectURL(new Blob([text], { type: "text/csv" }));
  el("a", { href, download: `doubts-${new Date().toISOString().slice(0, 10)}${isWhole ? "" : "-incomplete"}.csv` }).click();
  URL.revokeObjectURL(href);
}
