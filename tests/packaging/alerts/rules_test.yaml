# Tests of the alert rules: promtool test rules tests/packaging/alerts/rules_test.yaml
rule_files: [../../../deploy/prometheus/rules.yaml]
evaluation_interval: 15s

tests:
  - name: the first panic of a node fires
    interval: 15s
    input_series:
      - series: muster_panics_total{job="registry", instance="a"}
        values: 0x20 1x40
    alert_rule_test:
      - eval_time: 4m
        alertname: MusterPanic
      - eval_time: 6m
        alertname: MusterPanic
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a request or task panicked on a; see its log"

  - name: a node that is down fires whatever the name of its job is, and other programs do not
    interval: 15s
    input_series:
      - series: up{job="registry", instance="a"}
        values: 1x20 0x40
      - series: muster_build_info{job="registry", instance="a", version="1"}
        values: 1x20 stale
      - series: up{job="registry", instance="other"}
        values: 0x60
    alert_rule_test:
      - eval_time: 4m
        alertname: MusterNodeDown
      - eval_time: 10m
        alertname: MusterNodeDown
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a does not answer"

  - name: a cluster without a leader fires once, even if another cluster has the same job
    interval: 15s
    input_series:
      - series: muster_raft_has_leader{job="one", instance="a"}
        values: 0x40
      - series: muster_raft_has_leader{job="one", instance="b"}
        values: 0x40
      - series: muster_raft_has_leader{job="two", namespace="prod", instance="c"}
        values: 1x40
      - series: muster_raft_has_leader{job="two", namespace="test", instance="d"}
        values: 0x40
    alert_rule_test:
      - eval_time: 2m
        alertname: MusterNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: one }
            exp_annotations:
              summary: no node has a Raft leader; persistent writes are refused
          - exp_labels: { severity: critical, job: two, namespace: test }
            exp_annotations:
              summary: no node has a Raft leader; persistent writes are refused

  - name: a node that soon refuses gRPC clients fires
    interval: 15s
    input_series:
      - series: muster_grpc_connections{job="registry", instance="a"}
        values: 950x40
      - series: muster_connections_max{job="registry", instance="a", listener="grpc"}
        values: 1000x40
      - series: muster_connections_max{job="registry", instance="a", listener="http"}
        values: 1000x40
    alert_rule_test:
      - eval_time: 4m
        alertname: MusterConnectionsMax
      - eval_time: 6m
        alertname: MusterConnectionsMax
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a has 95% of the gRPC connections that it accepts"

  - name: a limit or the share of an address fires from 80 % on
    interval: 15s
    input_series:
      - series: muster_limit_used_ratio{instance="a", limit="push.subscriptions_max", scope="source"}
        values: 0.8x40
      - series: muster_limit_used_ratio{instance="a", limit="push.subscriptions_max", scope="total"}
        values: 0.79x40
      - series: muster_limit_used_ratio{instance="b", limit="long_polls", scope="total"}
        values: 1x40
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterLimitNear
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, limit: push.subscriptions_max, scope: source }
            exp_annotations:
              summary: one address has 80% of its share of the limit push.subscriptions_max at a
          - exp_labels: { severity: warning, instance: b, limit: long_polls, scope: total }
            exp_annotations:
              summary: clients have 100% of the limit long_polls at b

  - name: memory fires from 80 % of a limit on, and neither for a short peak nor without a limit
    interval: 15s
    input_series:
      - series: muster_memory_used_bytes{instance="full"}
        values: 800x40
      - series: muster_memory_limit_bytes{instance="full"}
        values: 1000x40
      - series: muster_memory_used_bytes{instance="peak"}
        values: 790x10 950x2 790x26
      - series: muster_memory_limit_bytes{instance="peak"}
        values: 1000x40
      - series: muster_memory_used_bytes{instance="unlimited"}
        values: 800x40
      - series: muster_memory_limit_bytes{instance="unlimited"}
        values: 0x40
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterMemoryNear
        exp_alerts:
          - exp_labels: { severity: warning, instance: full }
            exp_annotations:
              summary: full uses 80% of the memory limit at which it is killed

  - name: ended logins fire, and old ones only on their last day
    interval: 15s
    input_series:
      - series: muster_auth_clients{instance="a", login="ended"}
        values: 3x40
      - series: muster_auth_clients{instance="a", login="old"}
        values: 5x40
      - series: muster_auth_old_logins_end_timestamp_seconds{instance="a"}
        values: 600000x40
      - series: muster_auth_old_logins_end_timestamp_seconds{instance="b"}
        values: 80000x40
      - series: muster_auth_old_logins_end_timestamp_seconds{instance="c"}
        values: 0x40
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterLoginsEnded
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, login: ended }
            exp_annotations:
              summary: the logins of 3 running clients of a have ended; muster user logins names them
      - eval_time: 3m
        alertname: MusterOldLoginsEnd
        exp_alerts:
          - exp_labels: { severity: warning, instance: b }
            exp_annotations:
              summary: clients of b use an old password that ends within a day; muster user logins names them

  - name: a disk that is almost full fires
    interval: 15s
    input_series:
      - series: muster_raft_disk_low{job="registry", instance="a"}
        values: 0x4 1x40
    alert_rule_test:
      - eval_time: 5m
        alertname: MusterDiskLow
        exp_alerts:
          - exp_labels: { severity: critical, job: registry, instance: a }
            exp_annotations:
              summary: "the disk of a is almost full; with a majority of such nodes, persistent writes are refused"

  - name: data that was kept aside fires until it is deleted
    interval: 15s
    input_series:
      - series: muster_raft_diverged_states{job="registry", instance="a"}
        values: 0x4 1x40 0x40
    alert_rule_test:
      - eval_time: 10m
        alertname: MusterDataDiverged
        exp_alerts:
          - exp_labels: { severity: critical, job: registry, instance: a }
            exp_annotations:
              summary: "a had other data than the cluster and has reloaded; check which writes are lost"
      - eval_time: 15m
        alertname: MusterDataDiverged
        exp_alerts: []

  - name: instances that are held fire at once, and once for a cluster
    interval: 15s
    input_series:
      - series: muster_ephemeral_instances_held{job="registry", instance="a"}
        values: 0x4 40x10 0x10
      - series: muster_ephemeral_instances_held{job="registry", instance="b"}
        values: 0x4 40x10 0x10
    alert_rule_test:
      - eval_time: 1m
        alertname: MusterRemovalsHeld
      - eval_time: 2m
        alertname: MusterRemovalsHeld
        exp_alerts:
          - exp_labels: { severity: critical, job: registry }
            exp_annotations:
              summary: "40 instances have become silent at the same time; they are removed in five minutes unless they return"

  - name: a slow disk and slow or lost pushes fire with a short number
    interval: 15s
    input_series:
      - series: muster_storage_sync_seconds_bucket{job="registry", instance="a", le="0.1"}
        values: 0+100x80
      - series: muster_storage_sync_seconds_bucket{job="registry", instance="a", le="0.25"}
        values: 0+130x80
      - series: muster_storage_sync_seconds_bucket{job="registry", instance="a", le="+Inf"}
        values: 0+130x80
      - series: muster_push_delay_seconds_bucket{job="registry", instance="a", via="udp", le="0.5"}
        values: 0+100x80
      - series: muster_push_delay_seconds_bucket{job="registry", instance="a", via="udp", le="1"}
        values: 0+130x80
      - series: muster_push_delay_seconds_bucket{job="registry", instance="a", via="udp", le="+Inf"}
        values: 0+130x80
      - series: muster_push_given_up_total{job="registry", instance="a"}
        values: 0+50x80
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterSyncSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "1 % of the disk syncs on a take longer than 243.5ms"
      - eval_time: 20m
        alertname: MusterPushSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "1 % of the pushes leave a later than 978.3ms after the change"
      - eval_time: 20m
        alertname: MusterPushesLost
        exp_alerts:
          - exp_labels: { severity: info, job: registry, instance: a }
            exp_annotations:
              summary: "a gives up 3 pushes a second; the affected clients poll"

  - name: the first change that an older version does not know fires
    interval: 15s
    input_series:
      - series: muster_persistent_unknown_commands_total{job="registry", instance="a"}
        values: 0x4 1x10
      - series: muster_persistent_unknown_commands_total{job="registry", instance="b"}
        values: 0x14
    alert_rule_test:
      - eval_time: 30s
        alertname: MusterUnknownCommands
      - eval_time: 2m
        alertname: MusterUnknownCommands
        exp_alerts:
          - exp_labels: { severity: critical, job: registry, instance: a }
            exp_annotations:
              summary: "a has met a change that only a newer version knows; upgrade it"

  - name: a certificate that ends soon fires, and a node without certificates does not
    interval: 15s
    input_series:
      - series: muster_tls_certificate_end_seconds{job="registry", instance="a"}
        values: 1209000x20
      - series: muster_tls_certificate_end_seconds{job="registry", instance="b"}
        values: 0x20
      - series: muster_tls_certificate_end_seconds{job="registry", instance="c"}
        values: 9999999x20
    alert_rule_test:
      - eval_time: 1m
        alertname: MusterCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a certificate of a ends in less than 14 days; muster doctor says how to renew it"

  - name: a client that keeps coming without TLS fires, and a single attempt does not
    interval: 1m
    input_series:
      - series: muster_tls_refused_total{job="registry", instance="a", reason="plaintext"}
        values: 0+12x10
      - series: muster_tls_refused_total{job="registry", instance="b", reason="plaintext"}
        values: 0 0 0 1x7
    alert_rule_test:
      - eval_time: 5m
        alertname: MusterClientsWithoutTls
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a, reason: plaintext }
            exp_annotations:
              summary: "a refuses clients that use no TLS; muster doctor names them"

  - name: a node without a leader fires although another node has one
    interval: 15s
    input_series:
      - series: muster_raft_has_leader{job="registry", instance="a"}
        values: 1x4 0x40
      - series: muster_raft_has_leader{job="registry", instance="b"}
        values: 1x44
    alert_rule_test:
      - eval_time: 1m30s
        alertname: MusterNodeWithoutLeader
      - eval_time: 2m
        alertname: MusterNodeWithoutLeader
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a has no Raft leader"
      - eval_time: 2m
        alertname: MusterNoLeader

  - name: a node that cannot reach a majority or all members fires
    interval: 15s
    input_series:
      - series: muster_membership_quorum{job="registry", instance="a"}
        values: 1x4 0x40
      - series: muster_membership_quorum{job="registry", instance="b"}
        values: 1x44
      - series: muster_members{job="registry", instance="a"}
        values: 3x44
      - series: muster_members{job="registry", instance="b"}
        values: 3x44
      - series: muster_members_alive{job="registry", instance="a"}
        values: 3x4 1x40
      - series: muster_members_alive{job="registry", instance="b"}
        values: 3x44
    alert_rule_test:
      - eval_time: 1m
        alertname: MusterNoQuorum
      - eval_time: 2m
        alertname: MusterNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, job: registry, instance: a }
            exp_annotations:
              summary: "a cannot reach a majority of the members"
      - eval_time: 2m
        alertname: MusterMemberMissing
      - eval_time: 3m
        alertname: MusterMemberMissing
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a cannot reach all members"

  - name: a node that does not become ready fires, and one that needs a minute does not
    interval: 15s
    input_series:
      - series: muster_start_seconds{job="registry", instance="a"}
        values: 0x40
      - series: muster_start_seconds{job="registry", instance="b"}
        values: 0x4 60x36
    alert_rule_test:
      - eval_time: 1m45s
        alertname: MusterNotOpened
      - eval_time: 3m
        alertname: MusterNotOpened
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a started two minutes ago and is not ready"

  - name: clocks that differ for a minute fire
    interval: 15s
    input_series:
      - series: muster_clock_skew_max_milliseconds{job="registry", instance="a"}
        values: 3x4 700x40
      - series: muster_clock_skew_max_milliseconds{job="registry", instance="b"}
        values: 3x4 700 3x39
    alert_rule_test:
      - eval_time: 2m
        alertname: MusterClockSkew
      - eval_time: 3m
        alertname: MusterClockSkew
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "the clocks of a and another member differ by 700 ms"

  - name: an LDAP check that fails for five minutes fires
    interval: 15s
    input_series:
      - series: muster_auth_ldap_check_failed{job="registry", instance="a"}
        values: 0x4 1x40
    alert_rule_test:
      - eval_time: 5m
        alertname: MusterLdapCheckFails
      - eval_time: 8m
        alertname: MusterLdapCheckFails
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a cannot check the people of the LDAP directory, and will refuse them after ldap.offline_seconds"

  - name: the first checkpoint that fails fires
    interval: 15s
    input_series:
      - series: muster_persistent_checkpoint_failures_total{job="registry", instance="a"}
        values: 0x20 1x40
    alert_rule_test:
      - eval_time: 4m
        alertname: MusterCheckpointFails
      - eval_time: 6m
        alertname: MusterCheckpointFails
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a cannot write its checkpoint; check the free disk space"

  - name: a link that lags or leaves a difference fires
    interval: 15s
    input_series:
      - series: muster_link_delay_seconds{job="registry", instance="a"}
        values: 0x4 40+15x40
      - series: muster_link_differences{job="registry", instance="b"}
        values: 0x4 1x40
    alert_rule_test:
      - eval_time: 2m
        alertname: MusterLinkFails
      - eval_time: 4m
        alertname: MusterLinkFails
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "muster and Nacos differ; run muster migrate status"
          - exp_labels: { severity: warning, job: registry, instance: b }
            exp_annotations:
              summary: "muster and Nacos differ; run muster migrate status"

  - name: an unsafe token key fires until it stops working
    interval: 15s
    input_series:
      - series: muster_auth_unsafe_key_accepted{job="registry", instance="a"}
        values: 1x16 0x16
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterUnsafeTokenKey
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "a accepts tokens that anybody can sign; finish the migration from Nacos"
      - eval_time: 6m
        alertname: MusterUnsafeTokenKey

  - name: a problem with another site fires if it lasts
    interval: 15s
    input_series:
      - series: muster_site_problems{job="registry", instance="a"}
        values: 0x4 1x40
    alert_rule_test:
      - eval_time: 2m
        alertname: MusterSiteFails
      - eval_time: 4m
        alertname: MusterSiteFails
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a }
            exp_annotations:
              summary: "another site is not copied; run muster site status"

  - name: a fault that lasts names its node, its cause and its link, and a short one does not fire
    interval: 15s
    input_series:
      - series: muster_raft_faults{job="registry", instance="a", cause="packet_loss", peer="2"}
        values: 1 1 stale 1x20
      - series: muster_raft_faults{job="registry", instance="b", cause="slow_disk"}
        values: 1x20
      - series: muster_raft_faults{job="registry", instance="c", cause="no_answer", peer="1"}
        values: _x4 1 stale
      - series: muster_raft_behind{job="registry", instance="b"}
        values: 1x20
    alert_rule_test:
      - eval_time: 90s
        alertname: MusterNodeFault
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: a, cause: packet_loss, peer: "2" }
            exp_annotations:
              summary: "a has the fault packet_loss on its link to member 2"
          - exp_labels: { severity: warning, job: registry, instance: b, cause: slow_disk }
            exp_annotations:
              summary: "b has the fault slow_disk"
      - eval_time: 90s
        alertname: MusterNodeBehind
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: b }
            exp_annotations:
              summary: "b does not serve clients, because a majority has gone on without it"

  - name: backups that fail or never begin fire, and an old backup of unchanged data, a short failure or no schedule does not
    interval: 1m
    input_series:
      - series: muster_backup_failing{job="registry", instance="fails"}
        values: 1x30
      - series: muster_backup_interval_seconds{job="registry", instance="fails"}
        values: 60x30
      - series: muster_backup_newest_seconds{job="registry", instance="fails"}
        values: 1x30
      - series: muster_backup_failing{job="registry", instance="never"}
        values: 0x30
      - series: muster_backup_interval_seconds{job="registry", instance="never"}
        values: 60x30
      - series: muster_backup_newest_seconds{job="registry", instance="never"}
        values: 0x30
      - series: muster_backup_failing{job="registry", instance="unchanged"}
        values: 0x30
      - series: muster_backup_interval_seconds{job="registry", instance="unchanged"}
        values: 60x30
      - series: muster_backup_newest_seconds{job="registry", instance="unchanged"}
        values: 1x30
      - series: muster_backup_failing{job="registry", instance="short"}
        values: 0x15 1x15
      - series: muster_backup_interval_seconds{job="registry", instance="short"}
        values: 60x30
      - series: muster_backup_newest_seconds{job="registry", instance="short"}
        values: 1x30
      - series: muster_backup_failing{job="registry", instance="unset"}
        values: 0x30
      - series: muster_backup_interval_seconds{job="registry", instance="unset"}
        values: 0x30
      - series: muster_backup_newest_seconds{job="registry", instance="unset"}
        values: 0x30
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterBackupFails
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: fails }
            exp_annotations:
              summary: "the backups of fails fail; see its log"
          - exp_labels: { severity: warning, job: registry, instance: never }
            exp_annotations:
              summary: "the backups of never fail; see its log"

  - name: an interrupted restore is named, and one that ends is not
    interval: 1m
    input_series:
      - series: muster_persistent_unfinished_restores{job="interrupted", instance="a"}
        values: 0 1x20
      - series: muster_persistent_unfinished_restores{job="ends", instance="a"}
        values: 0 1x5 0x14
    alert_rule_test:
      - eval_time: 15m
        alertname: MusterRestoreUnfinished
        exp_alerts:
          - exp_labels: { severity: warning, job: interrupted }
            exp_annotations:
              summary: "a restore was interrupted, so the cluster may have only a part of its data; run muster doctor"

  - name: a stale watch of pods is named, and so is a service without a ready pod
    interval: 1m
    input_series:
      - series: muster_pods_watch_age_seconds{job="registry", instance="stale"}
        values: 0+60x10
      - series: muster_pods_watch_age_seconds{job="registry", instance="well"}
        values: 15x10
      - series: muster_pods_instances{job="registry", instance="well", effect="kept"}
        values: 2x10
      - series: muster_pods_instances{job="other", instance="a", effect="withheld"}
        values: 2x10
    alert_rule_test:
      - eval_time: 8m
        alertname: MusterPodsStale
        exp_alerts:
          - exp_labels: { severity: warning, job: registry, instance: stale }
            exp_annotations:
              summary: "stale cannot watch pods, so it withholds no instance; run muster doctor"
      - eval_time: 8m
        alertname: MusterPodsKept
        exp_alerts:
          - exp_labels: { severity: warning, job: registry }
            exp_annotations:
              summary: "a service has only instances whose pods take no calls; run muster doctor"

  - name: one lost message of the webhook is named
    interval: 1m
    input_series:
      - series: muster_webhook_events_total{instance="a", outcome="refused"}
        values: 0 0 1x10
      - series: muster_webhook_events_total{instance="well", outcome="sent"}
        values: 0+1x12
    alert_rule_test:
      - eval_time: 8m
        alertname: MusterWebhookLoses
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: "events of a have not reached the webhook or chat; see its log"

  - name: lasting trouble with DNS is named, and a short one is not
    interval: 1m
    input_series:
      - series: muster_lookups_troubled_names{instance="lasts"}
        values: 2x15
      - series: muster_lookups_troubled_names{instance="short"}
        values: 0x8 1x7
    alert_rule_test:
      - eval_time: 12m
        alertname: MusterLookupsFail
        exp_alerts:
          - exp_labels: { severity: warning, instance: lasts }
            exp_annotations:
              summary: "DNS fails, is slow or is wrong for lasts, which uses the last good addresses; see its log"

  - name: a blocked log and one lost line of the log or the audit are named
    interval: 1m
    input_series:
      - series: muster_log_blocked{instance="blocked"}
        values: 1x10
      - series: muster_log_blocked{instance="well"}
        values: 0x10
      - series: muster_log_dropped_lines_total{instance="slow"}
        values: 0 0 1x8
      - series: muster_auth_audit_dropped_lines_total{instance="slow"}
        values: 0 0 1x8
      - series: muster_auth_audit_dropped_lines_total{instance="well"}
        values: 3x10
    alert_rule_test:
      - eval_time: 8m
        alertname: MusterLogBlocked
        exp_alerts:
          - exp_labels: { severity: warning, instance: blocked }
            exp_annotations:
              summary: "the log of blocked is blocked or has lost lines; check the program that reads it"
          - exp_labels: { severity: warning, instance: slow }
            exp_annotations:
              summary: "the log of slow is blocked or has lost lines; check the program that reads it"
      - eval_time: 8m
        alertname: MusterAuditLoses
        exp_alerts:
          - exp_labels: { severity: warning, instance: slow }
            exp_annotations:
              summary: "events of slow are missing in its audit file; see its log"
