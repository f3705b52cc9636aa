/**
 * Parts of queries. Counters pass through `rate` or `increase` before they are added up, so that a node's restart is no
 * drop.
 */

/** Label matchers for the dashboards' variables. */
export const JOB = 'job="$job"';
export const OPERATION = `${JOB}, operation=~"$operation"`;
export const PAIR = `${OPERATION}, tenant=~"$tenant"`;
export const NODE = `${JOB}, instance=~"$node"`;

function sum(by: string, query: string): string {
  return by === "" ? `sum(${query})` : `sum by (${by}) (${query})`;
}

/** A counter's rise per second. */
export function perSecond(counter: string, by = ""): string {
  return sum(by, `rate(${counter}[$__rate_interval])`);
}

/** A counter's rise in the dashboard's time range. */
export function total(counter: string, by = ""): string {
  return sum(by, `increase(${counter}[$__range])`);
}

/** The share of claims that were stopped as duplicates; `measure` is `perSecond` or `total`. */
export function hitRate(measure: typeof total, by = ""): string {
  const hits = measure(`hapax_claims_total{${PAIR}, reply=~"replayed|in_flight|in_doubt|spent"}`, by);
  const claims = measure(`hapax_claims_total{${PAIR}, reply!~"error|ended|too_old"}`, by);
  return `${hits} / (${claims} > 0)`;
}

/** A quantile of a histogram's buckets. */
export function quantile(share: number, buckets: string, by = ""): string {
  return `histogram_quantile(${String(share)}, ${perSecond(buckets, by === "" ? "le" : `${by}, le`)})`;
}
