# For `promtool test rules`. Each gauge is healthy, spikes once at minute 10, and is bad from minute 13.
rule_files: [../../server/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'wkim_slots_without_leader{instance="a"}', values: 0+0x9 21 0 0 21+0x10}
      - {series: 'wkim_replica_lag_entries{instance="a"}', values: 30+0x9 5000 30 30 5000+0x10}
      - {series: 'wkim_slot_apply_gap{instance="a"}', values: 30+0x9 5000 30 30 5000+0x10}
      - {series: 'wkim_disk_free_bytes{instance="a"}', values: 20+0x9 10 20 20 10+0x10}
      - {series: 'wkim_slots_read_only{instance="a"}', values: 0+0x9 3 0 0 3+0x10}
      - {series: 'wkim_webhook_oldest_seconds{instance="a"}', values: 5+0x9 90 5 5 90+0x10}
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
            exp_annotations: {summary: "The cluster has never had a complete backup; see docs/backup.md"}
