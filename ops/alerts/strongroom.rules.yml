# Alert rules for the metrics of a node (docs/operations/metrics.md). Load this file with
# rule_files.
groups:
  - name: strongroom
    rules:
      # These two rules cover every alarm in docs/alarms.md. The node decides how long an alarm is
      # active, so they also fire for one that was raised before the first scrape.
      - alert: StrongroomAlarmCritical
        expr: 'strongroom_alarm_active{severity="critical"} > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'The alarm {{ $labels.event }} is active'
          description: '`strongroom health` shows the details and the remedy. See docs/alarms.md#{{ $labels.event }}'
      - alert: StrongroomAlarmWarning
        expr: 'strongroom_alarm_active{severity="warning"} > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The alarm {{ $labels.event }} is active'
          description: '`strongroom health` shows the details and the remedy. See docs/alarms.md#{{ $labels.event }}'
      - alert: StrongroomWaiting
        expr: 'strongroom_state{state="waiting"} == 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The node cannot follow the log of its cluster, and waits'
          description: '`strongroom status` shows the reason. Do not empty its data directory. See docs/operations/etcd.md'
      - alert: StrongroomWritesRefused
        expr: 'strongroom_writes_refused > 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The node refuses writes: {{ $labels.code }}'
          description: '`strongroom status` shows the reason. Free disk space, free space in etcd, or after `date` showed the right time run `redis-cli CONFIG SET clock trusted`. See docs/operations/troubleshooting.md'
      - alert: StrongroomMissing
        expr: 'absent(strongroom_info or strongroom_standby_lag_seconds)'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'No metrics from any node'
          description: 'Check that the process runs and that Prometheus scrapes the admin port'
      # In a job with another name, a target counts as a node for a day after its last metrics.
      - alert: StrongroomNodeDown
        expr: 'up{job=~"(?i).*strongroom.*"} == 0 or (up == 0 and on (job, instance) last_over_time(strongroom_info[1d]))'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The node {{ $labels.instance }} is down, or Prometheus cannot scrape it'
          description: 'Check that its process is running, and read its log. /readyz shows the progress of a long startup'
      # Service discovery, as in Kubernetes, removes a dead target instead of reporting it as down.
      - alert: StrongroomNodeGone
        expr: 'last_over_time(strongroom_info[1h]) unless on (cluster, node) strongroom_info{node!=""} unless on (job, instance) (up or strongroom_info)'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The node {{ $labels.node }} at {{ $labels.instance }} is no longer a scrape target'
          description: 'Check its pod or machine. If it was removed on purpose, this alert ends after an hour'
      - alert: StrongroomRestarting
        expr: 'resets(strongroom_uptime_seconds[30m]) > 2'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'The node has restarted {{ $value }} times in 30 minutes'
          description: 'Look for a crash or an out-of-memory kill in its log. See docs/operations/troubleshooting.md'
      - alert: StrongroomUnsafeSetup
        expr: 'strongroom_risk{risk!="certificate-expiry"} == 2'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The data is exposed: {{ $labels.risk }}'
          description: '`strongroom health` shows the remedy. See docs/operations/risks.md'
      - alert: StrongroomNearLimit
        expr: 'strongroom_risk{risk="near-limit"} > 0'
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The keyring is filling up, or a counter is running out'
          description: '`strongroom health` shows the remedy. See docs/operations/sizing.md'
      - alert: StrongroomCertificateExpiring
        expr: 'strongroom_certificate_expiry_timestamp_seconds - time() < 30 * 86400'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A certificate expires within 30 days: {{ $labels.certificate }}'
          description: 'Replace its files, and send SIGHUP to the node. See docs/operations/certificates.md'
      - alert: StrongroomCertificateAlmostExpired
        expr: 'strongroom_certificate_expiry_timestamp_seconds - time() < 3 * 86400'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'A certificate expires within 3 days, or has expired: {{ $labels.certificate }}'
          description: 'Replace its files, and send SIGHUP to the node. See docs/operations/certificates.md'
      - alert: StrongroomJobFailing
        expr: 'strongroom_job_failing{alarm=""} > 0'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The background job {{ $labels.name }} keeps failing'
          description: '`strongroom health` shows the error and its remedy'
      - alert: StrongroomDiskAlmostFull
        expr: 'strongroom_disk_free_bytes < 4 * strongroom_disk_reserve_bytes'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The disk is almost full: the node will soon refuse writes'
          description: 'Enlarge the disk, or delete keys or other files on it'
      - alert: StrongroomRecordsDoNotOpen
        expr: 'increase(strongroom_encryption_failures_total[10m]) > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'Stored records could not be decrypted'
          description: 'Run `strongroom verify` and compare the data with a backup. Do not delete anything'
      - alert: StrongroomNotEncrypted
        expr: 'strongroom_encryption_enabled == 0'
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The node writes unencrypted data'
          description: 'Run `strongroom encryption bootstrap`, then enable-storage and enable-log'
      - alert: StrongroomEnvelopeMissing
        expr: 'strongroom_encryption_enabled == 1 and on (instance) min by (instance) (strongroom_encryption_envelope_enabled) == 0'
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: 'The database has keys, but the store or the log is not encrypted yet'
          description: 'Finish the migration: enable-storage, enable-log'
      - alert: StrongroomClearDataLeft
        expr: 'sum by (instance) (strongroom_encryption_key_bytes{key_id="0"}) > 0 and on (instance) strongroom_encryption_enabled == 1'
        for: 24h
        labels:
          severity: warning
        annotations:
          summary: 'The store still contains unencrypted data from before the migration'
          description: 'Run `strongroom keys rewrite 0`'
      - alert: StrongroomKekLost
        expr: 'strongroom_encryption_kek_lost == 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A KEK is lost: its key file was deleted or replaced, or the KMS refuses it'
          description: 'Do not stop the node. Restore the key, or add another KEK: `strongroom keys rewrap --add SPEC`'
      - alert: StrongroomErasureDeadlineMissed
        expr: 'time() - strongroom_erasure_erased_before_timestamp_seconds > (strongroom_erasure_deadline_seconds > 0)'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Data that was deleted longer ago than --erase-within may still be in a file'
          description: 'Remove the cause that `strongroom erase status` shows. See docs/operations/erasure.md'
      - alert: StrongroomStandbyBehind
        expr: 'strongroom_standby_lag_seconds > 60'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The standby {{ $labels.instance }} is more than a minute behind'
          description: 'Read its log, and check the primary and its backup. See docs/operations/second-site.md'
      # A standby that keeps trying reports its problem only between two attempts.
      - alert: StrongroomStandbyStalled
        expr: 'max_over_time(strongroom_standby_stalled[2m]) == 1'
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'The standby {{ $labels.instance }} cannot continue: {{ $labels.code }}'
          description: 'Its log says what it is waiting for, such as disk space. See docs/operations/second-site.md'
      - alert: StrongroomBackupBehind
        expr: 'strongroom_backup_lag_seconds > 30'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A restore would lack the last {{ $value | humanizeDuration }} of writes'
          description: '`strongroom status` names the reason. Repair the destination before --backup-hold is used up. See docs/operations/backup.md'
      - alert: StrongroomNoKekHealthy
        expr: 'sum by (instance) (strongroom_encryption_kek_healthy) == 0'
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: 'No KEK responds: the node could not restart'
          description: 'Do not stop the node. Restore one of its KEKs or add another one'
      - alert: StrongroomSidecarUnsettled
        expr: 'strongroom_encryption_sidecar_usable == 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The keyring file (encryption/keys.json) is not up to date'
          description: 'Check free space and permissions of the data directory, then run `strongroom keys resync`'
      - alert: StrongroomRotationDue
        expr: 'strongroom_encryption_key_writes_left{state="active", purpose=~"storage|log"} < 16777216'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'A key has few writes left before the node must rotate it'
          description: 'Run `strongroom keys rotate PURPOSE`'
      - alert: StrongroomRewriteStalled
        expr: 'strongroom_encryption_rewrite_running == 1 and rate(strongroom_encryption_rewrite_done_bytes[30m]) == 0'
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'A key rewrite makes no progress'
          description: 'Check its speed limit and the free disk space'
      - alert: StrongroomStoreBehind
        expr: 'strongroom_resident_dirty_bytes > 0.3 * strongroom_resident_limit_bytes'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Flushes are slower than the writes of clients, so writes are delayed'
          description: 'Check the speed and free space of the disk'
      - alert: StrongroomSlowWrites
        expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(strongroom_command_duration_seconds_bucket{kind="write"}[5m]))) > 0.1'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '1 % of writes take longer than 100 ms'
          description: 'Check the disk of the log'
      - alert: StrongroomSlowReads
        expr: 'histogram_quantile(0.99, sum by (instance, le) (rate(strongroom_command_duration_seconds_bucket{kind="read"}[5m]))) > 0.1'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '1 % of reads take longer than 100 ms'
          description: 'Look for slow commands (SLOWLOG), and check the disk and --cache-bytes'
      - alert: StrongroomEventLoopSlow
        expr: 'nodejs_eventloop_lag_p99_seconds > 0.1 and on (job, instance) strongroom_info'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The event loop is overloaded, so clients wait'
          description: 'Check CPU usage, large values and slow commands (SLOWLOG)'
      - alert: StrongroomConnectionsRefused
        expr: 'rate(strongroom_connections_rejected_total[5m]) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Client connections are rejected'
          description: 'Raise --maxclients, or find the application that opens so many connections'
      - alert: StrongroomAuditLogFails
        expr: 'strongroom_audit_failing == 1 or increase(strongroom_audit_lost_total[10m]) > 0'
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The audit log cannot be written'
          description: 'Free disk space or correct the permissions of the file. See docs/operations/audit.md'
      - alert: StrongroomSearchMemoryAlmostFull
        expr: 'strongroom_search_memory_bytes > 0.8 * strongroom_search_memory_limit_bytes'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The search indexes use over 80% of their memory limit'
          description: 'At 90%, writes to indexed keys fail with OOM. Raise search-bytes-max or drop an index. See docs/search.md'
      - alert: StrongroomSearchDocumentsNotIndexed
        expr: 'delta(strongroom_search_failed_documents[15m]) > 0 and ignoring (state) max_over_time(strongroom_search_indexes{state="building"}[16m]) == 0 and strongroom_uptime_seconds > 1000'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'New documents do not fit the schema of their index, so queries miss them'
          description: 'FT.INFO and the Search page of the console name the latest document and the reason. See docs/search.md'
      - alert: StrongroomSearchBuildSlow
        expr: 'strongroom_search_indexes{state="building"} > 0'
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'A search index has been building for an hour, and its queries fail with LOADING'
          description: 'FT.INFO shows the progress. Check the CPU and the disk of the node. See docs/search.md'
      - alert: StrongroomNoLeader
        expr: 'strongroom_cluster_leader_known == 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The node reaches no leader, so its clients are not served'
          description: 'Check that most machines run, or most members of an external etcd. `strongroom cluster doctor` shows more. See docs/operations/cluster.md'
      - alert: StrongroomNodeMissing
        expr: 'strongroom_cluster_nodes < 2 or strongroom_cluster_nodes < max_over_time(strongroom_cluster_nodes[1h])'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The group has only {{ $value }} running node(s)'
          description: '`strongroom cluster doctor` names the missing nodes. Start them again before another one fails'
      - alert: StrongroomNoFailover
        expr: 'strongroom_cluster_can_lose_machine == 0'
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: 'The cluster cannot afford to lose a machine'
          description: 'Do not restart a working machine. `strongroom cluster doctor` says what to repair. See docs/operations/production.md'
      - alert: StrongroomMachineDown
        expr: 'min without (instance) (strongroom_cluster_machine_up) == 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Machine {{ $labels.machine }} is down, has not finished joining, or has a node that is not ready'
          description: 'Run `strongroom cluster doctor`, and then start, repair or replace the machine. See docs/operations/production.md'
      - alert: StrongroomNodeBehind
        expr: 'strongroom_cluster_behind_entries > 10000'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A node has not applied {{ $value }} log entries'
          description: 'It could take over only late. Check its disk and CPU'
      - alert: StrongroomSnapshotsRepeat
        expr: 'increase(strongroom_alarms_total{event=~"snapshot-received|snapshot-waits"}[1h]) > 2'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'A node needs the data of another one again and again'
          description: 'It falls behind the log. Check its disk, CPU and network, and run `strongroom cluster doctor`'
      - alert: StrongroomEtcdUnreachable
        expr: 'strongroom_cluster_etcd_reachable * ignoring(group_number) group_left(group_number) strongroom_cluster_info == 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The etcd of group {{ $labels.group_number }} does not confirm the renewals of the node'
          description: 'etcd has no quorum, is full, or the node cannot reach it. `strongroom cluster doctor` shows which, and what to do'
      - alert: StrongroomDirectoryIncomplete
        expr: 'strongroom_cluster_directory_problem{code="DIRECTORY_INCOMPLETE"} > 0'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The directory etcd of this node lacks groups of the cluster'
          description: 'Check that all nodes have the same --directory-etcd, and that every group has a leader. See docs/operations/groups.md'
      - alert: StrongroomEtcdFull
        expr: 'strongroom_cluster_etcd_full * ignoring(group_number) group_left(group_number) strongroom_cluster_info > 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The etcd of group {{ $labels.group_number }} is full, and refuses all writes'
          description: '`strongroom cluster doctor` says how to free space. The nodes then resume by themselves'
      - alert: StrongroomEtcdAlmostFull
        expr: 'strongroom_cluster_etcd_used_ratio * ignoring(group_number) group_left(group_number) strongroom_cluster_info > 0.4'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'The etcd of group {{ $labels.group_number }} is {{ $value | humanizePercentage }} full: writes stop from 50% on'
          description: 'Check that all nodes run and flush their stores. `strongroom cluster doctor` says what else can be done'
