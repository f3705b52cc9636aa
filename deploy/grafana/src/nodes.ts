/** The health of the nodes and gateways, for whoever is on call. */
import { page } from "./layout.js";
import { figure, graph } from "./panels.js";
import { JOB, NODE, perSecond, quantile } from "./queries.js";

const figures = [
  figure({
    title: "Nodes up",
    description: "The share of the cluster's nodes that Prometheus reaches. With half or fewer, payments are refused.",
    unit: "percentunit",
    decimals: 0,
    colours: ["red", [0.501, "orange"], [1, "green"]],
    queries: [[`avg(up{${JOB}})`, "up"]],
  }),
  figure({
    title: "Shards without a leader",
    description: "The keys of such a shard are refused. A shard whose nodes are all down is not counted.",
    unit: "short",
    colours: ["green", [1, "red"]],
    queries: [[`sum(1 - max by (shard) (hapax_shard_leader{${JOB}}))`, "shards"]],
  }),
  figure({
    title: "Replicas missing",
    description: "Replicas that do not answer or have not caught up. Their shards tolerate one failure fewer.",
    unit: "short",
    colours: ["green", [1, "orange"]],
    queries: [[`sum(max by (shard) (hapax_shard_replicas_missing{${JOB}}))`, "replicas"]],
  }),
  figure({
    title: "Records",
    description: "About how many keys the cluster remembers.",
    unit: "short",
    queries: [[`sum(hapax:records{${JOB}})`, "records"]],
  }),
];

const leaders = [
  graph({
    title: "Up",
    description: "1 while Prometheus reaches the node.",
    unit: "short",
    queries: [[`min_over_time(up{${NODE}}[$__rate_interval])`, "{{instance}}"]],
  })
    .max(1)
    .decimals(0),
  graph({
    title: "Shards led",
    description: "A shard's leader answers its calls. The leaders of a small cluster gather on one node until it is busy.",
    unit: "short",
    queries: [[`hapax:shards_led{${NODE}}`, "{{instance}}"]],
  }).decimals(0),
  graph({
    title: "Leader changes per minute",
    description: "Elections and handovers, as each node sees them. A shard pauses during each.",
    unit: "short",
    queries: [[`60 * ${perSecond(`hapax_leader_changes_total{${NODE}}`, "instance")}`, "{{instance}}"]],
  }),
];

const latency = [
  graph({
    title: "Stages, p99",
    description:
      "Where calls spend their time. queue, apply, reply: the processor. confirm: the network. replicate: the " +
      "network and the disks. load: reads from the disk.",
    unit: "s",
    queries: [[quantile(0.99, `hapax_stage_duration_seconds_bucket{${NODE}}`, "stage"), "{{stage}}"]],
  }),
  graph({
    title: "Log sync, p99",
    description: "Every write waits for the disks of a majority. Above 100 ms for five minutes, this raises a ticket.",
    unit: "s",
    queries: [[quantile(0.99, `hapax_log_sync_duration_seconds_bucket{${NODE}}`, "instance"), "{{instance}}"]],
  }),
];

const backlog = [
  graph({
    title: "Replication lag",
    description: "The log entries that the slowest replica lacks, by the leader that reports it.",
    unit: "short",
    queries: [[`max by (instance) (hapax_shard_replication_lag_entries{${NODE}})`, "{{instance}}"]],
  }),
  graph({
    title: "Queues",
    description: "Calls that wait in the node's shards, and tasks that wait for a thread. A lasting rise means overload.",
    unit: "short",
    queries: [
      [`sum by (instance) (hapax_shard_queue_calls{${NODE}})`, "{{instance}} calls"],
      [`hapax_runtime_queued_tasks{${NODE}}`, "{{instance}} tasks"],
    ],
  }),
];

const machines = [
  graph({
    title: "Disk space for new claims",
    description: "The free space above the reserve and the next merge. At 0 the node takes no new claims.",
    unit: "bytes",
    queries: [
      [
        `hapax_disk_free_bytes{${NODE}} - hapax_disk_reserve_bytes{${NODE}} - hapax_disk_merge_bytes{${NODE}}`,
        "{{instance}}",
      ],
    ],
  }),
  graph({
    title: "Clock offset",
    description: "The node's wall clock minus that of the majority. More than half a second is an anomaly.",
    unit: "s",
    queries: [[`hapax_clock_offset_seconds{${NODE}}`, "{{instance}}"]],
  }),
];

const processes = [
  graph({
    title: "CPU",
    description: "The processor time of the node's process; 100 % is one core.",
    unit: "percentunit",
    queries: [[perSecond(`process_cpu_seconds_total{${NODE}}`, "instance"), "{{instance}}"]],
  }),
  graph({
    title: "Worker threads busy",
    description: "The load of the threads that serve calls. Near 100 %, calls begin to queue.",
    unit: "percentunit",
    queries: [
      [
        `rate(hapax_runtime_busy_seconds_total{${NODE}}[$__rate_interval]) / hapax_runtime_workers{${NODE}}`,
        "{{instance}}",
      ],
    ],
  }),
  graph({
    title: "Memory",
    description: "The resident memory of the node's process.",
    unit: "bytes",
    queries: [[`process_resident_memory_bytes{${NODE}}`, "{{instance}}"]],
  }),
];

const gateways = [
  graph({
    title: "Requests by outcome",
    description: "All gateways of this Prometheus. With unprotected, a retry runs again.",
    unit: "cps",
    empty: "no gateway is scraped",
    queries: [[perSecond("hapax_gateway_requests_total", "outcome"), "{{outcome}}"]],
  }),
  graph({
    title: "Added latency, p99",
    description: "The time that a gateway adds to that of your service.",
    unit: "s",
    empty: "no gateway is scraped",
    queries: [[quantile(0.99, "hapax_gateway_added_seconds_bucket", "instance"), "{{instance}}"]],
  }),
];

const archive = [
  graph({
    title: "Archive lag",
    description:
      "The time of which a restore from the archive may lack keys; normally under 5 s. Above 60 s for five minutes, " +
      "this pages. There is no line until the first base is complete.",
    unit: "s",
    empty: "no archive, or no base yet",
    queries: [[`min(hapax_archive_lag_seconds{${JOB}})`, "lag"]],
  }),
];

export const nodes = page({
  name: "Nodes",
  description: "The health of the cluster's nodes, and of the gateways.",
  from: "now-3h",
  refresh: "30s",
  filters: ["node"],
  sections: {
    Cluster: [figures, leaders],
    Serving: [latency, backlog],
    Machines: [machines, processes],
    Gateways: [gateways],
    Archive: [archive],
  },
});
