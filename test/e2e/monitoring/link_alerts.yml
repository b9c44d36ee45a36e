# Tests of the alerts on links, for promtool test rules. Each link is named for what happens to it.
rule_files: [../../../deploy/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: each fault fires its own alert, and no other
    interval: 1m
    input_series:
      - {series: 'moldau_link_source_reachable{job="j", link="healthy"}', values: 1x70}
      - {series: 'moldau_link_paused{job="j", link="healthy"}', values: 0x70}
      - {series: 'moldau_link_lag_seconds{job="j", link="healthy", topic="h"}', values: 0x62 Inf 0x7}
      - {series: 'moldau_link_failing_partitions{job="j", link="healthy", topic="h"}', values: 0x62 1x8}
      - {series: 'moldau_link_sync_age_seconds{job="j", link="healthy", kind="groups"}', values: 3x62 Inf 3x7}
      - {series: 'moldau_link_topics{job="j", link="healthy", state="promoted"}', values: 1x70}
      - {series: 'moldau_link_stray_offsets{job="j", link="healthy", topic="p"}', values: 0x70}

      - {series: 'moldau_link_source_reachable{job="j", link="dead"}', values: 0x70}
      - {series: 'moldau_link_lag_seconds{job="j", link="dead", topic="d"}', values: 0+60x70}
      - {series: 'moldau_link_failing_partitions{job="j", link="dead", topic="d"}', values: 1x70}
      - {series: 'moldau_link_sync_age_seconds{job="j", link="dead", kind="groups"}', values: 0+60x70}

      - {series: 'moldau_link_topics{job="j", link="stopped", state="stopped"}', values: 1x70}
      - {series: 'moldau_link_lag_seconds{job="j", link="stopped", topic="s"}', values: 0+60x70}
      - {series: 'moldau_link_halted_partitions{job="j", link="stopped", topic="s"}', values: 1x70}

      - {series: 'moldau_link_failing_partitions{job="j", link="denied", topic="f"}', values: 2x70}
      - {series: 'moldau_link_topics{job="j", link="cannot-grow", state="failing"}', values: 1x70}

      - {series: 'moldau_link_lag_seconds{job="j", link="slow", topic="a"}', values: 400x70}
      - {series: 'moldau_link_halted_partitions{job="j", link="slow", topic="a"}', values: 0x70}
      - {series: 'moldau_link_halted_partitions{job="j", link="slow", topic="b"}', values: 1x70}

      - {series: 'moldau_link_lag_seconds{job="j", instance="a", link="unknown", topic="u"}', values: 0x70}
      - {series: 'moldau_link_lag_seconds{job="j", instance="b", link="unknown", topic="u"}', values: 0x52 Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf}

      - {series: 'moldau_link_paused{job="j", link="paused"}', values: 1x70}
      - {series: 'moldau_link_topics{job="j", link="one-paused", state="paused"}', values: 1x70}
      - {series: 'moldau_link_paused{job="j", link="paused-briefly"}', values: 0x30 1x40}
      - {series: 'moldau_link_topics{job="j", link="interrupted", state="failing-over"}', values: 1x70}
      - {series: 'moldau_link_skipped_topics{job="j", link="skipping"}', values: 1x70}
      - {series: 'moldau_link_sync_age_seconds{job="j", link="stale", kind="acls"}', values: 0+60x70}
      - {series: 'moldau_link_sync_held{job="j", link="held", kind="schemas"}', values: 1x70}
      - {series: 'moldau_link_stray_offsets{job="j", link="written", topic="w"}', values: 5x70}
    promql_expr_test:
      - expr: count by (alertname, link) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="MoldauLinkSourceUnreachable", link="dead"}', value: 1}
          - {labels: '{alertname="MoldauLinkTopicStopped", link="stopped"}', value: 1}
          - {labels: '{alertname="MoldauLinkTopicFailing", link="denied"}', value: 1}
          - {labels: '{alertname="MoldauLinkTopicFailing", link="cannot-grow"}', value: 1}
          - {labels: '{alertname="MoldauLinkLag", link="slow"}', value: 1}
          - {labels: '{alertname="MoldauLinkLag", link="unknown"}', value: 1}
          - {labels: '{alertname="MoldauLinkPaused", link="paused"}', value: 1}
          - {labels: '{alertname="MoldauLinkPaused", link="one-paused"}', value: 1}
          - {labels: '{alertname="MoldauLinkCommandUnfinished", link="interrupted"}', value: 1}
          - {labels: '{alertname="MoldauLinkTopicsSkipped", link="skipping"}', value: 1}
          - {labels: '{alertname="MoldauLinkNotFollowing", link="stale"}', value: 1}
          - {labels: '{alertname="MoldauLinkNotFollowing", link="held"}', value: 1}
          - {labels: '{alertname="MoldauLinkSourceWritten", link="written"}', value: 1}

  - name: a group that runs on the source is not behind here
    interval: 1m
    input_series:
      - {series: 'moldau_link_lag_seconds{job="j", instance="a", link="l", topic="linked"}', values: 0x20}
      - {series: 'moldau_group_members{job="j", instance="b", group="away"}', values: 0x20}
      - {series: 'moldau_group_lag_seconds{job="j", instance="b", group="away", topic="linked"}', values: 900x20}
      - {series: 'moldau_group_lag_seconds{job="j", instance="b", group="away", topic="own"}', values: 900x20}
      - {series: 'moldau_group_members{job="j", instance="b", group="here"}', values: 1x20}
      - {series: 'moldau_group_lag_seconds{job="j", instance="b", group="here", topic="linked"}', values: 900x20}
    promql_expr_test:
      - expr: count by (group, topic) (ALERTS{alertstate="firing", alertname="MoldauConsumerLag"})
        eval_time: 15m
        exp_samples:
          - {labels: '{group="away", topic="own"}', value: 1}
          - {labels: '{group="here", topic="linked"}', value: 1}
