# Each alert fires, and keeps firing, at Prometheus's default scrape interval of one minute. rules_test.yaml uses 15 s.
rule_files: [../../../deploy/prometheus/rules.yaml]
# Not 1m, so that the evaluations come at every distance from the last scrape. At 24m55s, that is 55 s ago.
evaluation_interval: 65s

tests:
  - interval: 1m
    input_series:
      - { series: 'up{instance="down"}', values: 0x30 }
      - { series: 'muster_build_info{instance="down"}', values: 1x30 }
      - { series: 'muster_persistent_unfinished_restores', values: 1x30 }
      - { series: 'muster_raft_has_leader', values: 0x30 }
      - { series: 'muster_membership_quorum', values: 0x30 }
      - { series: 'muster_members', values: 3x30 }
      - { series: 'muster_members_alive', values: 1x30 }
      - { series: 'muster_raft_behind', values: 1x30 }
      - { series: 'muster_raft_faults{cause="slow_disk"}', values: 1x30 }
      - { series: 'muster_start_seconds', values: 0x30 }
      - { series: 'muster_clock_skew_max_milliseconds', values: 700x30 }
      - { series: 'muster_auth_ldap_check_failed', values: 1x30 }
      - { series: 'muster_storage_sync_seconds_bucket{le="0.25"}', values: 0+100x30 }
      - { series: 'muster_storage_sync_seconds_bucket{le="+Inf"}', values: 0+100x30 }
      - { series: 'muster_raft_disk_low', values: 1x30 }
      - { series: 'muster_raft_diverged_states', values: 1x30 }
      - { series: 'muster_persistent_checkpoint_failures_total', values: 0+1x30 }
      - { series: 'muster_persistent_unknown_commands_total', values: 1x30 }
      - { series: 'muster_push_delay_seconds_bucket{le="1"}', values: 0+100x30 }
      - { series: 'muster_push_delay_seconds_bucket{le="+Inf"}', values: 0+100x30 }
      - { series: 'muster_push_given_up_total', values: 0+200x30 }
      - { series: 'muster_ephemeral_instances_held', values: 40x30 }
      - { series: 'muster_grpc_connections', values: 950x30 }
      - { series: 'muster_connections_max{listener="grpc"}', values: 1000x30 }
      - { series: 'muster_limit_used_ratio', values: 0.8x30 }
      - { series: 'muster_memory_used_bytes', values: 900x30 }
      - { series: 'muster_memory_limit_bytes', values: 1000x30 }
      - { series: 'muster_auth_clients{login="ended"}', values: 1x30 }
      - { series: 'muster_auth_old_logins_end_timestamp_seconds', values: 50000x30 }
      - { series: 'muster_tls_certificate_end_seconds', values: 100000x30 }
      - { series: 'muster_tls_refused_total{reason="plaintext"}', values: 0+12x30 }
      - { series: 'muster_link_differences', values: 1x30 }
      - { series: 'muster_auth_unsafe_key_accepted', values: 1x30 }
      - { series: 'muster_site_problems', values: 1x30 }
      - { series: 'muster_pods_watch_age_seconds', values: 100x30 }
      - { series: 'muster_pods_instances{effect="kept"}', values: 1x30 }
      - { series: 'muster_backup_failing', values: 1x30 }
      - { series: 'muster_webhook_events_total{outcome="lost"}', values: 0+1x30 }
      - { series: 'muster_lookups_troubled_names', values: 2x30 }
      - { series: 'muster_log_blocked{instance="blocked"}', values: 1x30 }
      - { series: 'muster_log_dropped_lines_total{instance="slow"}', values: 0+1x30 }
      - { series: 'muster_auth_audit_dropped_lines_total', values: 0+1x30 }
      - { series: 'muster_panics_total', values: 0+1x30 }
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[6m]) == 6)
        eval_time: 24m55s
        exp_samples:
          - { labels: '{alertname="MusterNodeDown"}', value: 1 }
          - { labels: '{alertname="MusterNoLeader"}', value: 1 }
          - { labels: '{alertname="MusterNodeWithoutLeader"}', value: 1 }
          - { labels: '{alertname="MusterNoQuorum"}', value: 1 }
          - { labels: '{alertname="MusterMemberMissing"}', value: 1 }
          - { labels: '{alertname="MusterNodeBehind"}', value: 1 }
          - { labels: '{alertname="MusterNodeFault"}', value: 1 }
          - { labels: '{alertname="MusterNotOpened"}', value: 1 }
          - { labels: '{alertname="MusterClockSkew"}', value: 1 }
          - { labels: '{alertname="MusterLdapCheckFails"}', value: 1 }
          - { labels: '{alertname="MusterSyncSlow"}', value: 1 }
          - { labels: '{alertname="MusterDiskLow"}', value: 1 }
          - { labels: '{alertname="MusterDataDiverged"}', value: 1 }
          - { labels: '{alertname="MusterCheckpointFails"}', value: 1 }
          - { labels: '{alertname="MusterUnknownCommands"}', value: 1 }
          - { labels: '{alertname="MusterPushSlow"}', value: 1 }
          - { labels: '{alertname="MusterPushesLost"}', value: 1 }
          - { labels: '{alertname="MusterRemovalsHeld"}', value: 1 }
          - { labels: '{alertname="MusterConnectionsMax"}', value: 1 }
          - { labels: '{alertname="MusterLimitNear"}', value: 1 }
          - { labels: '{alertname="MusterMemoryNear"}', value: 1 }
          - { labels: '{alertname="MusterLoginsEnded"}', value: 1 }
          - { labels: '{alertname="MusterOldLoginsEnd"}', value: 1 }
          - { labels: '{alertname="MusterCertificateEnds"}', value: 1 }
          - { labels: '{alertname="MusterClientsWithoutTls"}', value: 1 }
          - { labels: '{alertname="MusterLinkFails"}', value: 1 }
          - { labels: '{alertname="MusterUnsafeTokenKey"}', value: 1 }
          - { labels: '{alertname="MusterSiteFails"}', value: 1 }
          - { labels: '{alertname="MusterPodsStale"}', value: 1 }
          - { labels: '{alertname="MusterPodsKept"}', value: 1 }
          - { labels: '{alertname="MusterBackupFails"}', value: 1 }
          - { labels: '{alertname="MusterRestoreUnfinished"}', value: 1 }
          - { labels: '{alertname="MusterWebhookLoses"}', value: 1 }
          - { labels: '{alertname="MusterLookupsFail"}', value: 1 }
          - { labels: '{alertname="MusterLogBlocked"}', value: 2 }
          - { labels: '{alertname="MusterAuditLoses"}', value: 1 }
          - { labels: '{alertname="MusterPanic"}', value: 1 }
