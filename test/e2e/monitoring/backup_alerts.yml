# Tests of the alert on the backup, for promtool test rules.
rule_files: [../../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: one alert for a cluster, and none for a short delay
    interval: 1m
    input_series:
      - {series: 'moldau_backup_overdue{job="late", instance="a"}', values: 1x20}
      - {series: 'moldau_backup_overdue{job="late", instance="b"}', values: 1x20}
      - {series: 'moldau_backup_overdue{job="brief", instance="c"}', values: 0x11 1x8}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing", alertname="MoldauBackupOverdue"})
        eval_time: 15m
        exp_samples:
          - {labels: '{job="late"}', value: 1}
