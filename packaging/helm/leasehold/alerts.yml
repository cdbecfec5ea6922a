# Alert rules for Prometheus. docs/operate/on-call.md says what to do about each.
#
# The tests cause every series named here to occur on a node (cmd/leasehold/alertseries_test.go), and check that each rule fires when it
# should and only then: cmd/leasehold/testdata/alerts_test.yml, for "promtool test rules". test/pager replays scrapes of real nodes.
#
# Prometheus scrapes the nodes at different moments, and by default once a minute. So a rule that pages must not rest on one moment.
groups:
  - name: leasehold
    rules:
      # Either no node knows of a leader, and one has been without for ten seconds. Or no node has served as the leader in 150 s, in
      # which Prometheus was scraping. Then the leader may just not be scraped, if the others know of one.
      - alert: LeaseholdNoLeader
        expr: (max by (job) (leasehold_has_leader) == 0 and on (job) leasehold_state_age_seconds > 10) or (max by (job) (max_over_time(leasehold_is_leader[150s])) == 0 and on (job) count_over_time(leasehold_is_leader[70s] offset 80s) and on (job) leasehold_is_leader unless on (job) (min_over_time(up{job="leasehold"}[150s]) == 0 and on (job) leasehold_has_leader == 1))
        for: 15s
        labels: {severity: page}
        annotations:
          summary: No node is the leader
          description: Nothing is issued, renewed or revoked until there is one. "leasehold operator members" shows who is missing, at any node that runs.
      # A leader that cannot store or record hands over within seconds, if another node can do better. A limit for the whole cluster pages
      # only by its effect: while more than one in ten of all requests is refused, or of those for new leases and tokens.
      - alert: LeaseholdCallsFail
        expr: max by (job, kind) (leasehold_problem{kind=~"audit_down|not_storing|not_applying|not_committing|no_seal_key|no_connections"} == 1 and on (job, instance) leasehold_is_leader == 1) or (max by (job, kind) (leasehold_problem{kind="cluster_quota"}) == 1 and on (job) (sum by (job) (irate(leasehold_http_request_duration_seconds_count{code="429"}[5m])) > 0.1 * sum by (job) (irate(leasehold_http_request_duration_seconds_count[5m])) or sum by (job) (irate(vault_quota_lease_count_violation[5m])) > 0.1 * sum by (job) (irate(vault_expire_register_count[5m]) + irate(vault_expire_register_auth_count[5m]))))
        for: 150s
        labels: {severity: page}
        annotations:
          summary: Many calls fail because of the problem {{ $labels.kind }}
          description: '"leasehold operator members" shows the node with the problem, "leasehold status" there explains it without a token, and docs/operate/on-call.md says what to do.'
      # After a hand-over, the last scrapes of both nodes can show a leader for up to an interval.
      - alert: LeaseholdTwoLeaders
        expr: sum by (job) (leasehold_is_leader) > 1
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} nodes claim to be the leader"
          description: One of them is cut off and will notice, or the job scrapes two clusters.
      - alert: LeaseholdTwoClusters
        expr: leasehold_problem{kind="two_clusters"} == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} belongs to one of two clusters after a recovery"
          description: Both sides may accept writes, which cannot be merged. Stop the nodes of one side; see docs/operate/lost-majority.md.
      - alert: LeaseholdNodeDown
        expr: up{job="leasehold"} == 0
        for: 150s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: The cluster serves while a majority is up. If "leasehold status" works at this node, Prometheus' token has ended, or the node cannot check it.
      # A job that Prometheus cannot start, such as one whose CA file it may not read, has no series at all. A job of another name has some.
      - alert: LeaseholdNotScraped
        expr: absent(up{job="leasehold"}) unless on () leasehold_has_leader
        for: 150s
        labels: {severity: page}
        annotations:
          summary: Prometheus scrapes no node
          description: The cluster may be well or down, and no other alert can fire. Prometheus finds no node, or cannot start the job; see its log.
      - alert: LeaseholdNoFailureTolerance
        expr: max by (job) (leasehold_failure_tolerance) == 0 and on (job) max by (job) (vault_raft_peers) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The next node that fails stops the cluster
          description: The leader finds too few voters healthy; see "leasehold operator raft autopilot state".
      - alert: LeaseholdMemberUnhealthy
        expr: max by (job, peer) (leasehold_peer_healthy) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not store and apply the log"
          description: Do not stop another node. "leasehold operator members" shows what is wrong.
      - alert: LeaseholdProblem # the kinds that are left out have alerts of their own
        expr: leasehold_problem{kind!~"disk_full|state_differs|certificate_ends|log_time_off|memory_low|rotation_overdue|two_clusters|database_differs"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the problem {{ $labels.kind }}"
          description: Run "leasehold operator members" for the details; docs/operate/on-call.md says what to do.
      - alert: LeaseholdPeerLags
        expr: leasehold_peer_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} entries behind"
          description: Its reads are stale, and it does not count toward failure tolerance.
      - alert: LeaseholdStateDiffers
        expr: max by (job, peer) (leasehold_peer_state_differs) == 1
        labels: {severity: page}
        annotations:
          summary: The state of {{ $labels.peer }} differs from that of the others
          description: It was stopped, unless no majority agrees. Its memory or disk may be faulty; see docs/operate/lost-majority.md.
      # A node that has just started campaigns until the others find its new address.
      - alert: LeaseholdElections
        expr: increase(vault_raft_state_candidate[15m]) > 3 unless on (job, instance) time() - process_start_time_seconds < 17 * 60
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps starting elections"
          description: The network between the nodes or a disk is slow, or a node is short of CPU.
      - alert: LeaseholdExpiryLate
        expr: histogram_quantile(0.99, sum by (job, le) (rate(leasehold_expiry_ended_seconds_bucket[5m]))) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Leases are ended {{ $value | humanizeDuration }} after their time
          description: The leader does not keep up. It is short of CPU, or its disk is slow. This has nothing to do with the targets.
      - alert: LeaseholdTargetSlow
        expr: histogram_quantile(0.99, sum by (job, mount, le) (rate(leasehold_expiry_destroyed_seconds_bucket[5m]))) > 60 unless on (job, mount) (min_over_time(leasehold_backend_up[15m]) == 0 or max_over_time(leasehold_mount_frozen[15m]) == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Credentials of {{ $labels.mount }} are destroyed {{ $value | humanizeDuration }} after their leases end
          description: 'The target answers, but more leases end than it can handle, or than the mount''s rate allows. "leasehold lease search -status=ended {{ $labels.mount }}" lists those that wait. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
      - alert: LeaseholdEndsOverdue
        expr: leasehold_mount_overdue == 1 and on (job, instance) leasehold_is_leader == 1 and on (job, instance) leasehold_restore_held == 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: Leases of {{ $labels.mount }} have expired but are not being revoked
          description: 'Their credentials may still work. "leasehold lease search {{ $labels.mount }}" lists the leases of the mount. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
      # Every node computes this from its state. A follower may be behind, so it counts only while no leader is scraped.
      - alert: LeaseholdNotDestroyed
        expr: max by (job, mount) (leasehold_mount_undestroyed_seconds unless on (job, instance) (leasehold_is_leader == 0 and on (job) leasehold_is_leader == 1)) > 120 unless on (job) leasehold_drill == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: Ended leases of {{ $labels.mount }} are not being destroyed
          description: 'Their credentials may still work. "leasehold lease search -status=ended {{ $labels.mount }}" lists them, and a lookup shows why one waits. If it shows no reason, restart the leader. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
      - alert: LeaseholdDatabaseDiffers
        expr: max by (job) (leasehold_problem{kind="database_differs"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A database may have lost changes in a restart, a failover or a restore
          description: Revoked database users may work again, or valid passwords may be refused. Leasehold does not repair this by itself. Finish any restore or replay of the database first, then run the command that "leasehold operator members" names.
      - alert: LeaseholdDatabaseAccessWrong # what is known among those differences, and lasts until a person acts
        expr: max by (job, mount, kind) (leasehold_mount_differs) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'At {{ $labels.mount }}, {{ if eq $labels.kind "ended_login" }}the database user of an ended lease works{{ else }}the database refuses a static password{{ end }}'
          description: Leasehold does not repair this by itself. Finish any restore or replay of the database first, then run the command that "leasehold operator members" names.
      - alert: LeaseholdBackendDown
        expr: max by (job, mount) (leasehold_backend_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The target of {{ $labels.mount }} is down
          description: 'Credentials cannot be issued or destroyed there. "leasehold lease search -status=ended {{ $labels.mount }}" lists the leases that wait. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command. With that -namespace, "leasehold secrets list -detailed" names the connection. Most targets are not polled, so the alert lasts until a new call succeeds there. If it is idle, check the connection or request a credential.'
      - alert: LeaseholdRevocationsFail
        expr: sum by (job, mount) (rate(leasehold_revocations_total{result="failed"}[10m])) > 0 unless on (job, mount) max by (job, mount) (leasehold_backend_up) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Leases of {{ $labels.mount }} cannot be destroyed
          description: '"leasehold lease search -status=ended {{ $labels.mount }}" lists them. The error of each is in its lookup and in the leader''s log. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
      - alert: LeaseholdIrrevocable
        expr: max by (job) (vault_expire_num_irrevocable_leases) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} leases could not be destroyed"
          description: 'They are retried every hour, and may be in any namespace. "leasehold read sys/leases type=irrevocable include_child_namespaces=true" lists all with their errors, and a lookup of one prints the -namespace that it needs. Fix the cause, retry, or force them.'
      - alert: LeaseholdServerErrors
        expr: sum by (job) (rate(leasehold_http_request_duration_seconds_count{code=~"5..", route!="sys/health"}[5m])) > 0.05 * sum by (job) (rate(leasehold_http_request_duration_seconds_count[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More than one request in twenty fails
          description: The labels route and code show which ones, and the nodes' logs show why.
      - alert: LeaseholdDiskFull
        expr: leasehold_disk_full == 1
        labels: {severity: page}
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: It refuses writes until there is space, and then recovers automatically.
      - alert: LeaseholdMemoryLow
        expr: leasehold_memory_used_bytes / (leasehold_memory_limit_bytes > 0) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
          description: At 85%, new leases, tokens and data are refused. Raise its limit, or revoke leases; see docs/operate/memory.md.
      - alert: LeaseholdMemoryFull
        expr: max by (job) (max_over_time(leasehold_memory_full[2m])) == 1
        labels: {severity: page}
        annotations:
          summary: New leases, tokens and data are refused because a voter is low on memory
          description: The leader's log names it. Raise its limit, or revoke leases; see docs/operate/memory.md.
      - alert: LeaseholdDiskSlow
        expr: vault_raft_leader_dispatchLog{quantile="0.99"} > 500 or vault_raft_rpc_appendEntries_storeLogs{quantile="0.99"} > 500 or vault_raft_boltdb_storeLogs{quantile="0.99"} > 500
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} takes {{ $value }} ms for a write
          description: Every change waits for the disks of a majority.
      - alert: LeaseholdCertificateEnds
        expr: (leasehold_certificate_expiration_timestamp_seconds > 0) - time() < 30 * 86400 unless on (job, instance) leasehold_problem{kind="certificate_ends"} == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}
          description: It is the one of the setting {{ $labels.certificate }}. The date may be that of a CA in its chain, which leasehold operator members shows. Replace it, see docs/operate/tls.md.
      # The last three days, and the time after them. The problem belongs to the node, and may be about its other certificate. So one that
      # is renewed regularly is left out while it has a quarter of the time between its renewals left. Without renewals, that time is NaN.
      - alert: LeaseholdCertificateExpiring
        expr: (leasehold_certificate_expiration_timestamp_seconds > 0) - time() < 3 * 86400 and on (job, instance) leasehold_problem{kind="certificate_ends"} == 1 unless leasehold_certificate_expiration_timestamp_seconds - time() > (leasehold_certificate_expiration_timestamp_seconds - min_over_time(leasehold_certificate_expiration_timestamp_seconds[15d])) / changes(leasehold_certificate_expiration_timestamp_seconds[15d]) / 4
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} has expired or is about to
          description: Once it has expired, no new connection to that port succeeds, although the node still looks healthy over those that are open. The date may be that of a CA in its chain, which "leasehold operator members" shows. Replace it now; see docs/operate/tls.md.
      - alert: LeaseholdSnapshotsFail
        expr: sum by (job) (increase(leasehold_scheduled_snapshots_total{result="error"}[15m])) > 0 unless on (job) sum by (job) (increase(leasehold_scheduled_snapshots_total{result="ok"}[15m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Scheduled snapshots are not saved
          description: The leader tries again each minute, and its log has the error. Is there space in storage.snapshot_dir, and may the node write there?
      # Two periods of the schedule, or a day if no node has one. A node forgets at a restart what it has sent to clients, hence
      # max_over_time. Both are log times, which can be days from Prometheus' clock after an outage.
      - alert: LeaseholdBackupOld
        expr: max by (job) (leasehold_log_time_seconds) - max by (job) (max_over_time(leasehold_last_backup_timestamp_seconds[26h])) > (2 * max by (job) (leasehold_scheduled_snapshot_period_seconds) + 300 or 26 * 3600 * group by (job) (leasehold_last_backup_timestamp_seconds)) unless max by (job) (leasehold_drill) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The cluster has no recent backup
          description: '"leasehold operator members" shows the last one. Is storage.snapshot_dir set on every node, including the leader? With uploads, only one that was read back from the store counts.'
      - alert: LeaseholdClockOff
        expr: abs(leasehold_log_time_offset_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value }} s from log time
          description: Leases end by log time, which follows the clocks that a majority agrees on. Is the time of this node synchronised?
      - alert: LeaseholdLogTimeOff
        expr: min by (job) (abs(leasehold_log_time_offset_seconds)) > 60 unless max by (job) (leasehold_log_time_unconfirmed_seconds) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Log time is {{ $value }} s or more from the clocks of all nodes
          description: 'Leases end by log time. It follows the clocks by 1 %. "leasehold operator clock" shows whether it is ahead or behind, and what to do; see docs/use/leases.md, "When all nodes were down".'
      - alert: LeaseholdClockUnconfirmed
        expr: max by (job) (leasehold_log_time_unconfirmed_seconds) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Leases live on by {{ $value }} s until an operator confirms that this time has passed
          description: If the clocks of the nodes are right, run "leasehold operator clock confirm" on one; see docs/operate/lost-majority.md, "After a long outage".
      - alert: LeaseholdRestoreHeld
        expr: max by (job) (leasehold_restore_held) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A restored state is held and nothing ends
          description: Compare it with the targets, then release it; see docs/operate/backup.md.
      - alert: LeaseholdRotationOverdue
        expr: max by (job) (leasehold_rotations_overdue) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled rotations are overdue: {{ $value }}"
          description: Passwords stay in use for longer than they should. "leasehold operator members" says which, and why; see docs/operate/rotate.md.
      - alert: LeaseholdMalformed
        expr: leasehold_malformed_commands > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} met commands that it could not decode"
          description: They changed nothing, on any node. The log or a node's memory is damaged.
