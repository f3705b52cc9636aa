// What the status page and the console share: elements, figures as text, tables and alarms. Data stays text.
"use strict";

const DASH = "–";
/** Control and format characters, which could hide or reorder what stands beside them. */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

// Elements

const byId = (id) => document.getElementById(id);
const visible = (text) => String(text).replace(INVISIBLE, (it) => `\\u{${it.codePointAt(0).toString(16)}}`);

/** Makes an element. Children that are no nodes become text; `false` and `null` are left out. */
function el(tag, attributes, ...children) {
  const isSvg = tag === "svg" || tag === "path";
  const made = isSvg ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  const present = children.flat(Infinity).filter((child) => child !== false && child !== null);
  made.append(...present.map((child) => (child instanceof Node ? child : visible(child))));
  return made;
}

/** A name that someone else chose: its writing direction stays inside it. */
const named = (text) => el("bdi", {}, text);
const soft = (...children) => el("span", { class: "soft" }, children);
const toned = (tone, ...children) => el("span", { class: `toned ${tone}` }, children);
const joined = (items, between) => items.flatMap((item, i) => (i === 0 ? [item] : [between, item]));

/** Gives `shown` the children of `wanted`, and keeps each node that has a counterpart: by `data-key`, or else by position. */
function patch(shown, wanted) {
  const identities = (parent) => {
    let position = 0;
    return [...parent.childNodes].map((node) => [`${node.nodeName} ${node.dataset?.key ?? position++}`, node]);
  };
  const spare = new Map(identities(shown));
  const children = identities(wanted).map(([identity, fresh]) => {
    const node = spare.get(identity);
    spare.delete(identity);
    if (!node) return fresh;
    if (node instanceof Text) {
      if (node.data !== fresh.data) node.data = fresh.data;
      return node;
    }
    for (const name of node.getAttributeNames()) {
      if (name !== "open" && !fresh.hasAttribute(name)) node.removeAttribute(name);
    }
    for (const { name, value } of fresh.attributes) {
      if (node.getAttribute(name) !== value) node.setAttribute(name, value);
    }
    patch(node, fresh);
    return node;
  });
  const kept = new Set(children);
  for (const node of [...shown.childNodes]) if (!kept.has(node)) node.remove();
  let next = shown.firstChild;
  for (const node of children) {
    if (node === next) next = next.nextSibling;
    else shown.insertBefore(node, next);
  }
}

/** Runs `change`, and restores the focus and the selection, which a node loses when it moves or its text changes. */
function keepingPlace(change) {
  const focused = document.activeElement;
  const selection = getSelection();
  const ends = () => [selection.anchorNode, selection.anchorOffset, selection.focusNode, selection.focusOffset];
  const before = selection.isCollapsed ? null : ends();
  change();
  if (focused?.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true });
  if (before?.[0].isConnected && before[2].isConnected && ends().some((end, i) => end !== before[i])) {
    const within = (node, offset) => [node, Math.min(offset, node.length ?? node.childNodes.length)];
    selection.setBaseAndExtent(...within(before[0], before[1]), ...within(before[2], before[3]));
  }
}

// Figures as text

const known = (format) => (value) => (value === null || value === undefined ? DASH : format(value));
const fixed = (value, digits) =>
  value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });
/** One decimal place below 100; what is not zero never looks like it. */
const short = (value) => (value > 0 && value < 0.05 ? "<0.1" : fixed(value, value === 0 || value >= 100 ? 0 : 1));
const count = known((value) => fixed(value, 0));
const share = known((value) => `${short(value * 100)} %`);
const millis = known((value) => `${value > 0 && value < 10 ? short(value) : fixed(value, 0)} ms`);
const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
const timeOf = (ms) => new Date(ms).toLocaleTimeString("en-GB");
const yearOf = (ms) => (new Date(ms).getFullYear() === new Date().getFullYear() ? undefined : "numeric");
const dateOf = (ms) => `${new Date(ms).toLocaleDateString("en-GB", { day: "numeric", month: "short", year: yearOf(ms) })}, ${timeOf(ms)}`;

const age = known((ms) => {
  const units = [["d", 86400000], ["h", 3600000], ["m", 60000]];
  const [unit, size] = units.find(([, least]) => ms >= least) ?? ["s", 1000];
  return `${Math.floor(Math.max(ms, 0) / size)}${unit}`;
});

/** An amount to its last digit: it never passes through a floating-point number. */
function money({ currency, minor_units: digits, decimals }) {
  const minor = BigInt(digits);
  if (decimals === null || !/^[A-Z]{3}$/.test(currency)) {
    return [minor.toLocaleString("en"), el("small", { class: "soft" }, " minor units of ", named(currency))];
  }
  const unit = 10n ** BigInt(decimals);
  const format = { style: "currency", currency, minimumFractionDigits: 0, maximumFractionDigits: 0 };
  const fraction = decimals === 0 ? "" : `.${String(minor % unit).padStart(decimals, "0")}`;
  return (minor / unit).toLocaleString("en", format) + fraction;
}

// Parts

/** The lists that the reader has asked to see in full. */
const expanded = new Set();

/** The first `limit` items of a list, and the button that shows the others. */
function limited(list, items, limit) {
  if (items.length <= limit) return [items, null];
  const isFull = expanded.has(list);
  const button = el("button", { type: "button", class: "more", "data-key": "more", "data-list": list },
    isFull ? "Show fewer" : `Show all ${count(items.length)}`);
  return [isFull ? items : items.slice(0, limit), button];
}

function section(id, title, about, ...content) {
  return el("section", { id, "data-key": id, "aria-labelledby": `${id}-title` },
    el("div", { class: "heading" }, el("h2", { id: `${id}-title` }, title), el("p", {}, about)), content);
}

/** A table. A column is its heading, its class, and the function that fills its cell; the first names the row. */
function table(id, items, limit, keyOf, columns) {
  const [rows, more] = limited(id, items, limit);
  const cells = (item) => columns.map(([, kind, cell], i) =>
    (i === 0 ? el("th", { scope: "row", class: kind }, cell(item)) : el("td", { class: kind }, cell(item))));
  const head = el("tr", {}, columns.map(([title, kind]) => el("th", { scope: "col", class: kind }, title)));
  const body = rows.map((item) => el("tr", { "data-key": JSON.stringify([keyOf(item)]) }, cells(item)));
  const label = { "aria-labelledby": `${id}-title` };
  const whole = el("table", label, el("thead", {}, head), el("tbody", {}, body));
  return [el("div", { class: "card scrolls", tabindex: 0, role: "group", ...label }, whole), more];
}

const pairKey = (pair) => [pair.tenant, pair.operation];
const attention = (number) => (number > 0 ? toned("warn", count(number)) : count(number));
const notice = (tone, lead, ...rest) => el("p", { class: `notice ${tone}` }, el("strong", {}, lead), " ", rest);

const keyFigure = (title, kind, value, about) => el("div", { class: "figure" },
  el("dt", {}, title), el("dd", { class: `value ${kind}` }, value), el("dd", { class: "about" }, about));

/** The options with which a command reaches this cluster. */
let commandOptions = "";

function command(words) {
  const line = commandOptions && !words.startsWith("hapax dev") ? words.replace(/^hapax/, () => `hapax ${commandOptions}`) : words;
  return el("div", { class: "command" }, el("code", {}, line),
    el("button", { type: "button", "data-copy": "", "aria-label": `Copy ${visible(line)}` }, "Copy"));
}

/** A command about a pair, quoted for a POSIX shell; `null` if a word cannot be shown as it is. */
function commandFor(pair, verb, ...operands) {
  const words = [pair.operation, ...operands];
  if ([pair.tenant, ...words].some((word) => visible(word) !== word)) return null;
  // A backslash stands outside of the quotes, where all shells read it alike.
  const quoted = (word) => (/^[\w./:@-]+$/.test(word) ? word : `'${word.replace(/['\\]/g, "'\\$&'")}'`);
  const tenant = `--tenant${pair.tenant.startsWith("-") ? "=" : " "}${quoted(pair.tenant)}`;
  const endOfFlags = words.some((word) => word.startsWith("-")) ? ["--"] : [];
  return command(["hapax", tenant, verb, ...endOfFlags, ...words.map(quoted)].join(" "));
}

