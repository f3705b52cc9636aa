/** Routes between regions: who is home, how far the standby is behind, and what a failover has left. */
import { page } from "./layout.js";
import { figure, graph } from "./panels.js";
import { perSecond } from "./queries.js";

const ROUTE = '{route=~"$route"}';
const BY_REGION = "{{route}} in {{job}}";
const BY_VOTER = "{{route}}: {{voter}}, seen by {{job}}";

/** A gauge of routes, from whichever node leads the meta shard. */
function gauge(name: string, by = "job, route"): string {
  return `max by (${by}) (hapax_region_${name}${ROUTE})`;
}

function rate(name: string, by: string): string {
  return perSecond(`hapax_region_${name}_total${ROUTE}`, by);
}

const now = [
  figure({
    title: "Serves",
    description: "1 in the region that grants the route's claims, 0 in its standby.",
    unit: "locale",
    colours: ["text", [1, "green"]],
    empty: "no route",
    queries: [[gauge("home"), BY_REGION]],
  }),
  figure({
    title: "Forced",
    description: "1 while a region serves without a second vote. Never force both.",
    unit: "locale",
    colours: ["green", [1, "red"]],
    queries: [[gauge("forced"), BY_REGION]],
  }),
  figure({
    title: "Gap open",
    description: "1 from a failover until the last home has returned and sent its records.",
    unit: "locale",
    colours: ["green", [1, "red"]],
    queries: [[gauge("gap_open", "route"), "{{route}}"]],
  }),
  figure({
    title: "Conflicts",
    description: "Keys that may have run in both regions. `hapax region conflicts` lists them.",
    unit: "locale",
    colours: ["green", [1, "red"]],
    queries: [[gauge("conflicts", "route"), "{{route}}"]],
  }),
];

const copy = [
  graph({
    title: "Lag",
    description: "What a failover would lack now. There is no line while the standby has no whole copy.",
    unit: "s",
    empty: "no standby is scraped",
    queries: [[gauge("lag_seconds"), BY_REGION]],
  }),
  graph({
    title: "Records pulled",
    description: "Approximate bytes a second, from the other data region.",
    unit: "bytes",
    queries: [[rate("feed_bytes", "job, route"), BY_REGION]],
  }),
  graph({
    title: "Calls at the standby",
    description: "replayed: from its own copy. forwarded: answered by the home. refused: the home did not answer.",
    unit: "cps",
    empty: "none",
    queries: [[rate("standby_calls", "route, how"), "{{route}} {{how}}"]],
  }),
];

const homes = [
  graph({
    title: "Horizon left",
    description: "How long the home may serve without a further vote. At 0 it refuses all calls.",
    unit: "s",
    queries: [[gauge("horizon_left_seconds"), BY_REGION]],
  }),
  graph({
    title: "Generation",
    description: "It rises with each attempt to change the home.",
    unit: "locale",
    queries: [[gauge("generation"), BY_REGION]],
  }),
  graph({
    title: "Policies differ",
    description: "1 while the data regions have other policies. No handover works then, and perhaps no automatic failover.",
    unit: "locale",
    queries: [[gauge("policies_differ", "route"), "{{route}}"]],
  }),
];

const voters = [
  graph({
    title: "Voters up",
    description: "The home needs the vote of one other member.",
    unit: "locale",
    queries: [[gauge("voter_up", "job, route, voter"), BY_VOTER]],
  }),
  graph({
    title: "Clock skew",
    description: "By how much the wall clocks at least differ. The guarantees of a failover hold up to the limit.",
    unit: "s",
    queries: [
      [gauge("clock_skew_seconds", "job, route, voter"), BY_VOTER],
      [gauge("max_skew_seconds", "route"), "{{route}}: limit"],
    ],
  }),
];

const gaps = [
  graph({
    title: "Suspect claims",
    description: "Claims that may have run in a gap, by the reply that the policy on_gap gave them.",
    unit: "cps",
    empty: "none",
    queries: [[rate("gap_claims", "route, reply"), "{{route}} {{reply}}"]],
  }),
  graph({
    title: "Grants without a date",
    description: "In a gap that is accepted or only assumed, each of these may be a second run.",
    unit: "cps",
    empty: "none",
    queries: [[rate("undated_grants", "route"), "{{route}}"]],
  }),
];

export const regions = page({
  name: "Regions",
  description: "The homes of routes, lag, votes, gaps and conflicts, in all regions that this Prometheus scrapes.",
  from: "now-6h",
  refresh: "30s",
  showsAllClusters: true,
  filters: ["route"],
  sections: { Now: [now], Standby: [copy], Votes: [homes, voters], Gaps: [gaps] },
});
