# Alert rules for Prometheus about the cluster: name this file under rule_files.
groups:
  - name: wkim-cluster
    rules:
      # A target counts as a node if its job's name says so, or if it has been seen as one in the last week.
      - alert: WkimNodeDown
        expr: up{job=~".*(wkim|wukongim).*"} == 0 or (up == 0 and on (job, instance) last_over_time(wkim_ready[7d]))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
      # Also fires when the targets have vanished, as deleted pods do.
      - alert: WkimClusterDown
        expr: >-
          group by (job, namespace, cluster) (up{job=~".*(wkim|wukongim).*"} or last_over_time(wkim_ready[7d]))
          unless on (job, namespace, cluster) wkim_ready == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} is ready"
      # These two cover every problem that `wkim-server status` knows, also those without a rule of their own.
      - alert: WkimVerdictCritical
        expr: max by (job, namespace, cluster) (wkim_verdict) == 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The verdict on {{ $labels.job }} is critical; wkim-server status says why"
      - alert: WkimVerdictDegraded
        expr: max by (job, namespace, cluster) (wkim_verdict) >= 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The verdict on {{ $labels.job }} is not healthy; wkim-server status says why"
      - alert: WkimPeerDown
        expr: wkim_peer_links{state="down"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to node {{ $labels.peer }}; wkim-server status says why"
      - alert: WkimNodeCutOff
        expr: sum without (peer, state) (wkim_peer_links{state="up"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no other node"
      - alert: WkimDiscoveryStale
        expr: wkim_discovery_stale == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Discovery by {{ $labels.provider }} finds no node; known addresses stay in use, new ones are missed"
      - alert: WkimPresenceUnsettled
        expr: rate(wkim_presence_reregister_total[2m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Leaders on {{ $labels.instance }} ask for clients again and again: leaders or links keep changing"
      - alert: WkimApiUrlWrong
        expr: wkim_peer_api_url_wrong == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "cluster.apiUrl of node {{ $labels.peer }} does not lead to it; /cluster/nodes says why"
      - alert: WkimSlotsWithoutLeader
        expr: wkim_slots_without_leader > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no leader for {{ $value }} slots"
      - alert: WkimReplicaLag
        expr: wkim_replica_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower of {{ $labels.instance }} is {{ $value }} log entries behind"
      - alert: WkimApplyLag
        expr: wkim_slot_apply_gap > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not applied {{ $value }} committed entries of a slot"
  - name: wkim-node
    rules:
      - alert: WkimNodeNotReady
        expr: wkim_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready; /readyz says why"
      - alert: WkimStorageFault
        expr: wkim_problem{key=~"replicas_in_trouble|state_damaged"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.key }}; wkim-server status says what to do"
      - alert: WkimClockOffset
        expr: abs(wkim_clock_offset_seconds) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
      - alert: WkimClockInDoubt
        expr: wkim_problem{key=~"clock_stepped|clock_undecided"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} delays deletion by age ({{ $labels.key }}); check its clock"
      - alert: WkimConnectionsRefused
        expr: rate(wkim_connections_refused_total{reason=~"full|unavailable"}[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing connections ({{ $labels.reason }})"
      - alert: WkimCertificateExpiring
        expr: wkim_tls_cert_expiry_seconds - time() > 0 < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses a {{ $labels.listener }} certificate that expires within 14 days"
      - alert: WkimCertificateExpired
        expr: wkim_tls_cert_expiry_seconds <= time()
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} uses an expired {{ $labels.listener }} certificate"
      - alert: WkimDiskLow
        expr: wkim_disk_free_bytes / wkim_disk_size_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its data disk left"
      - alert: WkimDiskFilling
        expr: floor(wkim_disk_time_left_seconds / 86400) < 14
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} fills its data disk in {{ $value }} days at the present rate"
      - alert: WkimSlotsReadOnly
        expr: wkim_slots_read_only > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes to {{ $value }} slots; /readyz says why"
      - alert: WkimWebhookLag
        expr: wkim_webhook_oldest_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A webhook of {{ $labels.instance }} has waited for {{ $value }} seconds"
      - alert: WkimWebhookGivenUp
        expr: sum without (event, reason) (increase(wkim_webhook_dropped_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up on webhooks; check its dead letters"
      - alert: WkimBackupOld
        expr: time() - (max by (job, namespace, cluster) (wkim_backup_last_success_timestamp_seconds) > 0) > 26 * 3600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last good backup is over 26 hours old; look for backup_failed in the logs"
      - alert: WkimBackupMissing
        expr: max by (job, namespace, cluster) (wkim_backup_last_success_timestamp_seconds) == 0
        for: 26h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has never had a complete backup; see docs/operations/backup.md"
