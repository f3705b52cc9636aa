/** How far a move to Hapax has come: which requests have keys, what `enforce` would refuse, and what was imported. */
import { page } from "./layout.js";
import { bars, graph } from "./panels.js";
import { PAIR, perSecond, total } from "./queries.js";

const GATEWAY = 'operation=~"$operation"';
const SHADOWS = `hapax_shadow_claims_total{${PAIR}}`;
const IMPORTS = `hapax_imports_total{${PAIR}}`;
const UNORDERED = `hapax_claims_total{${PAIR}, reply=~"superseded|revision_conflict|other_revision"}`;

const withKey = total(`hapax_gateway_keys_total{${GATEWAY}, key="present"}`, "operation");
const requests = total(`hapax_gateway_keys_total{${GATEWAY}}`, "operation");

const keys = [
  bars({
    title: "Share with a key, at the gateways",
    description:
      "Of the requests to each operation's routes in the chosen time range, for all tenants. Require a key once this " +
      "is 100 %.",
    unit: "percentunit",
    decimals: 2,
    colours: ["orange", [1, "green"]],
    empty: "no gateway has requests",
    queries: [[`sort(${withKey} / (${requests} > 0))`, "{{operation}}"]],
  }).max(1),
  graph({
    title: "Keys at the gateways",
    description:
      "All gateways of this Prometheus, for all tenants. missing: the request is refused, or runs unprotected if its " +
      "route has an optional key. invalid: it is refused in every mode.",
    unit: "cps",
    empty: "no gateway is scraped",
    queries: [[perSecond(`hapax_gateway_keys_total{${GATEWAY}}`, "operation, key"), "{{operation}} {{key}}"]],
  }),
  graph({
    title: "Keys at the middleware",
    description:
      "The requests that a middleware brought to a node. One whose key is missing from a header or the path never " +
      "reaches a node, so `missing` counts only for keys in the body.",
    unit: "cps",
    empty: "no middleware has called",
    queries: [[perSecond(`hapax_middleware_keys_total{${PAIR}}`, "operation, key"), "{{operation}} {{key}}"]],
  }),
];

const observed = [
  graph({
    title: "What enforce would have refused",
    description:
      "Claims that ran only because their mode is observe. replayed, in_flight, spent: a duplicate. mismatch: a key " +
      "was used for another request. in_doubt: the key would wait for a decision.",
    unit: "cps",
    empty: "none",
    queries: [[`${perSecond(SHADOWS, "reply")} > 0`, "{{reply}}"]],
  }),
  bars({
    title: "Who would have been refused",
    description:
      "The ten most frequent in the chosen time range. Find the cause of each mismatch before you enforce: " +
      "`hapax explain` names the fields that differ.",
    unit: "locale",
    decimals: 0,
    empty: "none",
    queries: [
      [`sort_desc(topk(10, ${total(SHADOWS, "tenant, operation, reply")} > 0))`, "{{tenant}} {{operation}}: {{reply}}"],
    ],
  }),
];

const imports = [
  graph({
    title: "Rows imported",
    description: "The rows of `hapax import`, by what became of them. They count in no hit rate and no service level.",
    unit: "cps",
    empty: "no import",
    queries: [[perSecond(IMPORTS, "result"), "{{result}}"]],
  }),
  bars({
    title: "Rows by result",
    description:
      "In the chosen time range. differs: Hapax has another request or outcome for the key, so it may have run twice. " +
      "The summary of `hapax import` has the exact figures.",
    unit: "locale",
    decimals: 0,
    empty: "no import",
    queries: [[`sort_desc(${total(IMPORTS, "operation, result")} > 0)`, "{{operation}}: {{result}}"]],
  }),
];

const revisions = [
  graph({
    title: "Claims out of order",
    description:
      "superseded: a later revision has run. revision_conflict: the entity is not at the revision that the caller " +
      "expected. other_revision: another revision is running or in doubt. None of them is a duplicate.",
    unit: "cps",
    empty: "none",
    queries: [[`${perSecond(UNORDERED, "operation, reply")} > 0`, "{{operation}} {{reply}}"]],
  }),
  bars({
    title: "Who is out of order",
    description: "The ten most frequent in the chosen time range.",
    unit: "locale",
    decimals: 0,
    empty: "none",
    queries: [
      [`sort_desc(topk(10, ${total(UNORDERED, "tenant, operation, reply")} > 0))`, "{{tenant}} {{operation}}: {{reply}}"],
    ],
  }),
];

export const adoption = page({
  name: "Adoption",
  description: "Which requests have keys, what enforce would have refused, imports, and claims with revisions.",
  from: "now-7d",
  refresh: "1m",
  filters: ["operation", "tenant"],
  sections: { Keys: [keys], Observe: [observed], Imports: [imports], Revisions: [revisions] },
});
