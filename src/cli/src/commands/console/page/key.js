// @ts-check
// One key: its record, and what it has answered.

/**
 * @typedef {{ state: string, token: string, attempt: number, since_ms: number | null, until_ms: number | null, marked: boolean,
 *   outcome: string | null, label?: string | null, value?: string | null, first_trace?: string | null, release_reason?: string,
 *   flow?: { form: string, blocked: boolean, steps: { name: string, status: string }[] }, holder?: { name: string, granted_at_ms: number },
 *   result_omitted?: { length: number } | null, metadata?: { status: number | null }, resolution?: null | { token: string, at_ms: number, principal: string, reason: string } }} KeyRecord
 * @typedef {{ node: string, at_ms: number, until_ms: number, count: number, verb: string, reply: string, detail: string, client: string,
 *   from: string | null, trace: string | null }} AnswerLine
 * @typedef {{ lines: AnswerLine[], reach: { node: string, since_ms: number | null, gaps: string[] }[], missing: Missing[] }} Explanation
 * @typedef {{ record: KeyRecord | null, record_error: string | null, is_readable: boolean, result: string | null, checkpoint: string | null,
 *   notes: string[], items: Item[], was_released: boolean, explanation: Explanation | null, explanation_error: string | null }} KeyReport
 */

/** The tone of each state, and what a retry gets in it. @type {Record<string, [string, string]>} */
const STATES = {
  absent: ["idle", "There is no record under exactly this tenant, operation and key."],
  claimed: ["idle", "A worker runs it, and retries wait."],
  open: ["idle", "Nobody holds it, and the next retry runs it."],
  in_doubt: ["warn", "It may have happened. Retries are stopped until it is settled."],
  completed: ["good", "Retries get its result."],
  spent: ["idle", "Its result is gone, and retries do not run."],
};

/** @type {Record<string, string>} */
const OUTCOME_TONES = { rejected: "warn", error: "bad" };

/** A record's state in a word, its tone, and what a retry gets. @type {(record: KeyRecord, found: KeyReport) => string[]} */
function summaryOf(record, { items, is_readable: isReadable }) {
  const word = spaced(record.state) + (record.outcome ? `: ${record.outcome}` : "");
  const [tone, meaning] = STATES[record.state];
  if (items.some((it) => it.kind === "conflict")) return [`${word}, with a conflict`, "bad", "It may have run in both regions, and needs a person."];
  if (items.some((it) => it.kind === "erased")) return ["erased in doubt", "warn", "It may have happened, and needs a person. Retries get no result."];
  if (record.state !== "completed") return [word, tone, meaning];

  if (record.result_omitted) return [word, "warn", `It ran, but its result of ${plural(record.result_omitted.length, "byte")} was not kept. Retries get none.`];
  return [word, OUTCOME_TONES[record.outcome ?? ""] ?? tone, isReadable ? meaning : "Retries get its result, if that was kept."];
}

/** @type {(values: URLSearchParams) => Promise<View>} */
async function keyView(values) {
  const key = values.get("key");
  if (!key) return { draw: () => el("p", { class: "card padded" }, "Look up a key to see its record, and who was given which answer.") };

  /** @type {KeyReport} */
  const found = await call("key", {
    tenant: values.get("tenant")?.trim() || "default", operation: values.get("operation")?.trim() ?? "",
    key_hex: values.get("as") === "hex" ? key.trim() : hexOf(key),
  });
  const trimmed = { ...Object.fromEntries(values), key: key.trim() };
  const hint = () => found.record?.state === "absent" && key !== trimmed.key && values.get("as") !== "hex" &&
    notice("warn", "This key begins or ends with a space.", link("key", trimmed, "Look it up without"));
  return { draw: () => [hint(), recordSection(found), timelineSection(found)] };
}

