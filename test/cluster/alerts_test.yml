# For `promtool test rules`. Each gauge is healthy, spikes once at minute 10, and is bad from minute 13.
rule_files: [../../examples/monitoring/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'wkim_slots_without_leader{instance="a"}', values: 0+0x9 21 0 0 21+0x10}
      - {series: 'wkim_replica_lag_entries{instance="a"}', values: 30+0x9 5000 30 30 5000+0x10}
      - {series: 'wkim_slot_apply_gap{instance="a"}', values: 30+0x9 5000 30 30 5000+0x10}
      - {series: 'wkim_disk_free_bytes{instance="a"}', values: 20+0x9 10 20 20 10+0x10}
      - {series: 'wkim_slots_read_only{instance="a"}', values: 0+0x9 3 0 0 3+0x10}
      - {series: 'wkim_webhook_oldest_seconds{instance="a"}', values: 5+0x9 90 5 5 90+0x10}
      - {series: 'wkim_disk_time_left_seconds{instance="a"}', values: 315360000+0x10 800000+0x12}
      - {series: 'wkim_disk_size_bytes{instance="a"}', values: 100+0x23}
      - {series: 'wkim_webhook_dropped_total{instance="a",event="msg.notify",reason="attempts"}', values: 4+0x12 5+0x10}
    alert_rule_test:
      - {alertname: WkimSlotsWithoutLeader, eval_time: 10m, exp_alerts: []}
      - alertname: WkimSlotsWithoutLeader
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations: {summary: "a reaches no leader for 21 slots"}
      - {alertname: WkimReplicaLag, eval_time: 10m, exp_alerts: []}
      - alertname: WkimReplicaLag
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "A follower of a is 5000 log entries behind"}
      - {alertname: WkimApplyLag, eval_time: 10m, exp_alerts: []}
      - alertname: WkimApplyLag
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "a has not applied 5000 committed entries of a slot"}
      - {alertname: WkimDiskLow, eval_time: 10m, exp_alerts: []}
      - alertname: WkimDiskLow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "a has 10% of its data disk left"}
      - {alertname: WkimDiskFilling, eval_time: 10m, exp_alerts: []}
      - alertname: WkimDiskFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "a fills its data disk in 9 days at the present rate"}
      - {alertname: WkimSlotsReadOnly, eval_time: 10m, exp_alerts: []}
      - alertname: WkimSlotsReadOnly
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations: {summary: "a refuses writes to 3 slots; /readyz says why"}
      - {alertname: WkimWebhookLag, eval_time: 10m, exp_alerts: []}
      - alertname: WkimWebhookLag
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "A webhook of a has waited for 90 seconds"}
      - {alertname: WkimWebhookGivenUp, eval_time: 10m, exp_alerts: []}
      - alertname: WkimWebhookGivenUp
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "a has given up on webhooks; check its dead letters"}
  # One node of `nightly` missed the backups at hours 1 and 30.
  - interval: 5m
    input_series:
      - {series: 'wkim_backup_last_success_timestamp_seconds{job="nightly",instance="a"}', values: 0+0x11 3600+0x347 108000+0x24}
      - {series: 'wkim_backup_last_success_timestamp_seconds{job="nightly",instance="b"}', values: 0+0x384}
      - {series: 'wkim_backup_last_success_timestamp_seconds{job="never",instance="c"}', values: 0+0x384}
    alert_rule_test:
      - {alertname: WkimBackupOld, eval_time: 26h, exp_alerts: []}
      - alertname: WkimBackupOld
        eval_time: 28h
        exp_alerts:
          - exp_labels: {job: nightly, severity: warning}
            exp_annotations: {summary: "The last good backup is over 26 hours old; look for backup_failed in the logs"}
      - {alertname: WkimBackupOld, eval_time: 31h, exp_alerts: []}
      - {alertname: WkimBackupMissing, eval_time: 25h, exp_alerts: []}
      - alertname: WkimBackupMissing
        eval_time: 27h
        exp_alerts:
          - exp_labels: {job: never, severity: warning}
            exp_annotations: {summary: "The cluster has never had a complete backup; see docs/operations/backup.md"}
  # Links, readiness, storage, connections and certificates.
  - interval: 1m
    input_series:
      - {series: 'wkim_peer_links{instance="a",peer="2",state="down"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_peer_links{instance="a",peer="2",state="up"}', values: 1+0x9 0 1 1 0+0x30}
      - {series: 'wkim_discovery_stale{instance="a",provider="dns"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_presence_reregister_total{instance="a"}', values: 0+0x9 9 9 9 9+9x30}
      - {series: 'wkim_peer_api_url_wrong{instance="a",peer="2"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_ready{instance="a"}', values: 1+0x9 0 1 1 0+0x30}
      - {series: 'wkim_problem{instance="a",key="state_damaged"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_problem{instance="a",key="dead_letters"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_problem{instance="a",key="clock_stepped"}', values: 0+0x9 1 0 0 1+0x30}
      - {series: 'wkim_clock_offset_seconds{instance="a"}', values: 1+0x9 -600 1 1 -600+0x30}
      - {series: 'wkim_connections_refused_total{instance="a",reason="full"}', values: 0+0x9 9 9 9 9+9x30}
      - {series: 'wkim_connections_refused_total{instance="a",reason="login"}', values: 0+0x9 9 9 9 9+9x30}
      - {series: 'wkim_tls_cert_expiry_seconds{instance="a",listener="wss"}', values: 1210380+0x40}
      - {series: 'wkim_tls_cert_expiry_seconds{instance="a",listener="tls"}', values: 9000000+0x12 700+0x30}
    alert_rule_test:
      - {alertname: WkimPeerDown, eval_time: 10m, exp_alerts: []}
      - alertname: WkimPeerDown
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, peer: "2", state: down, severity: warning}
            exp_annotations: {summary: "a has no link to node 2; wkim-server status says why"}
      - {alertname: WkimNodeCutOff, eval_time: 10m, exp_alerts: []}
      - alertname: WkimNodeCutOff
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, severity: critical}
            exp_annotations: {summary: "a reaches no other node"}
      - {alertname: WkimDiscoveryStale, eval_time: 10m, exp_alerts: []}
      - alertname: WkimDiscoveryStale
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, provider: dns, severity: warning}
            exp_annotations: {summary: "Discovery by dns finds no node; known addresses stay in use, new ones are missed"}
      - {alertname: WkimPresenceUnsettled, eval_time: 10m, exp_alerts: []}
      - alertname: WkimPresenceUnsettled
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "Leaders on a ask for clients again and again: leaders or links keep changing"}
      - {alertname: WkimApiUrlWrong, eval_time: 10m, exp_alerts: []}
      - alertname: WkimApiUrlWrong
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, peer: "2", severity: warning}
            exp_annotations: {summary: "cluster.apiUrl of node 2 does not lead to it; /cluster/nodes says why"}
      - {alertname: WkimNodeNotReady, eval_time: 10m, exp_alerts: []}
      - alertname: WkimNodeNotReady
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "a is not ready; /readyz says why"}
      - {alertname: WkimStorageFault, eval_time: 10m, exp_alerts: []}
      - alertname: WkimStorageFault
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, key: state_damaged, severity: critical}
            exp_annotations: {summary: "a reports state_damaged; wkim-server status says what to do"}
      - {alertname: WkimClockOffset, eval_time: 10m, exp_alerts: []}
      - alertname: WkimClockOffset
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "The clock of a is off by 10m 0s"}
      - {alertname: WkimClockInDoubt, eval_time: 10m, exp_alerts: []}
      - alertname: WkimClockInDoubt
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, key: clock_stepped, severity: warning}
            exp_annotations: {summary: "a delays deletion by age (clock_stepped); check its clock"}
      - {alertname: WkimConnectionsRefused, eval_time: 10m, exp_alerts: []}
      - alertname: WkimConnectionsRefused
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, reason: full, severity: warning}
            exp_annotations: {summary: "a keeps refusing connections (full)"}
      - {alertname: WkimCertificateExpiring, eval_time: 10m, exp_alerts: []}
      - alertname: WkimCertificateExpiring
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, listener: wss, severity: warning}
            exp_annotations: {summary: "a uses a wss certificate that expires within 14 days"}
      - {alertname: WkimCertificateExpired, eval_time: 10m, exp_alerts: []}
      - alertname: WkimCertificateExpired
        eval_time: 35m
        exp_alerts:
          - exp_labels: {instance: a, listener: tls, severity: critical}
            exp_annotations: {summary: "a uses an expired tls certificate"}
  # `chat` loses one of two nodes, the target of `pods` vanishes, `wkim` never starts, `db` is another program.
  - interval: 1m
    input_series:
      - {series: 'up{job="chat",instance="a"}', values: 1+0x9 0 1 1 0+0x30}
      - {series: 'wkim_ready{job="chat",instance="a"}', values: 1+0x12 stale}
      - {series: 'up{job="chat",instance="b"}', values: 1+0x40}
      - {series: 'wkim_ready{job="chat",instance="b"}', values: 1+0x40}
      - {series: 'wkim_ready{job="pods",instance="c"}', values: 1+0x12 stale}
      - {series: 'up{job="wkim",instance="d"}', values: _x13 0+0x30}
      - {series: 'up{job="db",instance="e"}', values: 1+0x9 0 1 1 0+0x30}
    alert_rule_test:
      - {alertname: WkimNodeDown, eval_time: 10m, exp_alerts: []}
      - alertname: WkimNodeDown
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: chat, instance: a, severity: warning}
            exp_annotations: {summary: "a does not answer Prometheus"}
          - exp_labels: {job: wkim, instance: d, severity: warning}
            exp_annotations: {summary: "d does not answer Prometheus"}
      - {alertname: WkimClusterDown, eval_time: 10m, exp_alerts: []}
      - alertname: WkimClusterDown
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: pods, severity: critical}
            exp_annotations: {summary: "No node of pods is ready"}
          - exp_labels: {job: wkim, severity: critical}
            exp_annotations: {summary: "No node of wkim is ready"}
  # One node finds the cluster critical for a moment, degraded from minute 13, and critical from minute 26.
  - interval: 1m
    input_series:
      - {series: 'wkim_verdict{job="chat",instance="a"}', values: 0+0x9 2 0 0 1+0x12 2+0x10}
      - {series: 'wkim_verdict{job="chat",instance="b"}', values: 0+0x40}
    alert_rule_test:
      - {alertname: WkimVerdictCritical, eval_time: 10m, exp_alerts: []}
      - {alertname: WkimVerdictDegraded, eval_time: 20m, exp_alerts: []}
      - {alertname: WkimVerdictCritical, eval_time: 25m, exp_alerts: []}
      - alertname: WkimVerdictDegraded
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: chat, severity: warning}
            exp_annotations: {summary: "The verdict on chat is not healthy; wkim-server status says why"}
      - alertname: WkimVerdictCritical
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: chat, severity: critical}
            exp_annotations: {summary: "The verdict on chat is critical; wkim-server status says why"}
