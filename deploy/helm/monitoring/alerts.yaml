# Prometheus alert rules for Statuswire; see docs/how-to/monitor.md.
# Every selector has the same matcher on job. The Helm chart replaces it to select one release.
groups:
  - name: statuswire
    rules:
      # A target that has never responded is recognized by the name of its job or pod, or by a job
      # in which only Statuswire responds. A pod that is not scheduled is no target at all.
      - alert: StatuswireDown
        expr: |-
          up{job!="", job=~".*statuswire(.*-internal)?"} == 0
          or up{job!=""} == 0 and on (job, instance) last_over_time(statuswire_build_info{job!=""}[1d])
          or up{job!="", pod!=""} == 0 and on (job, namespace, pod) last_over_time(statuswire_build_info{job!=""}[1d])
          or (
            up{job!=""} == 0 and on (job) last_over_time(statuswire_build_info{job!=""}[1d])
            unless on (job) (
              max_over_time(up{job!=""}[1h]) == 1 unless on (job, instance) last_over_time(statuswire_build_info{job!=""}[1d])
            )
          )
          or group by (job, namespace) (last_over_time(statuswire_build_info{job!=""}[1d]))
            unless on (job, namespace) (up{job!=""} or statuswire_build_info{job!=""})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.instance $labels.job }} does not respond to scrapes."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredown

      - alert: StatuswireNotReady
        expr: statuswire_ready{job!=""} == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is running but not ready."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenotready

      # The Helm chart also compares the number of scraped nodes with its replicas.
      - alert: StatuswireNodeMissing
        expr: max by (job, namespace) (statuswire_data_nodes_missing{job!=""}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Fewer nodes are running than expected."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenodemissing

      - alert: StatuswireNodeUnreachable
        expr: statuswire_node_up{job!=""} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.node }}."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirenodeunreachable

      - alert: StatuswireStorageFailing
        expr: statuswire_nats_stream_healthy{job!=""} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Stream {{ $labels.stream }} on {{ $labels.instance }} is not writable."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirestoragefailing

      - alert: StatuswirePublishesFailing
        expr: >-
          sum without (result) (rate(statuswire_publishes_total{job!="", result=~"unavailable|overloaded|dropped"}[5m]))
          / sum without (result) (rate(statuswire_publishes_total{job!=""}[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot accept over 1% of statuses."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirepublishesfailing

      - alert: StatuswireOverloaded
        expr: >-
          increase(statuswire_overload_seconds_total{job!=""}[5m]) > 30
          or sum without (result) (increase(statuswire_publishes_total{job!="", result="dropped"}[5m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives more statuses than can be stored and delivered."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireoverloaded

      - alert: StatuswireDeliverySlow
        expr: histogram_quantile(0.99, rate(statuswire_delivery_latency_seconds_bucket{job!=""}[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 1% of deliveries on {{ $labels.instance }} take more than a second."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredeliveryslow

      - alert: StatuswireRecoveryFailing
        expr: increase(statuswire_fanout_holes_failed_total{job!=""}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} closed subscriptions because it could not fetch missed statuses."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerecoveryfailing

      - alert: StatuswireLoginsFailing
        expr: >-
          sum without (verdict) (rate(statuswire_callout_verdicts_total{job!="", verdict=~"identity_failed|directory_failed|timeout|queue_full|internal"}[5m]))
          / sum without (verdict) (rate(statuswire_callout_verdicts_total{job!=""}[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot decide over 5% of logins."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireloginsfailing

      - alert: StatuswireDirectoryDown
        expr: statuswire_directory_up{job!=""} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the external directory."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiredirectorydown

      - alert: StatuswireRunsTimingOut
        expr: >-
          sum without (state) (rate(statuswire_runs_ended_total{job!="", state="timed_out"}[10m]))
          / sum without (state) (rate(statuswire_runs_ended_total{job!=""}[10m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 10% of the runs on {{ $labels.instance }} time out."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerunstimingout

      - alert: StatuswireRunStorageFull
        expr: >-
          increase(statuswire_runs_storage_refusals_total{job!=""}[10m]) > 0
          or increase(statuswire_runs_evicted_total{job!=""}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses or deletes runs for lack of storage."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirerunstoragefull

      - alert: StatuswireHistoryCutShort
        expr: >-
          statuswire_nats_stream_oldest_age_seconds{job!="", stream="STATUS"} < 0.5 * statuswire_nats_stream_max_age_seconds{job!=""}
          and statuswire_nats_stream_bytes{job!=""} > 0.9 * (statuswire_nats_stream_bytes_limit{job!=""} > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "On {{ $labels.instance }}, retention.max_bytes keeps less than half of retention.max_age."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirehistorycutshort

      # Go's limit is three quarters of the container's or machine's memory, so this is 90% of that.
      - alert: StatuswireMemoryNearLimit
        expr: >-
          process_resident_memory_bytes{job!=""} > 1.2 * go_gc_gomemlimit_bytes{job!=""}
          and on (job, instance) statuswire_build_info{job!=""}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running out of memory."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirememorynearlimit

      - alert: StatuswireConnectionsNearLimit
        expr: statuswire_http_connections{job!=""} / (statuswire_http_connections_limit{job!=""} > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its connection limit."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireconnectionsnearlimit

      - alert: StatuswireSubscriptionsNearLimit
        expr: statuswire_fanout_subscriptions{job!=""} / (statuswire_fanout_subscriptions_limit{job!=""} > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its subscription limit."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswiresubscriptionsnearlimit

      - alert: StatuswireCheckpointsFull
        expr: >-
          increase(statuswire_marks_refused_total{job!=""}[10m]) > 0
          or increase(statuswire_marks_forgotten_total{job!=""}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no room for the checkpoints of all clients."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirecheckpointsfull

      - alert: StatuswireAuditRecordsLost
        expr: >-
          increase(statuswire_audit_events_lost_total{job!=""}[10m]) > 0
          or increase(statuswire_audit_admin_lost_total{job!=""}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} could not store audit records."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireauditrecordslost

      # Every node reports the same backlog.
      - alert: StatuswireWebhooksDelayed
        expr: max without (instance, pod) (statuswire_webhook_backlog_age_seconds{job!=""}) > 600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Webhooks have waited over ten minutes for the receiver {{ $labels.receiver }}."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirewebhooksdelayed

      - alert: StatuswireWebhooksDropped
        expr: sum without (instance, pod, reason) (increase(statuswire_webhook_dropped_total{job!=""}[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Webhooks for the receiver {{ $labels.receiver }} were dropped."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirewebhooksdropped

      # One node at a time is active.
      - alert: StatuswireExternalNATSDown
        expr: max without (instance, pod) (statuswire_external_nats_active{job!=""}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No node receives statuses from the external NATS."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalnatsdown

      - alert: StatuswireExternalStreamBehind
        expr: max without (instance, pod) (statuswire_external_nats_stream_lag_seconds{job!=""}) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Messages have waited in the external stream for more than a minute."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalstreambehind

      - alert: StatuswireExternalStreamWaiting
        expr: max without (instance, pod) (statuswire_external_nats_stream_waiting_conversations{job!=""}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Messages in the external stream wait for the directory."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswireexternalstreamwaiting

      - alert: StatuswireCertificateExpiring
        expr: statuswire_certificate_end_timestamp_seconds{job!=""} - time() < 14 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within two weeks."
          runbook_url: https://github.com/statuswire/statuswire/blob/main/docs/how-to/troubleshoot.md#statuswirecertificateexpiring