const CONDITIONS = new Map([
  ["healthy", ["Healthy", "good"]], ["degraded", ["Degraded", "warn"]], ["down", ["Down", "bad"]],
]);
const wordAndTone = (words, name) => words.get(name) ?? [name, "warn"];

function evidence(alarm, atMs, further) {
  const units = new Map([["share", share], ["ms", millis], ["per_minute", (it) => `${count(it)} a minute`]]);
  const figure = units.get(alarm.unit) ?? count;
  const fact = (title, ...value) => [el("dt", { "data-key": title }, title), el("dd", { "data-key": title }, value)];
  const client = (it) => el("li", {},
    joined([it.client, it.from].filter(Boolean).map(named), " at "), !it.client && !it.from && "unknown",
    soft(` · about ${plural(it.calls, "call")}`));
  const keyOf = (key) => (key.text === null
    ? [soft(key.hex === null ? "key with hash " : "key in hex "), el("code", {}, key.hex ?? key.hash)]
    : el("code", {}, named(key.text)));
  const example = (it) => el("li", {},
    soft(`${timeOf(it.at_ms)} · `), keyOf(it.key), it.tenant && [soft(" of "), named(it.tenant)], it.trace !== null && [soft(" · trace "), el("code", {}, it.trace)]);
  const shown = alarm.examples.find((it) => it.key.text !== null);
  const explain = alarm.pair && shown ? commandFor({ ...alarm.pair, tenant: shown.tenant ?? alarm.pair.tenant }, "explain", shown.key.text) : null;
  // The advice has its commands between backticks; one at its end is the next step.
  const [, advice, step] = /^(.*?)(?:`(hapax [^`]*)`\.?)?$/s.exec(alarm.advice);
  return el("div", { class: "evidence" },
    alarm.impact ? el("p", {}, el("b", {}, alarm.impact)) : null,
    el("p", {}, advice.split("`").map((part, i) => (i % 2 === 0 ? part : el("code", {}, part)))),
    step ? command(step) : null,
    el("dl", {},
      fact(alarm.last_seen_ms ? "Last seen" : "Now", alarm.last_seen_ms ? `${age(atMs - alarm.last_seen_ms)} ago: ` : null,
        figure(alarm.now), alarm.usual !== null && soft(` · usually ${figure(alarm.usual)}`),
        alarm.keys > 0 && soft(` · ${plural(alarm.keys, "key")}`)),
      fact("Since", dateOf(alarm.since_ms), soft(" · raised by ", joined(alarm.nodes.map(named), ", "))),
      alarm.runbook ? fact("Runbook", el("code", {}, alarm.runbook)) : null,
      alarm.clients.length > 0 && fact("Clients", el("ul", {}, alarm.clients.map(client))),
      alarm.examples.length > 0 && fact("Examples", el("ul", {}, alarm.examples.map(example)))),
    explain, further?.(alarm) ?? null);
}

/** `further` may add to the evidence of each. */
function alarms(state, further) {
  if (state.alarms.length === 0) return null;
  const [shown, more] = limited("alarms", state.alarms, 6);
  const one = (alarm) => {
    const subject = alarm.pair ? pairKey(alarm.pair) : alarm.nodes;
    return el("details", { class: "alarm", "data-key": JSON.stringify([alarm.kind, subject]) },
      el("summary", {},
        el("span", { class: "kind toned warn" }, alarm.kind.replaceAll("_", " ")),
        el("span", { class: "what" }, el("b", {}, joined(subject.map((it) => (it === "*" ? "all tenants" : named(it))), " · ")), " ", named(alarm.summary)),
        el("span", { class: "age soft" },
          alarm.last_seen_ms ? `last seen ${age(state.at_ms - alarm.last_seen_ms)} ago` : `for ${age(state.at_ms - alarm.since_ms)}`),
        el("span", { class: "opener" }, "What to do")),
      evidence(alarm, state.at_ms, further));
  };
  return section("alarms", "Alarms", "the newest first", el("div", { class: "card" }, shown.map(one)), more);
}

async function copy(button) {
  const code = button.previousSibling;
  getSelection().selectAllChildren(code);
  // Without HTTPS there is no clipboard; the command is then selected, for the reader to copy.
  const isCopied = await navigator.clipboard?.writeText(code.textContent).then(() => true, () => false);
  button.textContent = isCopied ? "Copied" : "Selected";
}