/** @type {(found: KeyReport) => Element} */
function recordSection(found) {
  const { record, items } = found;
  inbox.rows = items;
  if (!record) return notice("bad", "The record could not be read:", found.record_error);

  const [word, tone, meaning] = summaryOf(record, found);
  return section("record", "Record", "", el("div", { class: "card padded" },
    el("div", { class: "fields" },
      el("p", { class: "grows" }, el("span", { class: `state toned ${tone}` }, word), " ", soft(meaning)),
      items.filter(isDoubt).map((item) => settleButton(item, { class: "primary" }))),
    items.map((item) => item.runs && el("div", { class: "fields" },
      el("p", { class: "grows" }, `The other run: ${runLine(item.runs[1])}`), settleButton(item, { class: "primary" }))),
    found.notes.map((note) => notice("warn", "Note:", note)),
    record.state !== "absent" && facts([
      ["Since", dateOf(record.since_ms)],
      ["Until", record.until_ms && dateOf(record.until_ms)],
      ["Attempt", `${record.attempt}, with the token ${record.token}${record.marked ? ", past its point of no return" : ""}`],
      ["Amount", record.value], ["Label", record.label], ["Holder's reason", record.release_reason], ["Trace", record.first_trace],
      [record.state === "claimed" ? "Holder" : "Last holder", record.holder && named(`${record.holder.name}, since ${dateOf(record.holder.granted_at_ms)}`)],
      [record.flow?.blocked ? "Steps, blocked" : "Steps",
        record.flow?.form === "steps" && named(record.flow.steps.map((step) => `${step.name}: ${spaced(step.status)}`).join(", "))],
      ["HTTP status", record.metadata?.status],
      ["Checkpoint", found.checkpoint && block(found.checkpoint)], ["Result", found.result && block(found.result)],
      ["Not shown", !found.is_readable && "Checkpoint and result need the role reader."],
    ])));
}

/** @type {(found: KeyReport) => Element} */
function timelineSection(found) {
  const { record, explanation, explanation_error: error } = found;
  const resolution = record?.resolution;
  const steps = (explanation?.lines ?? []).filter((line) => line.reply !== "resolved" || line.at_ms !== resolution?.at_ms).map((line) => ({
    at: line.at_ms,
    tone: ["error", "in_doubt", "conflict", "mismatch", "fenced", "too_old"].includes(line.reply) ? "warn" : "idle",
    title: `${line.verb} → ${spaced(line.reply)}`,
    detail: line.detail,
    about: [line.count > 1 && `${count(line.count)} times until ${timeOf(line.until_ms)}`, line.client, line.from, line.node, line.trace],
  }));
  // The lines are in the order of the log, which their times need not be.
  /** @type {(step: typeof steps[0]) => void} */
  const insert = (step) => void steps.splice(steps.findLastIndex((it) => it.at <= step.at) + 1, 0, step);
  if (record?.holder) insert({ at: record.holder.granted_at_ms, tone: "idle", title: "granted", detail: `to ${record.holder.name}`, about: [] });
  if (resolution) {
    // The outcome is the verdict's only while no later attempt has replaced it.
    const outcome = resolution.token === record.token ? record.outcome : null;
    const title = found.was_released ? VERDICTS.nothing_happened.title : outcome ? `The outcome is ${outcome}` : "An outcome was given";
    const by = resolution.principal && ` by ${resolution.principal}`;
    insert({ at: resolution.at_ms, tone: "warn", title: `verdict on a doubt${by}: ${title}.`, detail: resolution.reason, about: [] });
  }
  if (record?.since_ms) {
    const [title, tone] = summaryOf(record, found);
    insert({ at: record.since_ms, tone, title, detail: "", about: ["its present state"] });
  }

  const reach = (explanation?.reach ?? []).map(({ node, since_ms: since, gaps }) =>
    el("li", {}, `${node} ${[since === null ? "keeps no answers" : `has answers from ${dateOf(since)} on`, ...gaps].join("; ")}`));
  return section("timeline", "Timeline", "replays, refusals, takeovers and verdicts", el("div", { class: "card padded" },
    explanation ? missingNodes(explanation.missing) : notice("warn", "Its answers could not be read:", error),
    el("ul", { class: "timeline" }, steps.map((step) => el("li", { class: step.tone }, el("b", {}, step.title), " ", named(step.detail),
      el("div", {}, el("small", { class: "soft" }, [dateOf(step.at), ...step.about].filter(Boolean).join(" · ")))))),
    el("small", { class: "soft" }, el("ul", {}, reach))));
}
