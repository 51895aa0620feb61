# Prometheus alerting rules for nodes in a scrape job named "numax".
# After a change, run: promtool test rules numax.test.yml
groups:
  - name: numax
    rules:
      - alert: NumaxDown
        expr: up{job="numax"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: Check that the node runs and that its [observability] listen address is reachable.

      - alert: NumaxNotReady
        expr: numax_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready for requests."
          description: Run `numax status` and `numax modules` to see why.

      - alert: NumaxReadOnly
        expr: numax_read_only == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} rejects writes."
          description: Run `numax status` to see why. Its disk is full or failing, or the node is revoked.

      - alert: NumaxDiverged
        expr: numax_differing_values > 0 or numax_divergences_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} and a peer have the same batches but different data."
          description: Run `numax compare`; see docs/guides/finding-a-divergence.md. After the node has reconciled rows, the alert lasts until it restarts.

      - alert: NumaxClaimConflict
        expr: numax_claim_conflicts > 0
        labels: {severity: critical}
        annotations:
          summary: "A claimed key has more than one owner on {{ $labels.instance }}."
          description: Run `numax status` to see the key, then `numax claims release` for each owner that must give it up.

      - alert: NumaxLockStuck
        expr: numax_lock_oldest_hold_seconds > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} sees a name that has been locked for over a minute."
          description: Run `numax status` to see the holder, and check that a majority of the voters runs; see docs/guides/locks.md.

      - alert: NumaxJobsFailed
        expr: numax_jobs{state="failed"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.queue }} of {{ $labels.module }} has failed jobs."
          description: Run `numax jobs list QUEUE --state failed` to see their errors, then retry or cancel them.

      - alert: NumaxJobsOverdue
        expr: numax_jobs_oldest_due_seconds * (1 - numax_jobs_paused) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A job in the queue {{ $labels.queue }} of {{ $labels.module }} is over 5 minutes late."
          description: Run `numax status` to see why; see docs/guides/jobs.md.

      - alert: NumaxJobsPaused
        expr: numax_jobs_paused == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.queue }} of {{ $labels.module }} has been paused for an hour."
          description: Run `numax jobs resume QUEUE` when its jobs may run again.

      - alert: NumaxJobsPausedAfterRestore
        expr: numax_jobs_paused_after_restore == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was restored from a backup, and runs no jobs."
          description: Connect it to a peer that was not restored, or run `numax jobs resume`.

      - alert: NumaxPeerLags
        expr: numax_peer_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Peer {{ $labels.peer }} is more than a minute behind {{ $labels.instance }}."
          description: Run `numax peers`, then check the peer's network, disk and CPU.

      - alert: NumaxReplicationSlow
        expr: histogram_quantile(0.99, rate(numax_replication_delay_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 1% of remote writes take over a second to reach {{ $labels.instance }}."
          description: Check that the nodes' clocks agree, then check the network and the load.

      - alert: NumaxMemberGone
        expr: numax_members{state=~"dead|left"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "A member of the cluster of {{ $labels.instance }} has not responded for an hour."
          description: Run `numax peers` to see which. Start it again, or remove it with `numax retire` if it is lost.

      - alert: NumaxDiskFills
        expr: predict_linear(numax_disk_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          description: Free some space, move the snapshots to another disk, or enlarge the disk.

      - alert: NumaxCertificateEnds
        expr: numax_certificate_end_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days."
          description: Renew it with `numax ca renew`, or with `numax ca invite` and `numax join`.

      - alert: NumaxSnapshotFailed
        expr: numax_snapshot_failure_timestamp_seconds > numax_snapshot_timestamp_seconds
        labels: {severity: warning}
        annotations:
          summary: "The last snapshot of {{ $labels.instance }} failed."
          description: Run `numax snapshot create` to try again and see the error.

      - alert: NumaxSnapshotOld
        expr: time() - (numax_snapshot_timestamp_seconds > 0) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The newest snapshot of {{ $labels.instance }} is more than two days old."
          description: Run `numax snapshot create`, and check [storage] snapshot_interval.

      - alert: NumaxHttpErrors
        expr: |
          sum without (class) (rate(numax_http_requests_total{class="5xx"}[5m]))
            / sum without (class) (rate(numax_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.module }} on {{ $labels.instance }} fail."
          description: Run `numax logs` to see the errors, and `numax modules` to check for overload.

      - alert: NumaxDenials
        expr: increase(numax_module_denials_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The policy of {{ $labels.module }} on {{ $labels.instance }} denies its calls."
          description: Run `numax logs` to see the missing grant. If a release caused this, run `numax rollback`.

      - alert: NumaxReleasePending
        expr: numax_release_pending == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not run the current release of {{ $labels.module }}."
          description: Run `numax status` on that node to see what it lacks, such as a variable or a file.

      - alert: NumaxQuotaHit
        expr: rate(numax_module_quota_exceeded_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} keeps reaching its quota {{ $labels.quota }}."
          description: Run `numax modules`, then raise the quota or reduce the load.

      - alert: NumaxRestarting
        expr: increase(numax_module_restarts_total[10m]) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.module }} on {{ $labels.instance }} restarted more than 5 times in 10 minutes."
          description: Run `numax modules` to see the last error.

      - alert: NumaxHandlersFail
        expr: increase(numax_module_handler_failures_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "An event handler of {{ $labels.module }} on {{ $labels.instance }} failed."
          description: Run `numax logs` to see the error.

      - alert: NumaxModuleDropsMessages
        expr: increase(numax_module_messages_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The message queue of {{ $labels.module }} on {{ $labels.instance }} overflowed."
          description: Publish fewer messages, or make the handler faster.

      - alert: NumaxLinkDropsMessages
        expr: increase(numax_messages_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} dropped messages for a peer."
          description: Publish fewer messages, or check the network between the nodes.
