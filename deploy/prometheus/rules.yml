# Common queries, computed once. Only one node counts each answer and each event, so they can be added up over nodes.
groups:
  - name: hapax-operations
    rules:
      - record: hapax:operations:rate5m
        expr: sum by (job, verb, reply) (rate(hapax_operations_total[5m]))
      # The share of claims whose key had already run, among those answered without an error.
      - record: hapax:hit:ratio5m
        expr: >
          sum by (job) (rate(hapax_operations_total{verb="claim", reply=~"replayed|spent"}[5m]))
          /
          (sum by (job) (rate(hapax_operations_total{verb="claim", reply!="error"}[5m])) > 0)
      # Imports and exports are left out: their many rows would hide the errors of live calls, and their own errors hurt no caller.
      - record: hapax:error:ratio5m
        expr: >
          sum by (job) (rate(hapax_operations_total{verb!~"import|export", reply="error"}[5m]))
          /
          (sum by (job) (rate(hapax_operations_total{verb!~"import|export"}[5m])) > 0)
      - record: hapax:operation_duration_seconds:p50
        expr: histogram_quantile(0.5, sum by (job, verb, le) (rate(hapax_operation_duration_seconds_bucket[5m])))
      - record: hapax:operation_duration_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, verb, le) (rate(hapax_operation_duration_seconds_bucket[5m])))

  - name: hapax-prevention
    rules:
      - record: hapax:events:rate5m
        expr: sum by (job, event) (rate(hapax_events_total[5m]))
      # Duplicates that arrived while the first call was still running.
      - record: hapax:concurrent_duplicates:rate5m
        expr: sum by (job) (rate(hapax_events_total{event="duplicate_in_flight"}[5m]))
      - record: hapax:mismatch:ratio5m
        expr: >
          sum by (job) (rate(hapax_events_total{event="mismatch"}[5m]))
          /
          (sum by (job) (rate(hapax_operations_total{verb="claim"}[5m])) > 0)
      - record: hapax:takeover:ratio5m
        expr: >
          sum by (job) (rate(hapax_events_total{event=~"takeover|takeover_marked"}[5m]))
          /
          (sum by (job) (rate(hapax_operations_total{verb="claim", reply="granted"}[5m])) > 0)
      - record: hapax:fenced_completes:rate5m
        expr: sum by (job) (rate(hapax_events_total{event="fenced_complete"}[5m]))
      # Estimates: see the metric's help.
      - record: hapax:prevented_runs:increase1d
        expr: sum by (job) (increase(hapax_prevented_runs_total[1d]))
      - record: hapax:prevented_value_minor_units:increase1d
        expr: sum by (job, currency) (increase(hapax_prevented_value_minor_units_total[1d]))

  - name: hapax-state
    rules:
      # Each leader reports the claims of its own shards, so these series move between the nodes.
      - record: hapax:in_doubt_claims:sum
        expr: sum by (job, tenant, operation) (hapax_in_doubt_claims)
      - record: hapax:in_doubt_oldest_age_seconds:max
        expr: >
          max by (job, tenant, operation)
            (time() - (hapax_in_doubt_oldest_timestamp_seconds and hapax_in_doubt_claims > 0))
      # Only a shard's leader reports these, so take the maximum over the nodes.
      - record: hapax:claims_in_doubt
        expr: sum by (job) (max by (job, shard) (hapax_claims_in_doubt))
      - record: hapax:claims_in_doubt_oldest_age_seconds
        expr: max by (job) (hapax_claims_in_doubt_oldest_age_seconds)
      - record: hapax:records
        expr: sum by (job, state) (max by (job, shard, state) (hapax_records))
      - record: hapax:shards_led
        expr: sum by (job, instance) (hapax_shard_leader)
      - record: hapax:log_entries_per_sync:ratio5m
        expr: >
          sum by (job, instance) (rate(hapax_log_entries_total[5m]))
          /
          (sum by (job, instance) (rate(hapax_log_syncs_total[5m]) - rate(hapax_log_marks_total[5m])) > 0)
      - record: hapax:log_sync_duration_seconds:p99
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(hapax_log_sync_duration_seconds_bucket[5m])))
      - record: hapax:commands_per_entry:ratio5m
        expr: >
          sum by (job) (rate(hapax_proposed_commands_total[5m]))
          /
          (sum by (job) (rate(hapax_proposed_entries_total[5m])) > 0)

  - name: hapax-claims
    rules:
      # The hit rate: the share of claims that were stopped as duplicates. Unlike hapax:hit:ratio5m, it includes those whose
      # first run has not ended.
      - record: hapax:claims_hit:ratio_rate5m
        expr: >
          sum by (job, operation) (rate(hapax_claims_total{reply=~"replayed|in_flight|in_doubt|spent"}[5m]))
          /
          (sum by (job, operation) (rate(hapax_claims_total{reply!~"error|ended|too_old"}[5m])) > 0)

  - name: hapax-service-levels
    rules:
      # The share of an operation's calls that may be bad in 30 days. The alerts and the dashboards follow these numbers.
      - {record: "hapax:slo_budget:ratio", expr: vector(0.0001), labels: {level: indefinite}}
      - {record: "hapax:slo_budget:ratio", expr: vector(0.001), labels: {level: definite}}
      - {record: "hapax:slo_budget:ratio", expr: vector(0.01), labels: {level: slow}}
      - record: hapax:slo_bad:ratio_rate5m
        expr: >
          sum by (job, operation, level) (rate(hapax_slo_bad_calls_total[5m]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (rate(hapax_slo_calls_total[5m])) > 0)
      - record: hapax:slo_bad:ratio_rate30m
        expr: >
          sum by (job, operation, level) (rate(hapax_slo_bad_calls_total[30m]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (rate(hapax_slo_calls_total[30m])) > 0)
      - record: hapax:slo_bad:ratio_rate1h
        expr: >
          sum by (job, operation, level) (rate(hapax_slo_bad_calls_total[1h]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (rate(hapax_slo_calls_total[1h])) > 0)
      - record: hapax:slo_bad_calls:increase1h
        expr: sum by (job, operation, level) (increase(hapax_slo_bad_calls_total[1h]))

  # These read hours or days of samples, so they run less often. Keep the interval below the 5 minutes after which Prometheus
  # ignores a sample.
  - name: hapax-service-levels-long
    interval: 2m
    rules:
      - record: hapax:slo_bad:ratio_rate6h
        expr: >
          sum by (job, operation, level) (rate(hapax_slo_bad_calls_total[6h]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (rate(hapax_slo_calls_total[6h])) > 0)
      - record: hapax:slo_bad:ratio_rate3d
        expr: >
          sum by (job, operation, level) (rate(hapax_slo_bad_calls_total[3d]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (rate(hapax_slo_calls_total[3d])) > 0)
      - record: hapax:slo_bad_calls:increase6h
        expr: sum by (job, operation, level) (increase(hapax_slo_bad_calls_total[6h]))
      - record: hapax:slo_bad_calls:increase3d
        expr: sum by (job, operation, level) (increase(hapax_slo_bad_calls_total[3d]))
      # 1 is an untouched budget, and below 0 it is overspent. It covers only as many days as Prometheus keeps.
      - record: hapax:slo_budget_left:ratio30d
        expr: >
          1 -
          sum by (job, operation, level) (increase(hapax_slo_bad_calls_total[30d]))
          / ignoring (level) group_left ()
          (sum by (job, operation) (increase(hapax_slo_calls_total[30d])) > 0)
          / on (level) group_left ()
          hapax:slo_budget:ratio
