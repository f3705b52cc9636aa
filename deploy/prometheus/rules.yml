# Common queries, computed once. Sums over nodes are exact: only one node counts each operation and each event.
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
      - record: hapax:error:ratio5m
        expr: >
          sum by (job) (rate(hapax_operations_total{reply="error"}[5m]))
          /
          (sum by (job) (rate(hapax_operations_total[5m])) > 0)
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
