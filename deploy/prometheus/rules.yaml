# Alert rules for Prometheus. The section "Alerts" of docs/operations/runbook.md says what to do for each of them.
groups:
  - name: muster
    rules:
      - alert: MusterNodeDown
        # A target counts as a node if it was one during the last day. After that, MusterMemberMissing still fires.
        expr: up == 0 and on (job, instance) max_over_time(muster_build_info[1d])
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: MusterNoLeader
        # Clusters in several namespaces of Kubernetes usually have the same job.
        expr: max by (cluster, namespace, job) (muster_raft_has_leader) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: no node has a Raft leader; persistent writes are refused
      - alert: MusterNodeWithoutLeader
        expr: muster_raft_has_leader == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no Raft leader"
      - alert: MusterNoQuorum
        expr: muster_membership_quorum == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach a majority of the members"
      - alert: MusterMemberMissing
        expr: muster_members_alive < muster_members
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach all members"
      - alert: MusterNodeBehind
        expr: muster_raft_behind == 1
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not serve clients, because a majority has gone on without it"
      - alert: MusterNodeFault
        # MusterDiskLow names a full disk. The fault of a link can be missing for some seconds.
        # The range alone can be empty if nodes are scraped once a minute.
        expr: muster_raft_faults{cause!="disk_full"} > 0 or max_over_time(muster_raft_faults{cause!="disk_full"}[45s]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has the fault {{ $labels.cause }}{{ with $labels.peer }} on its link to member {{ . }}{{ end }}"
      - alert: MusterNotOpened
        expr: muster_start_seconds == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} started two minutes ago and is not ready"
      - alert: MusterClockSkew
        expr: muster_clock_skew_max_milliseconds > 500
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "the clocks of {{ $labels.instance }} and another member differ by {{ $value }} ms"
      - alert: MusterLdapCheckFails
        expr: muster_auth_ldap_check_failed > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot check the people of the LDAP directory, and will refuse them after ldap.offline_seconds"
      - alert: MusterSyncSlow
        expr: histogram_quantile(0.99, rate(muster_storage_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the disk syncs on {{ $labels.instance }} take longer than {{ humanizeDuration $value }}"
      - alert: MusterDiskLow
        expr: muster_raft_disk_low == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "the disk of {{ $labels.instance }} is almost full; with a majority of such nodes, persistent writes are refused"
      - alert: MusterDataDiverged
        expr: muster_raft_diverged_states > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} had other data than the cluster and has reloaded; check which writes are lost"
      - alert: MusterCheckpointFails
        expr: increase(muster_persistent_checkpoint_failures_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write its checkpoint; check the free disk space"
      - alert: MusterUnknownCommands
        expr: muster_persistent_unknown_commands_total > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has met a change that only a newer version knows; upgrade it"
      - alert: MusterPushSlow
        expr: histogram_quantile(0.99, sum without (via) (rate(muster_push_delay_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the pushes leave {{ $labels.instance }} later than {{ humanizeDuration $value }} after the change"
      - alert: MusterPushesLost
        expr: rate(muster_push_given_up_total[10m]) > 1
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} gives up {{ printf \"%.0f\" $value }} pushes a second; the affected clients poll"
      - alert: MusterRemovalsHeld
        expr: max by (cluster, namespace, job) (muster_ephemeral_instances_held) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} instances have become silent at the same time; they are removed in five minutes unless they return"
      - alert: MusterConnectionsMax
        expr: muster_grpc_connections / ignoring (listener) muster_connections_max{listener="grpc"} > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ humanizePercentage $value }} of the gRPC connections that it accepts"
      - alert: MusterLimitNear
        expr: muster_limit_used_ratio >= 0.8
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ if eq $labels.scope \"source\" }}one address has {{ humanizePercentage $value }} of its share{{ else }}clients have {{ humanizePercentage $value }}{{ end }} of the limit {{ $labels.limit }} at {{ $labels.instance }}"
      - alert: MusterMemoryNear
        expr: muster_memory_used_bytes / (muster_memory_limit_bytes > 0) >= 0.8
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ humanizePercentage $value }} of the memory limit at which it is killed"
      - alert: MusterLoginsEnded
        expr: muster_auth_clients{login="ended"} > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "the logins of {{ $value }} running clients of {{ $labels.instance }} have ended; muster user logins names them"
      - alert: MusterOldLoginsEnd
        expr: muster_auth_old_logins_end_timestamp_seconds > 0 and muster_auth_old_logins_end_timestamp_seconds - time() < 86400
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "clients of {{ $labels.instance }} use an old password that ends within a day; muster user logins names them"
      - alert: MusterCertificateEnds
        expr: muster_tls_certificate_end_seconds > 0 and muster_tls_certificate_end_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "a certificate of {{ $labels.instance }} ends in less than 14 days; muster doctor says how to renew it"
      - alert: MusterClientsWithoutTls
        expr: increase(muster_tls_refused_total{reason="plaintext"}[5m]) >= 10
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses clients that use no TLS; muster doctor names them"
      - alert: MusterLinkFails
        expr: muster_link_delay_seconds > 30 or muster_link_differences > 0 or muster_link_undecided > 0 or muster_link_faulty_servers > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "muster and Nacos differ; run muster migrate status"
      - alert: MusterUnsafeTokenKey
        expr: muster_auth_unsafe_key_accepted > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} accepts tokens that anybody can sign; finish the migration from Nacos"
      - alert: MusterSiteFails
        expr: muster_site_problems > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "another site is not copied; run muster site status"
      - alert: MusterPodsStale
        expr: muster_pods_watch_age_seconds > 45
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot watch pods, so it withholds no instance; run muster doctor"
      - alert: MusterPodsKept
        expr: max without (instance, effect) (muster_pods_instances{effect="kept"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "a service has only instances whose pods take no calls; run muster doctor"
      # The age alone is no fault: a node writes no backup while nothing changes.
      - alert: MusterBackupFails
        expr: muster_backup_failing > 0 or (muster_backup_interval_seconds > 0 and muster_backup_newest_seconds == 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the backups of {{ $labels.instance }} fail; see its log"
      # A restore that runs ends within five minutes.
      - alert: MusterRestoreUnfinished
        expr: max without (instance) (muster_persistent_unfinished_restores) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "a restore was interrupted, so the cluster may have only a part of its data; run muster doctor"
      - alert: MusterWebhookLoses
        expr: sum without (outcome) (increase(muster_webhook_events_total{outcome=~"refused|lost"}[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "events of {{ $labels.instance }} have not reached the webhook or chat; see its log"
      # The name of a pod is missing while the pod is replaced.
      - alert: MusterLookupsFail
        expr: muster_lookups_troubled_names > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "DNS fails, is slow or is wrong for {{ $labels.instance }}, which uses the last good addresses; see its log"
      - alert: MusterLogBlocked
        expr: muster_log_blocked > 0 or increase(muster_log_dropped_lines_total[10m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "the log of {{ $labels.instance }} is blocked or has lost lines; check the program that reads it"
      - alert: MusterAuditLoses
        expr: increase(muster_auth_audit_dropped_lines_total[30m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "events of {{ $labels.instance }} are missing in its audit file; see its log"
      - alert: MusterPanic
        expr: increase(muster_panics_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "a request or task panicked on {{ $labels.instance }}; see its log"
