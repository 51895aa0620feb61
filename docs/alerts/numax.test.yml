# Run with: promtool test rules numax.test.yml
# In each test, node a has the problem and node b does not. The first check is before the alert may fire.
rule_files: [numax.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - {series: 'up{instance="a", job="numax"}', values: 1 0x5}
      - {series: 'up{instance="b", job="numax"}', values: 1 0 1x4}
    alert_rule_test:
      - {alertname: NumaxDown, eval_time: 1m, exp_alerts: []}
      - alertname: NumaxDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, job: numax}
            exp_annotations:
              summary: Prometheus cannot scrape a.
              description: Check that the node runs and that its [observability] listen address is reachable.

  - interval: 1m
    input_series:
      - {series: 'numax_ready{instance="a"}', values: 0x6}
      - {series: 'numax_ready{instance="b"}', values: 0 0 1x4}
    alert_rule_test:
      - {alertname: NumaxNotReady, eval_time: 4m, exp_alerts: []}
      - alertname: NumaxNotReady
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: a is not ready for requests.
              description: Run `numax status` and `numax modules` to see why.

  - interval: 1m
    input_series:
      - {series: 'numax_read_only{instance="a"}', values: 0 1}
      - {series: 'numax_read_only{instance="b"}', values: 0 0}
    alert_rule_test:
      - {alertname: NumaxReadOnly, eval_time: 0m, exp_alerts: []}
      - alertname: NumaxReadOnly
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: a rejects writes.
              description: Run `numax status` to see why. Its disk is full or failing, or the node is revoked.

  - interval: 1m
    input_series:
      - {series: 'numax_divergences_total{instance="a"}', values: 0 1}
      - {series: 'numax_divergences_total{instance="b"}', values: 0 0}
      - {series: 'numax_differing_values{instance="c"}', values: 0 1}
    alert_rule_test:
      - {alertname: NumaxDiverged, eval_time: 0m, exp_alerts: []}
      - alertname: NumaxDiverged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: a and a peer have the same batches but different data.
              description: Run `numax compare`; see docs/guides/finding-a-divergence.md. After the node has reconciled rows, the alert lasts until it restarts.
          - exp_labels: {severity: critical, instance: c}
            exp_annotations:
              summary: c and a peer have the same batches but different data.
              description: Run `numax compare`; see docs/guides/finding-a-divergence.md. After the node has reconciled rows, the alert lasts until it restarts.

  - interval: 1m
    input_series:
      - {series: 'numax_claim_conflicts{instance="a"}', values: 0 1}
      - {series: 'numax_claim_conflicts{instance="b"}', values: 0 0}
    alert_rule_test:
      - {alertname: NumaxClaimConflict, eval_time: 0m, exp_alerts: []}
      - alertname: NumaxClaimConflict
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: A claimed key has more than one owner on a.
              description: Run `numax status` to see the key, then `numax claims release` for each owner that must give it up.

  - interval: 1m
    input_series:
      - {series: 'numax_lock_oldest_hold_seconds{instance="a"}', values: 0 30 90 150 0}
      - {series: 'numax_lock_oldest_hold_seconds{instance="b"}', values: 0.05 0.02 70 0.04 0.05}
    alert_rule_test:
      - {alertname: NumaxLockStuck, eval_time: 2m, exp_alerts: []}
      - alertname: NumaxLockStuck
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: a sees a name that has been locked for over a minute.
              description: Run `numax status` to see the holder, and check that a majority of the voters runs; see docs/guides/locks.md.
      - {alertname: NumaxLockStuck, eval_time: 4m, exp_alerts: []}

  - interval: 1m
    input_series:
      - {series: 'numax_jobs{instance="a", module="shop", queue="mail", state="failed"}', values: 0 2x3}
      - {series: 'numax_jobs{instance="b", module="shop", queue="mail", state="failed"}', values: 0x4}
      - {series: 'numax_jobs{instance="b", module="shop", queue="mail", state="waiting"}', values: 9x4}
    alert_rule_test:
      - {alertname: NumaxJobsFailed, eval_time: 1m, exp_alerts: []}
      - alertname: NumaxJobsFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop, queue: mail, state: failed}
            exp_annotations:
              summary: The queue mail of shop has failed jobs.
              description: Run `numax jobs list QUEUE --state failed` to see their errors, then retry or cancel them.

  - interval: 1m
    input_series:
      - {series: 'numax_jobs_oldest_due_seconds{instance="a", module="shop", queue="mail"}', values: 0+60x8}
      - {series: 'numax_jobs_paused{instance="a", module="shop", queue="mail"}', values: 0x8}
      - {series: 'numax_jobs_oldest_due_seconds{instance="b", module="shop", queue="mail"}', values: 0+60x8}
      - {series: 'numax_jobs_paused{instance="b", module="shop", queue="mail"}', values: 1x8}
    alert_rule_test:
      - {alertname: NumaxJobsOverdue, eval_time: 6m, exp_alerts: []}
      - alertname: NumaxJobsOverdue
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop, queue: mail}
            exp_annotations:
              summary: A job in the queue mail of shop is over 5 minutes late.
              description: Run `numax status` to see why; see docs/guides/jobs.md.

  - interval: 1m
    input_series:
      - {series: 'numax_jobs_paused{instance="a", module="shop", queue="mail"}', values: 1x61}
      - {series: 'numax_jobs_paused{instance="b", module="shop", queue="mail"}', values: 1x30 0x30}
    alert_rule_test:
      - {alertname: NumaxJobsPaused, eval_time: 59m, exp_alerts: []}
      - alertname: NumaxJobsPaused
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop, queue: mail}
            exp_annotations:
              summary: The queue mail of shop has been paused for an hour.
              description: Run `numax jobs resume QUEUE` when its jobs may run again.

  - interval: 1m
    input_series:
      - {series: 'numax_jobs_paused_after_restore{instance="a"}', values: 1x11}
      - {series: 'numax_jobs_paused_after_restore{instance="b"}', values: 1 0x10}
    alert_rule_test:
      - {alertname: NumaxJobsPausedAfterRestore, eval_time: 9m, exp_alerts: []}
      - alertname: NumaxJobsPausedAfterRestore
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a was restored from a backup, and runs no jobs.
              description: Connect it to a peer that was not restored, or run `numax jobs resume`.

  - interval: 1m
    input_series:
      - {series: 'numax_peer_lag_seconds{instance="a", peer="c0ffee"}', values: 0+60x8}
      - {series: 'numax_peer_lag_seconds{instance="b", peer="c0ffee"}', values: 0 120 1x6}
    alert_rule_test:
      - {alertname: NumaxPeerLags, eval_time: 6m, exp_alerts: []}
      - alertname: NumaxPeerLags
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: c0ffee}
            exp_annotations:
              summary: Peer c0ffee is more than a minute behind a.
              description: Run `numax peers`, then check the peer's network, disk and CPU.

  - interval: 1m
    input_series:
      - {series: 'numax_replication_delay_seconds_bucket{instance="a", le="0.5"}', values: 0+90x12}
      - {series: 'numax_replication_delay_seconds_bucket{instance="a", le="2"}', values: 0+100x12}
      - {series: 'numax_replication_delay_seconds_bucket{instance="a", le="+Inf"}', values: 0+100x12}
      - {series: 'numax_replication_delay_seconds_bucket{instance="b", le="0.5"}', values: 0+100x12}
      - {series: 'numax_replication_delay_seconds_bucket{instance="b", le="2"}', values: 0+100x12}
      - {series: 'numax_replication_delay_seconds_bucket{instance="b", le="+Inf"}', values: 0+100x12}
    alert_rule_test:
      - {alertname: NumaxReplicationSlow, eval_time: 10m, exp_alerts: []}
      - alertname: NumaxReplicationSlow
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: More than 1% of remote writes take over a second to reach a.
              description: Check that the nodes' clocks agree, then check the network and the load.

  - interval: 1m
    input_series:
      - {series: 'numax_members{instance="a", state="dead"}', values: 1x60}
      - {series: 'numax_members{instance="b", state="dead"}', values: 1x30 0x30}
    alert_rule_test:
      - {alertname: NumaxMemberGone, eval_time: 59m, exp_alerts: []}
      - alertname: NumaxMemberGone
        eval_time: 60m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, state: dead}
            exp_annotations:
              summary: A member of the cluster of a has not responded for an hour.
              description: Run `numax peers` to see which. Start it again, or remove it with `numax retire` if it is lost.

  - interval: 1m
    input_series:
      - {series: 'numax_disk_free_bytes{instance="a"}', values: 10000-10x35}
      - {series: 'numax_disk_free_bytes{instance="b"}', values: 10000-1x35}
    alert_rule_test:
      - {alertname: NumaxDiskFills, eval_time: 30m, exp_alerts: []}
      - alertname: NumaxDiskFills
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The disk of a will be full within a day.
              description: Free some space, move the snapshots to another disk, or enlarge the disk.

  - interval: 1m
    input_series:
      - {series: 'numax_certificate_end_timestamp_seconds{instance="a"}', values: 1209630x1}
      - {series: 'numax_certificate_end_timestamp_seconds{instance="b"}', values: 2592000x1}
    alert_rule_test:
      - {alertname: NumaxCertificateEnds, eval_time: 0m, exp_alerts: []}
      - alertname: NumaxCertificateEnds
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The certificate of a expires within 14 days.
              description: Renew it with `numax ca renew`, or with `numax ca invite` and `numax join`.

  - interval: 1m
    input_series:
      - {series: 'numax_snapshot_failure_timestamp_seconds{instance="a"}', values: 0 30}
      - {series: 'numax_snapshot_timestamp_seconds{instance="a"}', values: 0 0}
      - {series: 'numax_snapshot_failure_timestamp_seconds{instance="b"}', values: 0 30}
      - {series: 'numax_snapshot_timestamp_seconds{instance="b"}', values: 0 50}
    alert_rule_test:
      - {alertname: NumaxSnapshotFailed, eval_time: 0m, exp_alerts: []}
      - alertname: NumaxSnapshotFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The last snapshot of a failed.
              description: Run `numax snapshot create` to try again and see the error.

  - interval: 1m
    input_series:
      - {series: 'numax_snapshot_timestamp_seconds{instance="a"}', values: 30x2881}
      - {series: 'numax_snapshot_timestamp_seconds{instance="b"}', values: 0x2881}
    alert_rule_test:
      - {alertname: NumaxSnapshotOld, eval_time: 48h, exp_alerts: []}
      - alertname: NumaxSnapshotOld
        eval_time: 48h1m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The newest snapshot of a is more than two days old.
              description: Run `numax snapshot create`, and check [storage] snapshot_interval.

  - interval: 1m
    input_series:
      - {series: 'numax_http_requests_total{instance="a", module="shop", class="5xx"}', values: 0+10x7}
      - {series: 'numax_http_requests_total{instance="a", module="shop", class="2xx"}', values: 0+90x7}
      - {series: 'numax_http_requests_total{instance="b", module="shop", class="5xx"}', values: 0+1x7}
      - {series: 'numax_http_requests_total{instance="b", module="shop", class="2xx"}', values: 0+99x7}
    alert_rule_test:
      - {alertname: NumaxHttpErrors, eval_time: 5m, exp_alerts: []}
      - alertname: NumaxHttpErrors
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, module: shop}
            exp_annotations:
              summary: More than 5% of the requests to shop on a fail.
              description: Run `numax logs` to see the errors, and `numax modules` to check for overload.

  - interval: 1m
    input_series:
      - {series: 'numax_module_quota_exceeded_total{instance="a", module="shop", quota="memory_bytes"}', values: 0+1x12}
      - {series: 'numax_module_quota_exceeded_total{instance="b", module="shop", quota="memory_bytes"}', values: 0 1x11}
    alert_rule_test:
      - {alertname: NumaxQuotaHit, eval_time: 10m, exp_alerts: []}
      - alertname: NumaxQuotaHit
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop, quota: memory_bytes}
            exp_annotations:
              summary: shop on a keeps reaching its quota memory_bytes.
              description: Run `numax modules`, then raise the quota or reduce the load.

  - interval: 1m
    input_series:
      - {series: 'numax_module_restarts_total{instance="a", module="shop"}', values: 0+1x8}
      - {series: 'numax_module_restarts_total{instance="b", module="shop"}', values: 0 1x7}
    alert_rule_test:
      - {alertname: NumaxRestarting, eval_time: 3m, exp_alerts: []}
      - alertname: NumaxRestarting
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop}
            exp_annotations:
              summary: shop on a restarted more than 5 times in 10 minutes.
              description: Run `numax modules` to see the last error.

  - interval: 1m
    input_series:
      - {series: 'numax_module_handler_failures_total{instance="a", module="shop"}', values: 0 0 1}
      - {series: 'numax_module_handler_failures_total{instance="b", module="shop"}', values: 3 3 3}
    alert_rule_test:
      - {alertname: NumaxHandlersFail, eval_time: 1m, exp_alerts: []}
      - alertname: NumaxHandlersFail
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop}
            exp_annotations:
              summary: An event handler of shop on a failed.
              description: Run `numax logs` to see the error.

  - interval: 1m
    input_series:
      - {series: 'numax_module_messages_dropped_total{instance="a", module="shop"}', values: 0 0 1}
      - {series: 'numax_module_messages_dropped_total{instance="b", module="shop"}', values: 3 3 3}
    alert_rule_test:
      - {alertname: NumaxModuleDropsMessages, eval_time: 1m, exp_alerts: []}
      - alertname: NumaxModuleDropsMessages
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop}
            exp_annotations:
              summary: The message queue of shop on a overflowed.
              description: Publish fewer messages, or make the handler faster.

  - interval: 1m
    input_series:
      - {series: 'numax_messages_dropped_total{instance="a"}', values: 0 0 1}
      - {series: 'numax_messages_dropped_total{instance="b"}', values: 3 3 3}
    alert_rule_test:
      - {alertname: NumaxLinkDropsMessages, eval_time: 1m, exp_alerts: []}
      - alertname: NumaxLinkDropsMessages
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a dropped messages for a peer.
              description: Publish fewer messages, or check the network between the nodes.

  - interval: 1m
    input_series:
      - {series: 'numax_module_denials_total{instance="a", module="shop"}', values: 0 0 1+1x3}
      - {series: 'numax_module_denials_total{instance="b", module="shop"}', values: 7x5}
    alert_rule_test:
      - {alertname: NumaxDenials, eval_time: 2m, exp_alerts: []}
      - alertname: NumaxDenials
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop}
            exp_annotations:
              summary: The policy of shop on a denies its calls.
              description: Run `numax logs` to see the missing grant. If a release caused this, run `numax rollback`.

  - interval: 1m
    input_series:
      - {series: 'numax_release_pending{instance="a", module="shop"}', values: 1x10}
      - {series: 'numax_release_pending{instance="b", module="shop"}', values: 1 1 0x8}
    alert_rule_test:
      - {alertname: NumaxReleasePending, eval_time: 9m, exp_alerts: []}
      - alertname: NumaxReleasePending
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, module: shop}
            exp_annotations:
              summary: a does not run the current release of shop.
              description: Run `numax status` on that node to see what it lacks, such as a variable or a file.
