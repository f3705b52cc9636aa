/** The traffic of an operation, as the owner of its service sees it. */
import { page } from "./layout.js";
import { bars, graph } from "./panels.js";
import { OPERATION, PAIR, hitRate, perSecond, quantile, total } from "./queries.js";

const CLAIMS = `hapax_claims_total{${PAIR}}`;
const SERVED = `hapax_serve_duration_seconds_bucket{${OPERATION}}`;
const RUNS = `hapax_run_duration_seconds_bucket{${OPERATION}}`;

const balance = [
  graph({
    title: "What claims get",
    description: "Every claim: granted, stopped as a duplicate, refused with this code, or let through unprotected.",
    unit: "cps",
    queries: [
      [
        perSecond(`hapax_balance_total{${PAIR}, group=~"granted|stopped|refused|unprotected"}`, "group, entry"),
        "{{group}}: {{entry}}",
      ],
    ],
  }),
  graph({
    title: "What becomes of grants",
    description: "The first end of every grant, also of those that nobody retries; and holders' calls that were refused.",
    unit: "cps",
    queries: [
      [perSecond(`hapax_balance_total{${PAIR}, group=~"ended|holder_refused"}`, "group, entry"), "{{group}}: {{entry}}"],
    ],
  }),
  graph({
    title: "Oldest running claim",
    description: "A line that keeps rising is a worker that hangs. `hapax console` names its key.",
    unit: "s",
    queries: [[`max by (tenant, operation) (hapax_running_oldest_seconds{${PAIR}})`, "{{tenant}} {{operation}}"]],
  }),
];

const claims = [
  graph({
    title: "Claims by reply",
    description:
      "Requests to run an operation. granted: it runs. replayed, in_flight, in_doubt, spent: a duplicate was " +
      "stopped. mismatch: the key was used for another request. superseded, revision_conflict, other_revision: " +
      "a revision came out of order.",
    unit: "cps",
    queries: [[perSecond(CLAIMS, "reply"), "{{reply}}"]],
  }),
  graph({
    title: "Hit rate",
    description: "The share of claims that were stopped as duplicates. Errors, `ended` and `too_old` do not count.",
    unit: "percentunit",
    queries: [[hitRate(perSecond, "operation"), "{{operation}}"]],
  }),
  graph({
    title: "How claims end",
    description:
      "success, rejected, error: the outcome was stored. released: it did not run. unknown: it is in doubt. " +
      "taken_over, late, fenced, conflict: a worker died or outlived its lease.",
    unit: "cps",
    queries: [[perSecond(`hapax_claim_ends_total{${PAIR}}`, "how"), "{{how}}"]],
  }),
];

const times = [
  graph({
    title: "Time to answer",
    description:
      "What Hapax adds to a call, for all tenants: half of the calls are faster than p50, and 99 in 100 faster " +
      "than p99. A write waits for the disks. Waiting for another caller's run does not count.",
    unit: "s",
    queries: [
      [quantile(0.5, SERVED, "path"), "{{path}} p50"],
      [quantile(0.99, SERVED, "path"), "{{path}} p99"],
    ],
  }),
  graph({
    title: "Run time",
    description: "How long your own work takes, from its grant to its end, for all tenants. Keep leases well above p99.",
    unit: "s",
    queries: [
      [quantile(0.5, RUNS, "operation"), "{{operation}} p50"],
      [quantile(0.99, RUNS, "operation"), "{{operation}} p99"],
    ],
  }),
  graph({
    title: "Bad calls",
    description:
      "The share of calls that missed a service level in the last five minutes, for all tenants. The budgets are " +
      "0.01 % for indefinite errors, 0.1 % for definite ones, and 1 % for slow calls.",
    unit: "percentunit",
    queries: [[`hapax:slo_bad:ratio_rate5m{${OPERATION}}`, "{{operation}} {{level}}"]],
  }),
];

const tenants = [
  bars({
    title: "Busiest tenants",
    description: "The ten tenants with most claims in the chosen time range. `hapax top` also names those within OTHER.",
    unit: "locale",
    decimals: 0,
    queries: [[`sort_desc(topk(10, ${total(CLAIMS, "tenant")} > 0))`, "{{tenant}}"]],
  }),
  bars({
    title: "Highest hit rates",
    description: "The ten tenants with the largest share of duplicates in the chosen time range.",
    unit: "percentunit",
    decimals: 1,
    queries: [[`sort_desc(topk(10, ${hitRate(total, "tenant")}))`, "{{tenant}}"]],
  }).max(1),
  graph({
    title: "Anomalies",
    description: "A line is 1 while its alarm is active. `hapax anomalies --past 7d` has the evidence and the next step.",
    unit: "short",
    empty: "none reported",
    queries: [
      [
        `max by (kind, tenant, operation) (max_over_time(hapax_anomaly{${PAIR}, tenant!=""}[$__rate_interval]))`,
        "{{kind}}: {{tenant}} {{operation}}",
      ],
    ],
  })
    .max(1)
    .decimals(0),
];

export const operation = page({
  name: "Operation",
  description: "The claims, latency and anomalies of operations and their tenants.",
  from: "now-6h",
  refresh: "30s",
  filters: ["operation", "tenant"],
  sections: { Balance: [balance], Claims: [claims], Latency: [times], Tenants: [tenants] },
});
