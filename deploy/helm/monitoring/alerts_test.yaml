# Unit tests for `promtool test rules`. In each, instance "bad" must alert and "good" must not.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="j", instance="bad"}', values: 1x4 0x30 }
      - { series: 'statuswire_build_info{job="j", instance="bad"}', values: 1x4 stale }
      - { series: 'up{job="j", instance="good"}', values: 1x35 }
      - { series: 'statuswire_build_info{job="j", instance="good"}', values: 1x35 }
      - { series: 'up{job="another program", instance="good"}', values: 0x35 }
    alert_rule_test:
      - alertname: StatuswireDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad }
            exp_annotations:
              summary: bad does not respond to scrapes.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredown

  # Pods that never start.
  - interval: 1m
    input_series:
      - { series: 'up{job="statuswire", instance="bad"}', values: 0x30 }
      - { series: 'up{job="statuswire-postgres", instance="good"}', values: 0x30 }
      - { series: 'up{job="replaced", instance="old"}', values: 1x4 stale }
      - { series: 'statuswire_build_info{job="replaced", instance="old"}', values: 1x4 stale }
      - { series: 'up{job="replaced", instance="bad"}', values: _x5 0x25 }
      - { series: 'up{job="unscheduled", instance="old"}', values: 1x4 stale }
      - { series: 'statuswire_build_info{job="unscheduled", instance="old"}', values: 1x4 stale }
      - { series: 'up{job="shared", instance="old", pod="p"}', values: 1x4 stale }
      - { series: 'statuswire_build_info{job="shared", instance="old", pod="p"}', values: 1x4 stale }
      - { series: 'up{job="shared", instance="bad", pod="p"}', values: _x5 0x25 }
      - { series: 'up{job="shared", instance="good", pod="another program"}', values: 1x4 0x25 }
    promql_expr_test:
      - expr: count by (job, instance) (ALERTS{alertname="StatuswireDown", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{job="statuswire", instance="bad"}', value: 1 }
          - { labels: '{job="replaced", instance="bad"}', value: 1 }
          - { labels: '{job="unscheduled"}', value: 1 }
          - { labels: '{job="shared", instance="bad"}', value: 1 }

  - interval: 1m
    input_series:
      - { series: 'statuswire_ready{job="j", instance="bad"}', values: 0x30 }
      - { series: 'statuswire_ready{job="j", instance="good"}', values: 1x17 0x3 1x10 }
      - { series: 'statuswire_data_nodes_missing{job="bad", instance="a"}', values: 1x30 }
      - { series: 'statuswire_data_nodes_missing{job="bad", instance="b"}', values: 1x30 }
      - { series: 'statuswire_data_nodes_missing{job="good", instance="a"}', values: 0x17 1x3 0x10 }
    alert_rule_test:
      - alertname: StatuswireNotReady
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad }
            exp_annotations:
              summary: bad is running but not ready.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenotready
      - alertname: StatuswireNodeMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: Fewer nodes are running than expected.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenodemissing

  - interval: 1m
    input_series:
      - { series: 'statuswire_node_up{job="j", instance="bad", node="n2"}', values: 1x4 0x30 }
      - { series: 'statuswire_node_up{job="j", instance="good", node="n2"}', values: 1x18 0 0 1x15 }
    alert_rule_test:
      - alertname: StatuswireNodeUnreachable
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad, node: n2 }
            exp_annotations:
              summary: bad cannot reach node n2.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenodeunreachable

  - interval: 1m
    input_series:
      - { series: 'statuswire_nats_stream_healthy{job="j", instance="bad", stream="STATUS"}', values: 1x4 0x30 }
      - { series: 'statuswire_nats_stream_healthy{job="j", instance="good", stream="STATUS"}', values: 1x19 0 1x15 }
    alert_rule_test:
      - alertname: StatuswireStorageFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad, stream: STATUS }
            exp_annotations:
              summary: Stream STATUS on bad is not writable.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirestoragefailing

  - interval: 1m
    input_series:
      - { series: 'statuswire_publishes_total{job="j", instance="bad", result="forwarded"}', values: 0+1000x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="bad", result="overloaded"}', values: 0+20x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="good", result="forwarded"}', values: 0+1000x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="good", result="overloaded"}', values: 0+5x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="good", result="no_text"}', values: 0+500x30 }
    alert_rule_test:
      - alertname: StatuswirePublishesFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad }
            exp_annotations:
              summary: bad cannot accept over 1% of statuses.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirepublishesfailing

  - interval: 1m
    input_series:
      - { series: 'statuswire_overload_seconds_total{job="j", instance="bad"}', values: 0+10x30 }
      - { series: 'statuswire_overload_seconds_total{job="j", instance="good"}', values: 0+2x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="good", result="dropped"}', values: 0x30 }
      - { series: 'statuswire_publishes_total{job="j", instance="lossy", result="dropped"}', values: 0x17 1x12 }
    alert_rule_test:
      - alertname: StatuswireOverloaded
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad receives more statuses than can be stored and delivered.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireoverloaded
          - exp_labels: { severity: warning, job: j, instance: lossy }
            exp_annotations:
              summary: lossy receives more statuses than can be stored and delivered.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireoverloaded

  - interval: 1m
    input_series:
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="bad", le="1"}', values: 0+900x30 }
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="bad", le="2.5"}', values: 0+1000x30 }
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="bad", le="+Inf"}', values: 0+1000x30 }
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="good", le="1"}', values: 0+995x30 }
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="good", le="2.5"}', values: 0+1000x30 }
      - { series: 'statuswire_delivery_latency_seconds_bucket{job="j", instance="good", le="+Inf"}', values: 0+1000x30 }
    alert_rule_test:
      - alertname: StatuswireDeliverySlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: Over 1% of deliveries on bad take more than a second.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredeliveryslow

  - interval: 1m
    input_series:
      - { series: 'statuswire_fanout_holes_failed_total{job="j", instance="bad"}', values: 0x15 1x15 }
      - { series: 'statuswire_fanout_holes_failed_total{job="j", instance="good"}', values: 0x4 3x10 0x15 }
    alert_rule_test:
      - alertname: StatuswireRecoveryFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad closed subscriptions because it could not fetch missed statuses.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerecoveryfailing

  - interval: 1m
    input_series:
      - { series: 'statuswire_callout_verdicts_total{job="j", instance="bad", verdict="granted"}', values: 0+100x30 }
      - { series: 'statuswire_callout_verdicts_total{job="j", instance="bad", verdict="timeout"}', values: 0+10x30 }
      - { series: 'statuswire_callout_verdicts_total{job="j", instance="good", verdict="granted"}', values: 0+100x30 }
      - { series: 'statuswire_callout_verdicts_total{job="j", instance="good", verdict="timeout"}', values: 0+1x30 }
      - { series: 'statuswire_callout_verdicts_total{job="j", instance="good", verdict="token"}', values: 0+100x30 }
    alert_rule_test:
      - alertname: StatuswireLoginsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad }
            exp_annotations:
              summary: bad cannot decide over 5% of logins.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireloginsfailing

  - interval: 1m
    input_series:
      - { series: 'statuswire_directory_up{job="j", instance="bad"}', values: 1x4 0x30 }
      - { series: 'statuswire_directory_up{job="j", instance="good"}', values: 1x35 }
    alert_rule_test:
      - alertname: StatuswireDirectoryDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: j, instance: bad }
            exp_annotations:
              summary: bad cannot reach the external directory.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredirectorydown

  - interval: 1m
    input_series:
      - { series: 'statuswire_runs_ended_total{job="j", instance="bad", state="completed"}', values: 0+10x30 }
      - { series: 'statuswire_runs_ended_total{job="j", instance="bad", state="timed_out"}', values: 0+2x30 }
      - { series: 'statuswire_runs_ended_total{job="j", instance="good", state="completed"}', values: 0+10x30 }
      - { series: 'statuswire_runs_ended_total{job="j", instance="good", state="timed_out"}', values: 0+1x30 }
      - { series: 'statuswire_runs_ended_total{job="j", instance="good", state="failed"}', values: 0+5x30 }
    alert_rule_test:
      - alertname: StatuswireRunsTimingOut
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: Over 10% of the runs on bad time out.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerunstimingout

  - interval: 1m
    input_series:
      - { series: 'statuswire_runs_storage_refusals_total{job="j", instance="refusing"}', values: 0+1x30 }
      - { series: 'statuswire_runs_evicted_total{job="j", instance="evicting"}', values: 0+1x30 }
      - { series: 'statuswire_runs_storage_refusals_total{job="j", instance="good"}', values: 5x30 }
    alert_rule_test:
      - alertname: StatuswireRunStorageFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: refusing }
            exp_annotations:
              summary: refusing refuses or deletes runs for lack of storage.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerunstoragefull
          - exp_labels: { severity: warning, job: j, instance: evicting }
            exp_annotations:
              summary: evicting refuses or deletes runs for lack of storage.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerunstoragefull

  - interval: 1m
    input_series:
      - { series: 'statuswire_nats_stream_oldest_age_seconds{job="j", instance="bad", stream="STATUS"}', values: 40x30 }
      - { series: 'statuswire_nats_stream_max_age_seconds{job="j", instance="bad", stream="STATUS"}', values: 100x30 }
      - { series: 'statuswire_nats_stream_bytes{job="j", instance="bad", stream="STATUS"}', values: 99x30 }
      - { series: 'statuswire_nats_stream_bytes_limit{job="j", instance="bad", stream="STATUS"}', values: 100x30 }
      - { series: 'statuswire_nats_stream_oldest_age_seconds{job="j", instance="long", stream="STATUS"}', values: 60x30 }
      - { series: 'statuswire_nats_stream_max_age_seconds{job="j", instance="long", stream="STATUS"}', values: 100x30 }
      - { series: 'statuswire_nats_stream_bytes{job="j", instance="long", stream="STATUS"}', values: 99x30 }
      - { series: 'statuswire_nats_stream_bytes_limit{job="j", instance="long", stream="STATUS"}', values: 100x30 }
      - { series: 'statuswire_nats_stream_oldest_age_seconds{job="j", instance="new", stream="STATUS"}', values: 1x30 }
      - { series: 'statuswire_nats_stream_max_age_seconds{job="j", instance="new", stream="STATUS"}', values: 100x30 }
      - { series: 'statuswire_nats_stream_bytes{job="j", instance="new", stream="STATUS"}', values: 10x30 }
      - { series: 'statuswire_nats_stream_bytes_limit{job="j", instance="new", stream="STATUS"}', values: 100x30 }
    alert_rule_test:
      - alertname: StatuswireHistoryCutShort
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad, stream: STATUS }
            exp_annotations:
              summary: On bad, retention.max_bytes keeps less than half of retention.max_age.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirehistorycutshort

  - interval: 1m
    input_series:
      - { series: 'statuswire_http_connections{job="j", instance="bad"}', values: 81x30 }
      - { series: 'statuswire_http_connections_limit{job="j", instance="bad"}', values: 100x30 }
      - { series: 'statuswire_http_connections{job="j", instance="good"}', values: 80x30 }
      - { series: 'statuswire_http_connections_limit{job="j", instance="good"}', values: 100x30 }
    alert_rule_test:
      - alertname: StatuswireConnectionsNearLimit
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad uses over 80% of its connection limit.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireconnectionsnearlimit

  - interval: 1m
    input_series:
      - { series: 'statuswire_fanout_subscriptions{job="j", instance="bad"}', values: 81x30 }
      - { series: 'statuswire_fanout_subscriptions_limit{job="j", instance="bad"}', values: 100x30 }
      - { series: 'statuswire_fanout_subscriptions{job="j", instance="good"}', values: 81x30 }
      - { series: 'statuswire_fanout_subscriptions_limit{job="j", instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: StatuswireSubscriptionsNearLimit
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad uses over 80% of its subscription limit.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiresubscriptionsnearlimit

  - interval: 1m
    input_series:
      - { series: 'statuswire_marks_refused_total{job="j", instance="bad"}', values: 0x30 }
      - { series: 'statuswire_marks_forgotten_total{job="j", instance="bad"}', values: 0x15 1x15 }
      - { series: 'statuswire_marks_refused_total{job="j", instance="good"}', values: 7x30 }
      - { series: 'statuswire_marks_forgotten_total{job="j", instance="good"}', values: 0x30 }
    alert_rule_test:
      - alertname: StatuswireCheckpointsFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad has no room for the checkpoints of all clients.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirecheckpointsfull

  - interval: 1m
    input_series:
      - { series: 'statuswire_audit_events_lost_total{job="j", instance="bad"}', values: 0x30 }
      - { series: 'statuswire_audit_admin_lost_total{job="j", instance="bad"}', values: 0x15 1x15 }
      - { series: 'statuswire_audit_events_lost_total{job="j", instance="good"}', values: 0x30 }
      - { series: 'statuswire_audit_admin_lost_total{job="j", instance="good"}', values: 2x30 }
    alert_rule_test:
      - alertname: StatuswireAuditRecordsLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad could not store audit records.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireauditrecordslost

  - interval: 1m
    input_series:
      - { series: 'statuswire_certificate_end_timestamp_seconds{job="j", instance="bad"}', values: 1123200x30 }
      - { series: 'statuswire_certificate_end_timestamp_seconds{job="j", instance="good"}', values: 1296000x30 }
    alert_rule_test:
      - alertname: StatuswireCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: A certificate of bad expires within two weeks.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirecertificateexpiring

  - interval: 1m
    input_series:
      - { series: 'statuswire_webhook_backlog_age_seconds{job="j", instance="a", receiver="bad"}', values: 0+60x30 }
      - { series: 'statuswire_webhook_backlog_age_seconds{job="j", instance="b", receiver="bad"}', values: 0+60x30 }
      - { series: 'statuswire_webhook_backlog_age_seconds{job="j", instance="a", receiver="good"}', values: 0+60x12 0x18 }
      - { series: 'statuswire_webhook_dropped_total{job="j", instance="a", receiver="bad", reason="full"}', values: 0x15 1000x15 }
      - { series: 'statuswire_webhook_dropped_total{job="j", instance="b", receiver="bad", reason="expired"}', values: 0x15 1x15 }
      - { series: 'statuswire_webhook_dropped_total{job="j", instance="a", receiver="good", reason="expired"}', values: 3x30 }
    alert_rule_test:
      - alertname: StatuswireWebhooksDelayed
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, receiver: bad }
            exp_annotations:
              summary: Webhooks have waited over ten minutes for the receiver bad.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirewebhooksdelayed
      - alertname: StatuswireWebhooksDropped
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, receiver: bad }
            exp_annotations:
              summary: Webhooks for the receiver bad were dropped.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirewebhooksdropped

  - interval: 1m
    input_series:
      - { series: 'statuswire_external_nats_active{job="bad", instance="a"}', values: 1x10 0x20 }
      - { series: 'statuswire_external_nats_active{job="bad", instance="b"}', values: 0x30 }
      - { series: 'statuswire_external_nats_active{job="good", instance="a"}', values: 1x10 0x20 }
      - { series: 'statuswire_external_nats_active{job="good", instance="b"}', values: 0x10 1x20 }
    alert_rule_test:
      - alertname: StatuswireExternalNATSDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad }
            exp_annotations:
              summary: No node receives statuses from the external NATS.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalnatsdown

  - interval: 1m
    input_series:
      - { series: 'statuswire_external_nats_stream_lag_seconds{job="bad", instance="a"}', values: 0x10 120x20 }
      - { series: 'statuswire_external_nats_stream_lag_seconds{job="bad", instance="b"}', values: 0x30 }
      - { series: 'statuswire_external_nats_stream_lag_seconds{job="good", instance="a"}', values: 0x10 120x2 1x18 }
    alert_rule_test:
      - alertname: StatuswireExternalStreamBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: Messages have waited in the external stream for more than a minute.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalstreambehind

  - interval: 1m
    input_series:
      - { series: 'statuswire_external_nats_stream_waiting_conversations{job="bad", instance="a"}', values: 0x10 1x20 }
      - { series: 'statuswire_external_nats_stream_waiting_conversations{job="bad", instance="b"}', values: 0x30 }
      - { series: 'statuswire_external_nats_stream_waiting_conversations{job="good", instance="a"}', values: 0x10 1x2 0x18 }
    alert_rule_test:
      - alertname: StatuswireExternalStreamWaiting
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: Messages in the external stream wait for the directory.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalstreamwaiting

  - interval: 1m
    input_series:
      - { series: 'process_resident_memory_bytes{job="j", instance="bad"}', values: 930x10 }
      - { series: 'go_gc_gomemlimit_bytes{job="j", instance="bad"}', values: 768x10 }
      - { series: 'statuswire_build_info{job="j", instance="bad", version="1"}', values: 1x10 }
      - { series: 'process_resident_memory_bytes{job="j", instance="good"}', values: 900x10 }
      - { series: 'go_gc_gomemlimit_bytes{job="j", instance="good"}', values: 768x10 }
      - { series: 'statuswire_build_info{job="j", instance="good", version="1"}', values: 1x10 }
      - { series: 'process_resident_memory_bytes{job="another program", instance="good"}', values: 930x10 }
      - { series: 'go_gc_gomemlimit_bytes{job="another program", instance="good"}', values: 768x10 }
    alert_rule_test:
      - alertname: StatuswireMemoryNearLimit
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, job: j, instance: bad }
            exp_annotations:
              summary: bad is running out of memory.
              runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirememorynearlimit
