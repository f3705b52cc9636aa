// @ts-check
// One key: its record, and what it has answered.

/**
 * @typedef {{ state: string, token: string, attempt: number, since_ms: number | null, until_ms: number | null, marked: boolean,
 *   outcome: string | null, label?: string | null, value?: string | null, first_trace?: string | null, release_reason?: string,
 *   flow?: { form: string, blocked: boolean, steps: { name: string, status: string }[] }, holder?: { name: string, granted_at_ms: number },
 *   metadata?: { status: number | null }, resolution?: null | { at_ms: number, principal: string, reason: string } }} KeyRecord
 * @typedef {{ node: string, at_ms: number, until_ms: number, count: number, verb: string, reply: string, detail: string, client: string,
 *   from: string | null, trace: string | null }} AnswerLine
 * @typedef {{ lines: AnswerLine[], reach: { node: string, since_ms: number | null, gaps: string[] }[], missing: Missing[] }} Explanation
 * @typedef {{ record: KeyRecord | null, record_error: string | null, is_readable: boolean, result: string | null, checkpoint: string | null,
 *   gap: string | null, doubt: Item | null, explanation: Explanation | null, explanation_error: string | null }} KeyReport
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

/** @type {(values: URLSearchParams) => Promise<View>} */
async function keyView(values) {
  const key = values.get("key");
  if (!key) return { draw: () => el("p", { class: "card padded" }, "Look up a key to see its record, and who was given which answer.") };

  /** @type {KeyReport} */
  const found = await call("key", {
    tenant: values.get("tenant")?.trim() || "default", operation: values.get("operation")?.trim() ?? "",
    key_hex: values.get("as") === "hex" ? key.trim() : hexOf(key),
  });
  return { draw: () => [recordSection(found), timelineSection(found)] };
}

/** @type {(found: KeyReport) => Element} */
function recordSection({ record, doubt, ...found }) {
  inbox.rows = doubt ? [doubt] : [];
  if (!record) return notice("bad", "The record could not be read:", found.record_error);

  const [tone, meaning] = STATES[record.state];
  return section("record", "Record", "", el("div", { class: "card padded" },
    el("div", { class: "fields" },
      el("p", { class: "grows" }, el("span", { class: `state toned ${tone}` }, stateText(record)), " ", soft(meaning)),
      doubt && actionButton("settle", "Settle…", { class: "primary", value: idOf(doubt) })),
    found.gap && notice("warn", "Note:", found.gap),
    record.state !== "absent" && facts([
      ["Since", dateOf(record.since_ms)],
      ["Until", record.until_ms && dateOf(record.until_ms)],
      ["Attempt", `${record.attempt}, with the token ${record.token}${record.marked ? ", past its point of no return" : ""}`],
      ["Amount", record.value], ["Label", record.label], ["Holder's reason", record.release_reason], ["Trace", record.first_trace],
      ["Holder", record.holder && named(`${record.holder.name}, since ${dateOf(record.holder.granted_at_ms)}`)],
      [record.flow?.blocked ? "Steps, blocked" : "Steps",
        record.flow?.form === "steps" && named(record.flow.steps.map((step) => `${step.name}: ${spaced(step.status)}`).join(", "))],
      ["HTTP status", record.metadata?.status],
      ["Checkpoint", found.checkpoint && block(found.checkpoint)], ["Result", found.result && block(found.result)],
      ["Not shown", !found.is_readable && "Checkpoint and result need the role reader."],
    ])));
}

/** @type {(record: KeyRecord) => string} */
const stateText = (record) => spaced(record.state) + (record.outcome ? `: ${record.outcome}` : "");

/** @type {(found: KeyReport) => Element} */
function timelineSection({ record, explanation, explanation_error: error }) {
  const steps = (explanation?.lines ?? []).map((line) => ({
    at: line.at_ms,
    tone: ["error", "in_doubt", "conflict", "mismatch", "fenced", "too_old"].includes(line.reply) ? "warn" : "idle",
    title: `${line.verb} → ${spaced(line.reply)}`,
    detail: line.detail,
    about: [line.count > 1 && `${count(line.count)} times until ${timeOf(line.until_ms)}`, line.client, line.from, line.node, line.trace],
  }));
  // The lines are in the order of the log, which their times need not be.
  /** @type {(step: typeof steps[0]) => void} */
  const insert = (step) => void steps.splice(steps.findLastIndex((it) => it.at <= step.at) + 1, 0, step);
  const resolution = record?.resolution;
  if (resolution) insert({ at: resolution.at_ms, tone: "good", title: "verdict", detail: resolution.reason, about: [resolution.principal] });
  if (record?.since_ms) insert({ at: record.since_ms, tone: STATES[record.state][0], title: stateText(record), detail: "", about: ["its present state"] });

  const reach = (explanation?.reach ?? []).map(({ node, since_ms: since, gaps }) =>
    el("li", {}, `${node} ${[since === null ? "keeps no answers" : `has answers from ${dateOf(since)} on`, ...gaps].join("; ")}`));
  return section("timeline", "Timeline", "replays, refusals, takeovers and verdicts", el("div", { class: "card padded" },
    explanation ? missingNodes(explanation.missing) : notice("warn", "Its answers could not be read:", error),
    el("ul", { class: "timeline" }, steps.map((step) => el("li", { class: step.tone }, el("b", {}, step.title), " ", named(step.detail),
      el("div", {}, el("small", { class: "soft" }, [dateOf(step.at), ...step.about].filter(Boolean).join(" · ")))))),
    el("small", { class: "soft" }, el("ul", {}, reach))));
}
