/** What Hapax is worth, and what waits for a person. */
import { page } from "./layout.js";
import { bars, figure, graph } from "./panels.js";
import { JOB, OPERATION, PAIR, hitRate, perSecond, total } from "./queries.js";

const STOPPED = `hapax_duplicates_stopped_total{${PAIR}}`;
const IN_DOUBT = `hapax_in_doubt_claims{${PAIR}}`;
/** 0 while the cluster reports its claims in doubt, so that an outage does not read as none. */
const NONE_IN_DOUBT = `0 * sum(hapax_claims_in_doubt{${JOB}})`;

/** The growth of a counter of minor units, in whole units of each currency. */
function money(counter: string): string {
  return (
    `${total(`${counter}{${PAIR}}`, "currency")} / ` +
    `max by (currency) (max_over_time(hapax_currency_minor_units{${JOB}}[$__range]))`
  );
}

function budget(level: string, title: string, meaning: string) {
  return bars({
    title,
    description:
      `${meaning} This is the part of that budget that is left, over the last 30 days and all tenants; ` +
      "below 0 % it is overspent.",
    unit: "percentunit",
    decimals: 0,
    colours: ["red", [0.1, "orange"], [0.5, "green"]],
    queries: [[`sort(hapax:slo_budget_left:ratio30d{${OPERATION}, level="${level}"})`, "{{operation}}"]],
  }).max(1);
}

const figures = [
  figure({
    title: "Duplicates stopped",
    description: "Repeated requests that did not run a second time, in the chosen time range.",
    unit: "locale",
    decimals: 0,
    queries: [[total(STOPPED), "duplicates"]],
  }),
  figure({
    title: "Money protected",
    description:
      "The value of the payments whose second run was stopped, in the chosen time range. Ten retries of one charge " +
      "protect one charge. It covers only claims that state their value, in a currency of ISO 4217.",
    unit: "locale",
    decimals: 0,
    empty: "no value reported",
    queries: [[money("hapax_protected_value_minor_units_total"), "{{currency}}"]],
  }),
  figure({
    title: "Possibly ran twice",
    description:
      "An estimate of the runs that may have been second ones, in the chosen time range: fenced holders, takeovers " +
      "after a mark, duplicates that observe let through, and requests that came again under another key.",
    unit: "locale",
    decimals: 0,
    colours: ["green", [0.5, "red"]],
    queries: [[total(`hapax_possibly_ran_twice_total{${PAIR}}`), "runs"]],
  }),
  figure({
    title: "Money possibly paid twice",
    description: "The value of those runs. It covers only claims that state their value, in a currency of ISO 4217.",
    unit: "locale",
    decimals: 0,
    empty: "no value reported",
    queries: [[money("hapax_possibly_ran_twice_value_minor_units_total"), "{{currency}}"]],
  }),
  figure({
    title: "Calls left unclear",
    description:
      "Calls to Hapax that ended with an error which left open whether they took effect, in the chosen time range " +
      "and for all tenants. Clients repeat them safely.",
    unit: "locale",
    decimals: 0,
    colours: ["green", [0.5, "orange"]],
    queries: [[total(`hapax_slo_bad_calls_total{${OPERATION}, level="indefinite"}`), "calls"]],
  }),
  figure({
    title: "In doubt now",
    description:
      "Payments that may or may not have happened. Each waits for a person: `hapax list --all --state in_doubt`.",
    unit: "locale",
    decimals: 0,
    colours: ["green", [1, "orange"]],
    queries: [[`sum(${IN_DOUBT}) or ${NONE_IN_DOUBT}`, "claims"]],
  }),
];

const duplicates = [
  graph({
    title: "Hit rate",
    description:
      "The share of requests that were duplicates. A rise means more retries. A fall to 0 can mean that retries " +
      "come with new keys, and run twice.",
    unit: "percentunit",
    queries: [[hitRate(perSecond, "operation"), "{{operation}}"]],
  }),
  graph({
    title: "Duplicates stopped per second",
    description: "Repeated requests that did not run a second time.",
    unit: "cps",
    queries: [[perSecond(STOPPED, "operation"), "{{operation}}"]],
  }),
  bars({
    title: "Tenants with most duplicates",
    description: "The ten tenants with most duplicates stopped, in the chosen time range.",
    unit: "locale",
    decimals: 0,
    queries: [[`sort_desc(topk(10, ${total(STOPPED, "tenant")} > 0))`, "{{tenant}}"]],
  }),
];

const doubts = [
  graph({
    title: "Claims in doubt",
    description: "Payments that may or may not have happened. Their callers get no result until a person resolves them.",
    unit: "short",
    queries: [
      [`sum(${IN_DOUBT}) or ${NONE_IN_DOUBT}`, "all"],
      [`sum by (tenant, operation) (${IN_DOUBT}) > 0`, "{{tenant}} {{operation}}"],
    ],
  }),
  bars({
    title: "Oldest claim in doubt",
    description: "How long the oldest has waited. After five minutes it raises a ticket, and after an hour a page.",
    unit: "s",
    empty: "none reported",
    colours: ["green", [300, "orange"], [3600, "red"]],
    queries: [
      [
        `sort_desc(time() - min by (tenant, operation) (hapax_in_doubt_oldest_timestamp_seconds{${PAIR}}))`,
        "{{tenant}} {{operation}}",
      ],
    ],
  }),
];

const budgets = [
  budget("indefinite", "Unclear calls", "One call in 10,000 may end without saying whether it took effect."),
  budget("definite", "Refused calls", "One call in 1,000 may be refused because Hapax is unavailable or overloaded."),
  budget("slow", "Slow calls", "One call in 100 may be slow: by default, take more than 50 ms."),
];

export const payments = page({
  name: "Payments",
  description: "What Hapax has prevented, and what waits for a person.",
  from: "now-24h",
  refresh: "1m",
  filters: ["operation", "tenant"],
  sections: { Summary: [figures], Duplicates: [duplicates], "In doubt": [doubts], "Error budgets left": [budgets] },
});
