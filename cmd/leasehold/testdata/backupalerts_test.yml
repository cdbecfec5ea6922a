# The scenarios of LeaseholdBackupOld last for days, and promtool evaluates all rules at each interval. So these have a longer one than
# alerts_test.yml.
rule_files: [../../../docs/alerts.yml]
evaluation_interval: 5m
tests:
  - name: "BackupOld: the leader has no schedule"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "0+300x660"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "0x60"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n2"}', values: "0+300x12 3600x47"}
      - {series: 'leasehold_scheduled_snapshot_period_seconds{job="leasehold", instance="n2"}', values: "3600x60"}
    alert_rule_test:
      - eval_time: 3h
        alertname: LeaseholdBackupOld
        exp_alerts: []
      - eval_time: 4h
        alertname: LeaseholdBackupOld
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The cluster has no recent backup"
              description: '"leasehold operator members" shows the last one. Is storage.snapshot_dir set on every node, including the leader? With uploads, only one that was read back from the store counts.'
  - name: "BackupOld: no schedule, and nothing was ever saved (the clock of the test starts at 0)"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "0+300x660"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "0x340"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "0x340"}
    alert_rule_test:
      - eval_time: 27h
        alertname: LeaseholdBackupOld
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The cluster has no recent backup"
              description: '"leasehold operator members" shows the last one. Is storage.snapshot_dir set on every node, including the leader? With uploads, only one that was read back from the store counts.'
  - name: "BackupOld: a client saves one daily, and the node restarts"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "0+300x660"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "0x240 72000x11 0x400"}
    alert_rule_test:
      - eval_time: 44h
        alertname: LeaseholdBackupOld
        exp_alerts: []
      - eval_time: 47h
        alertname: LeaseholdBackupOld
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The cluster has no recent backup"
              description: '"leasehold operator members" shows the last one. Is storage.snapshot_dir set on every node, including the leader? With uploads, only one that was read back from the store counts.'
  - name: "BackupOld: log time is three hours behind, and snapshots are saved"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "_x36 0+300x24"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "_x36 0x11 3600x12"}
      - {series: 'leasehold_scheduled_snapshot_period_seconds{job="leasehold", instance="n1"}', values: "3600x60"}
    alert_rule_test:
      - eval_time: 4h
        alertname: LeaseholdBackupOld
        exp_alerts: []
  - name: "BackupOld: log time is a day ahead, and nothing is saved any more"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "86400+300x60"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "86400x60"}
      - {series: 'leasehold_scheduled_snapshot_period_seconds{job="leasehold", instance="n1"}', values: "3600x60"}
    alert_rule_test:
      - eval_time: 4h
        alertname: LeaseholdBackupOld
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The cluster has no recent backup"
              description: '"leasehold operator members" shows the last one. Is storage.snapshot_dir set on every node, including the leader? With uploads, only one that was read back from the store counts.'
  - name: "BackupOld: a drill"
    interval: 5m
    input_series:
      - {series: 'leasehold_log_time_seconds{job="leasehold", instance="n1"}', values: "0+300x660"}
      - {series: 'leasehold_last_backup_timestamp_seconds{job="leasehold", instance="n1"}', values: "0x60"}
      - {series: 'leasehold_scheduled_snapshot_period_seconds{job="leasehold", instance="n1"}', values: "3600x60"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 4h
        alertname: LeaseholdBackupOld
        exp_alerts: []
