# Tests of the alerts on tiered storage, for promtool test rules.
rule_files: [../../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a bucket that fails hides the alerts of its broker's topics
    interval: 1m
    input_series:
      - {series: 'moldau_bucket_failing{job="m", instance="a"}', values: 1x20}
      - {series: 'moldau_bucket_failing{job="m", instance="b"}', values: 0x20}
      - {series: 'moldau_remote_failing_replicas{job="m", instance="a", topic="t"}', values: 1x20}
      - {series: 'moldau_remote_failing_replicas{job="m", instance="b", topic="t"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", alertname=~"Moldau(Bucket|Tiered).*"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="MoldauBucketFailing", instance="a"}', value: 1}
          - {labels: '{alertname="MoldauTieredTopicFailing", instance="b"}', value: 1}

  - name: uploads fall behind only if the backlog is large and grows
    interval: 1m
    input_series:
      - {series: 'moldau_remote_copy_lag_bytes{topic="grows"}', values: 4000000000x120}
      - {series: 'moldau_remote_copy_lag_segments{topic="grows"}', values: 3+1x120}
      - {series: 'moldau_remote_copy_lag_bytes{topic="shrinks"}', values: 4000000000x120}
      - {series: 'moldau_remote_copy_lag_segments{topic="shrinks"}', values: 300-1x120}
      - {series: 'moldau_remote_copy_lag_bytes{topic="small"}', values: 1000x120}
      - {series: 'moldau_remote_copy_lag_segments{topic="small"}', values: 3+1x120}
    promql_expr_test:
      - expr: count by (topic) (ALERTS{alertstate="firing", alertname="MoldauUploadsFallingBehind"})
        eval_time: 100m
        exp_samples:
          - {labels: '{topic="grows"}', value: 1}

  - name: the short hold after a claim does not fire
    interval: 1m
    input_series:
      - {series: 'moldau_remote_held_partitions{topic="lost"}', values: 1x40}
      - {series: 'moldau_remote_held_partitions{topic="claimed"}', values: 0x30 1x9}
    promql_expr_test:
      - expr: count by (topic) (ALERTS{alertstate="firing", alertname="MoldauLocalSegmentsHeld"})
        eval_time: 35m
        exp_samples:
          - {labels: '{topic="lost"}', value: 1}
