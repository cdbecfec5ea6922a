# For "promtool test rules": each rule of docs/alerts.yml in a situation in which it fires, and in one in which it does not.
rule_files: [../../../docs/alerts.yml]
evaluation_interval: 15s
tests:
  - name: "NoLeader: the last node follows nobody"
    interval: 1m
    input_series:
      - {series: 'leasehold_has_leader{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'leasehold_state_age_seconds{job="leasehold", instance="n1"}', values: "5+60x10"}
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n3"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 2m
        alertname: LeaseholdNoLeader
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "No node is the leader"
              description: "Nothing is issued, renewed or revoked until there is one. \"leasehold operator members\" shows who is missing, at any node that runs."
  - name: "NoLeader: the elected node does not serve"
    interval: 1m
    input_series:
      - {series: 'leasehold_has_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_has_leader{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'leasehold_has_leader{job="leasehold", instance="n3"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1 0x9"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n3"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n3"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdNoLeader
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "No node is the leader"
              description: "Nothing is issued, renewed or revoked until there is one. \"leasehold operator members\" shows who is missing, at any node that runs."
  - name: "NoLeader: no node can be scraped"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n3"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdNoLeader
        exp_alerts: []
  - name: "NoLeader: the leader cannot be scraped"
    interval: 1m
    input_series:
      - {series: 'leasehold_has_leader{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'leasehold_has_leader{job="leasehold", instance="n3"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n3"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n3"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdNoLeader
        exp_alerts: []
  - name: "CallsFail: the disks of all nodes hang"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="not_storing"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="not_storing"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdCallsFail
        exp_alerts:
          - exp_labels: {job: "leasehold", kind: "not_storing", severity: "page"}
            exp_annotations:
              summary: "Many calls fail because of the problem not_storing"
              description: '"leasehold operator members" shows the node with the problem, "leasehold status" there explains it without a token, and docs/operate/on-call.md says what to do.'
  - name: "CallsFail: the leader commits nothing"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="not_committing"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdCallsFail
        exp_alerts:
          - exp_labels: {job: "leasehold", kind: "not_committing", severity: "page"}
            exp_annotations:
              summary: "Many calls fail because of the problem not_committing"
              description: '"leasehold operator members" shows the node with the problem, "leasehold status" there explains it without a token, and docs/operate/on-call.md says what to do.'
  - name: "CallsFail: the audit devices of a follower fail"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="audit_down"}', values: "0x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="audit_down"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdCallsFail
        exp_alerts: []
  - name: "NoLeader: one node leads"
    interval: 1m
    input_series:
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n3"}', values: "0x10"}
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n3"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 2m
        alertname: LeaseholdNoLeader
        exp_alerts: []
  - name: "TwoLeaders: two nodes lead"
    interval: 1m
    input_series:
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n3"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdTwoLeaders
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "2 nodes claim to be the leader"
              description: "One of them is cut off and will notice, or the job scrapes two clusters."
  - name: "TwoLeaders: the leader changes"
    interval: 1m
    input_series:
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x2 0x8"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x2 1x8"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n3"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdTwoLeaders
        exp_alerts: []
  - name: "NodeDown: a node does not answer"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'up{job="leasehold", instance="n2"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdNodeDown
        exp_alerts:
          - exp_labels: {instance: "n2", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "n2 cannot be scraped"
              description: "The cluster serves while a majority is up. If \"leasehold status\" works at this node, Prometheus' token has ended, or the node cannot check it."
  - name: "NodeDown: another program does not answer"
    interval: 1m
    input_series:
      - {series: 'up{job="node", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdNodeDown
        exp_alerts: []
  - name: "NotScraped: Prometheus has not started the job"
    interval: 1m
    input_series:
      - {series: 'up{job="node", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 6m
        alertname: LeaseholdNotScraped
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "Prometheus scrapes no node"
              description: "The cluster may be well or down, and no other alert can fire. Prometheus finds no node, or cannot start the job; see its log."
  - name: "NotScraped: the scrapes fail, which NodeDown reports"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 6m
        alertname: LeaseholdNotScraped
        exp_alerts: []
  - name: "NotScraped: the job has another name"
    interval: 1m
    input_series:
      - {series: 'leasehold_has_leader{job="production", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 6m
        alertname: LeaseholdNotScraped
        exp_alerts: []
  - name: "NotScraped: the first scrape comes a minute after Prometheus has started"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "_ 1x10"}
    alert_rule_test:
      - eval_time: 30s
        alertname: LeaseholdNotScraped
        exp_alerts: []
  - name: "NoFailureTolerance: one of three voters is missing"
    interval: 1m
    input_series:
      - {series: 'leasehold_failure_tolerance{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'leasehold_failure_tolerance{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'vault_raft_peers{job="leasehold", instance="n1"}', values: "3x10"}
      - {series: 'vault_raft_peers{job="leasehold", instance="n2"}', values: "3x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdNoFailureTolerance
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The next node that fails stops the cluster"
              description: "The leader finds too few voters healthy; see \"leasehold operator raft autopilot state\"."
  - name: "NoFailureTolerance: a cluster of one node"
    interval: 1m
    input_series:
      - {series: 'leasehold_failure_tolerance{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'vault_raft_peers{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdNoFailureTolerance
        exp_alerts: []
  - name: "PeerLags: a member is far behind"
    interval: 1m
    input_series:
      - {series: 'leasehold_peer_lag_entries{job="leasehold", instance="n1", peer="n2"}', values: "20000x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdPeerLags
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", peer: "n2", severity: "warning"}
            exp_annotations:
              summary: "n2 is 20000 entries behind"
              description: "Its reads are stale, and it does not count toward failure tolerance."
  - name: "PeerLags: a member is a little behind"
    interval: 1m
    input_series:
      - {series: 'leasehold_peer_lag_entries{job="leasehold", instance="n1", peer="n2"}', values: "300x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: LeaseholdPeerLags
        exp_alerts: []
  - name: "StateDiffers: a state differs"
    interval: 1m
    input_series:
      - {series: 'leasehold_peer_state_differs{job="leasehold", instance="n1", peer="n2"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdStateDiffers
        exp_alerts:
          - exp_labels: {job: "leasehold", peer: "n2", severity: "page"}
            exp_annotations:
              summary: "The state of n2 differs from that of the others"
              description: "It was stopped, unless no majority agrees. Its memory or disk may be faulty; see docs/operate/lost-majority.md."
  - name: "StateDiffers: all states are alike"
    interval: 1m
    input_series:
      - {series: 'leasehold_peer_state_differs{job="leasehold", instance="n1", peer="n2"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdStateDiffers
        exp_alerts: []
  - name: "Elections: a node wants an election each minute"
    interval: 1m
    input_series:
      - {series: 'vault_raft_state_candidate{job="leasehold", instance="n1"}', values: "0+1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: LeaseholdElections
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "n1 keeps starting elections"
              description: "The network between the nodes or a disk is slow, or a node is short of CPU."
  - name: "Elections: there was one election"
    interval: 1m
    input_series:
      - {series: 'vault_raft_state_candidate{job="leasehold", instance="n1"}', values: "0x10 1x20"}
    alert_rule_test:
      - eval_time: 20m
        alertname: LeaseholdElections
        exp_alerts: []
  - name: "ExpiryLate: the leader ends leases late"
    interval: 1m
    input_series:
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="5"}', values: "0x60"}
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="10"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="+Inf"}', values: "0+10x60"}
    alert_rule_test:
      - eval_time: 15m
        alertname: LeaseholdExpiryLate
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "Leases are ended 9.95s after their time"
              description: "The leader does not keep up. It is short of CPU, or its disk is slow. This has nothing to do with the targets."
  - name: "ExpiryLate: a target is down, and the leader ends leases in time"
    interval: 1m
    input_series:
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="0.1"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="5"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_ended_seconds_bucket{job="leasehold", instance="n1", le="+Inf"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_lag_seconds_bucket{job="leasehold", instance="n1", le="60"}', values: "0x60"}
      - {series: 'leasehold_expiry_lag_seconds_bucket{job="leasehold", instance="n1", le="300"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_lag_seconds_bucket{job="leasehold", instance="n1", le="+Inf"}', values: "0+10x60"}
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 15m
        alertname: LeaseholdExpiryLate
        exp_alerts: []
  - name: "TargetSlow: a target that answers does not keep up"
    interval: 1m
    input_series:
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="60", mount="db/"}', values: "0x60"}
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="300", mount="db/"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="+Inf", mount="db/"}', values: "0+10x60"}
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdTargetSlow
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", severity: "warning"}
            exp_annotations:
              summary: "Credentials of db/ are destroyed 4m 57s after their leases end"
              description: 'The target answers, but more leases end than it can handle, or than the mount''s rate allows. "leasehold lease search -status=ended db/" lists those that wait. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
  - name: "TargetSlow: a target was down until now"
    interval: 1m
    input_series:
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="60", mount="db/"}', values: "0x60"}
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="300", mount="db/"}', values: "0+10x60"}
      - {series: 'leasehold_expiry_destroyed_seconds_bucket{job="leasehold", instance="n1", le="+Inf", mount="db/"}', values: "0+10x60"}
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "0x25 1x35"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdTargetSlow
        exp_alerts: []
  - name: "EndsOverdue: leases are past their end"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_overdue{job="leasehold", instance="n1", mount="db/"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_restore_held{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdEndsOverdue
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", mount: "db/", severity: "page"}
            exp_annotations:
              summary: "Leases of db/ have expired but are not being revoked"
              description: 'Their credentials may still work. "leasehold lease search db/" lists the leases of the mount. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
  - name: "EndsOverdue: a restored state is held"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_overdue{job="leasehold", instance="n1", mount="db/"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_restore_held{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdEndsOverdue
        exp_alerts: []
  - name: "DatabaseDiffers: the problem moves to the next leader"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="database_differs"}', values: "0 1 1 1 1 0 0 0"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="database_differs"}', values: "0 0 0 0 0 1 1 0"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdProblem
        exp_alerts: []
      - eval_time: 5m
        alertname: LeaseholdDatabaseDiffers
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "A database may have lost changes in a restart, a failover or a restore"
              description: 'Revoked database users may work again, or valid passwords may be refused. Leasehold does not repair this by itself. Finish any restore or replay of the database first, then run the command that "leasehold operator members" names.'
      - eval_time: 7m
        alertname: LeaseholdDatabaseDiffers
        exp_alerts: []
  - name: "DatabaseAccessWrong: each mount and kind pages by itself"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_differs{job="leasehold", instance="n1", mount="db/", kind="ended_login"}', values: "0 1 1 1 0 0 0"}
      - {series: 'leasehold_mount_differs{job="leasehold", instance="n1", mount="shop/db/", kind="refused_password"}', values: "0 1 1 1 0 0 0"}
      - {series: 'leasehold_mount_differs{job="leasehold", instance="n1", mount="db/", kind="refused_password"}', values: "0x7"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdDatabaseAccessWrong
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", kind: "ended_login", severity: "page"}
            exp_annotations:
              summary: "At db/, the database user of an ended lease works"
              description: 'Leasehold does not repair this by itself. Finish any restore or replay of the database first, then run the command that "leasehold operator members" names.'
          - exp_labels: {job: "leasehold", mount: "shop/db/", kind: "refused_password", severity: "page"}
            exp_annotations:
              summary: "At shop/db/, the database refuses a static password"
              description: 'Leasehold does not repair this by itself. Finish any restore or replay of the database first, then run the command that "leasehold operator members" names.'
      - eval_time: 6m
        alertname: LeaseholdDatabaseAccessWrong
        exp_alerts: []
  - name: "NotDestroyed: the leader's scheduler is stuck"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n1", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n2", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 7m
        alertname: LeaseholdNotDestroyed
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", severity: "warning"}
            exp_annotations:
              summary: "Ended leases of db/ are not being destroyed"
              description: 'Their credentials may still work. "leasehold lease search -status=ended db/" lists them, and a lookup shows why one waits. If it shows no reason, restart the leader. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
  - name: "NotDestroyed: there is no leader"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n1", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n2", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 7m
        alertname: LeaseholdNotDestroyed
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", severity: "warning"}
            exp_annotations:
              summary: "Ended leases of db/ are not being destroyed"
              description: 'Their credentials may still work. "leasehold lease search -status=ended db/" lists them, and a lookup shows why one waits. If it shows no reason, restart the leader. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
  - name: "NotDestroyed: the leader keeps up, and a follower is cut off"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n1", mount="db/"}', values: "2x10"}
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n2", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 7m
        alertname: LeaseholdNotDestroyed
        exp_alerts: []
  - name: "NotDestroyed: a drill destroys nothing"
    interval: 1m
    input_series:
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n1", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_mount_undestroyed_seconds{job="leasehold", instance="n2", mount="db/"}', values: "0+60x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_is_leader{job="leasehold", instance="n2"}', values: "0x10"}
      - {series: 'leasehold_drill{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 7m
        alertname: LeaseholdNotDestroyed
        exp_alerts: []
  - name: "BackendDown: a target is down"
    interval: 1m
    input_series:
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdBackendDown
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", severity: "warning"}
            exp_annotations:
              summary: "The target of db/ is down"
              description: 'Credentials cannot be issued or destroyed there. "leasehold lease search -status=ended db/" lists the leases that wait. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command. With that -namespace, "leasehold secrets list -detailed" names the connection. Most targets are not polled, so the alert lasts until a new call succeeds there. If it is idle, check the connection or request a credential.'
  - name: "BackendDown: a target was down for a minute"
    interval: 1m
    input_series:
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "0x1 1x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdBackendDown
        exp_alerts: []
  - name: "RevocationsFail: the target refuses what it is asked"
    interval: 1m
    input_series:
      - {series: 'leasehold_revocations_total{job="leasehold", instance="n1", mount="db/", cause="expired", result="failed"}', values: "0+1x60"}
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "1x60"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdRevocationsFail
        exp_alerts:
          - exp_labels: {job: "leasehold", mount: "db/", severity: "warning"}
            exp_annotations:
              summary: "Leases of db/ cannot be destroyed"
              description: '"leasehold lease search -status=ended db/" lists them. The error of each is in its lookup and in the leader''s log. If the mount is in a namespace, its name begins with that: shop/eu/db/ can be db/ with -namespace=shop/eu. In the root namespace, the search then fails and prints the -namespace and the path to use in every command.'
  - name: "RevocationsFail: the target is down"
    interval: 1m
    input_series:
      - {series: 'leasehold_revocations_total{job="leasehold", instance="n1", mount="db/", cause="expired", result="failed"}', values: "0+1x60"}
      - {series: 'leasehold_backend_up{job="leasehold", instance="n1", mount="db/"}', values: "0x60"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdRevocationsFail
        exp_alerts: []
  - name: "Irrevocable: three leases are irrevocable"
    interval: 1m
    input_series:
      - {series: 'vault_expire_num_irrevocable_leases{job="leasehold", instance="n1"}', values: "3x10"}
      - {series: 'vault_expire_num_irrevocable_leases{job="leasehold", instance="n2"}', values: "3x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdIrrevocable
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "3 leases could not be destroyed"
              description: 'They are retried every hour, and may be in any namespace. "leasehold read sys/leases type=irrevocable include_child_namespaces=true" lists all with their errors, and a lookup of one prints the -namespace that it needs. Fix the cause, retry, or force them.'
  - name: "Irrevocable: no lease is irrevocable"
    interval: 1m
    input_series:
      - {series: 'vault_expire_num_irrevocable_leases{job="leasehold", instance="n1"}', values: "0x10"}
      - {series: 'vault_expire_num_irrevocable_leases{job="leasehold", instance="n2"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LeaseholdIrrevocable
        exp_alerts: []
  - name: "ServerErrors: one request in two fails"
    interval: 1m
    input_series:
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", route="database/*", method="GET", code="200"}', values: "0+10x30"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", route="database/*", method="GET", code="500"}', values: "0+10x30"}
    alert_rule_test:
      - eval_time: 15m
        alertname: LeaseholdServerErrors
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "More than one request in twenty fails"
              description: "The labels route and code show which ones, and the nodes' logs show why."
  - name: "ServerErrors: only health checks answer 503"
    interval: 1m
    input_series:
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", route="database/*", method="GET", code="200"}', values: "0+10x30"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", route="sys/health", method="GET", code="503"}', values: "0+10x30"}
    alert_rule_test:
      - eval_time: 15m
        alertname: LeaseholdServerErrors
        exp_alerts: []
  - name: "MemberUnhealthy: one member stays unhealthy, another restarts"
    interval: 1m
    input_series:
      - {series: 'leasehold_peer_healthy{job="leasehold", instance="n1", peer="n2"}', values: "1 1 0 1x7"}
      - {series: 'leasehold_peer_healthy{job="leasehold", instance="n1", peer="n3"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdMemberUnhealthy
        exp_alerts: []
      - eval_time: 4m
        alertname: LeaseholdMemberUnhealthy
        exp_alerts:
          - exp_labels: {job: "leasehold", peer: "n3", severity: "warning"}
            exp_annotations:
              summary: "n3 does not store and apply the log"
              description: 'Do not stop another node. "leasehold operator members" shows what is wrong.'
  - name: "Problem: one lasts, one passes, and one has an alert of its own"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="audit_fails"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="no_vote"}', values: "0 0 1 0x7"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="disk_full"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdProblem
        exp_alerts: []
      - eval_time: 4m
        alertname: LeaseholdProblem
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", kind: "audit_fails", severity: "warning"}
            exp_annotations:
              summary: "n1 has the problem audit_fails"
              description: 'Run "leasehold operator members" for the details; docs/operate/on-call.md says what to do.'
  - name: "TwoClusters: the lost nodes return, and are stopped again"
    interval: 1m
    input_series:
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="two_clusters"}', values: "1x5 0x5"}
    alert_rule_test:
      - eval_time: 4m
        alertname: LeaseholdTwoClusters
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", kind: "two_clusters", severity: "page"}
            exp_annotations:
              summary: "n1 belongs to one of two clusters after a recovery"
              description: "Both sides may accept writes, which cannot be merged. Stop the nodes of one side; see docs/operate/lost-majority.md."
      - eval_time: 4m
        alertname: LeaseholdProblem
        exp_alerts: []
      - eval_time: 8m
        alertname: LeaseholdTwoClusters
        exp_alerts: []
  - name: "DiskFull: a disk is full"
    interval: 1m
    input_series:
      - {series: 'leasehold_disk_full{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdDiskFull
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "The disk of n1 is full"
              description: "It refuses writes until there is space, and then recovers automatically."
  - name: "DiskFull: a disk has space"
    interval: 1m
    input_series:
      - {series: 'leasehold_disk_full{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdDiskFull
        exp_alerts: []
  - name: "MemoryLow and MemoryFull: n1 is at 85 %, n2 at 50 %, and n3 knows no limit"
    interval: 1m
    input_series:
      - {series: 'leasehold_memory_used_bytes{job="leasehold", instance="n1"}', values: "85x10"}
      - {series: 'leasehold_memory_limit_bytes{job="leasehold", instance="n1"}', values: "100x10"}
      - {series: 'leasehold_memory_used_bytes{job="leasehold", instance="n2"}', values: "85x10"}
      - {series: 'leasehold_memory_limit_bytes{job="leasehold", instance="n2"}', values: "170x10"}
      - {series: 'leasehold_memory_used_bytes{job="leasehold", instance="n3"}', values: "85x10"}
      - {series: 'leasehold_memory_limit_bytes{job="leasehold", instance="n3"}', values: "0x10"}
      - {series: 'leasehold_memory_full{job="leasehold", instance="n2"}', values: "0 0 0 1 0 0 0 0 0 0"}
    alert_rule_test:
      - eval_time: 0m
        alertname: LeaseholdMemoryLow
        exp_alerts: []
      - eval_time: 2m
        alertname: LeaseholdMemoryLow
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "n1 uses 85% of its memory"
              description: "At 85%, new leases, tokens and data are refused. Raise its limit, or revoke leases; see docs/operate/memory.md."
      - eval_time: 4m
        alertname: LeaseholdMemoryFull
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "New leases, tokens and data are refused because a voter is low on memory"
              description: "The leader's log names it. Raise its limit, or revoke leases; see docs/operate/memory.md."
      - eval_time: 8m
        alertname: LeaseholdMemoryFull
        exp_alerts: []
  - name: "DiskSlow: writes take 800 ms"
    interval: 1m
    input_series:
      - {series: 'vault_raft_boltdb_storeLogs{job="leasehold", instance="n1", quantile="0.99"}', values: "800x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdDiskSlow
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", quantile: "0.99", severity: "warning"}
            exp_annotations:
              summary: "The disk of n1 takes 800 ms for a write"
              description: "Every change waits for the disks of a majority."
  - name: "DiskSlow: appends to the journal are slow, and the database is not written"
    interval: 1m
    input_series:
      - {series: 'vault_raft_leader_dispatchLog{job="leasehold", instance="n1", quantile="0.99"}', values: "800x20"}
      - {series: 'vault_raft_rpc_appendEntries_storeLogs{job="leasehold", instance="n2", quantile="0.99"}', values: "700x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdDiskSlow
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", quantile: "0.99", severity: "warning"}
            exp_annotations:
              summary: "The disk of n1 takes 800 ms for a write"
              description: "Every change waits for the disks of a majority."
          - exp_labels: {instance: "n2", job: "leasehold", quantile: "0.99", severity: "warning"}
            exp_annotations:
              summary: "The disk of n2 takes 700 ms for a write"
              description: "Every change waits for the disks of a majority."
  - name: "DiskSlow: writes take 20 ms"
    interval: 1m
    input_series:
      - {series: 'vault_raft_boltdb_storeLogs{job="leasehold", instance="n1", quantile="0.99"}', values: "20x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdDiskSlow
        exp_alerts: []
  - name: "ClockOff: one clock is 5 s ahead"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n1"}', values: "-5x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n2"}', values: "0x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n3"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdClockOff
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The clock of n1 is 5 s from log time"
              description: "Leases end by log time, which follows the clocks that a majority agrees on. Is the time of this node synchronised?"
  - name: "ClockOff: a clock is half a second ahead"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n1"}', values: "-0.5x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdClockOff
        exp_alerts: []
  - name: "LogTimeOff: log time is far from all clocks"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n1"}', values: "-120x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n2"}', values: "-121x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n3"}', values: "-120x20"}
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n1"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdLogTimeOff
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "Log time is 120 s or more from the clocks of all nodes"
              description: 'Leases end by log time. It follows the clocks by 1 %. "leasehold operator clock" shows whether it is ahead or behind, and what to do; see docs/use/leases.md, "When all nodes were down".'
  - name: "LogTimeOff: one clock is wrong"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n1"}', values: "-120x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n2"}', values: "0x20"}
      - {series: 'leasehold_log_time_offset_seconds{job="leasehold", instance="n3"}', values: "0x20"}
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n1"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdLogTimeOff
        exp_alerts: []
  - name: "ClockUnconfirmed: a day is unconfirmed"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n1"}', values: "90000x20"}
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n2"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdClockUnconfirmed
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "Leases live on by 90000 s until an operator confirms that this time has passed"
              description: "If the clocks of the nodes are right, run \"leasehold operator clock confirm\" on one; see docs/operate/lost-majority.md, \"After a long outage\"."
  - name: "ClockUnconfirmed: nothing is unconfirmed"
    interval: 1m
    input_series:
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n1"}', values: "0x20"}
      - {series: 'leasehold_log_time_unconfirmed_seconds{job="leasehold", instance="n2"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdClockUnconfirmed
        exp_alerts: []
  - name: "RestoreHeld: a restored state stays held"
    interval: 1m
    input_series:
      - {series: 'leasehold_restore_held{job="leasehold", instance="n1"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 20m
        alertname: LeaseholdRestoreHeld
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "A restored state is held and nothing ends"
              description: "Compare it with the targets, then release it; see docs/operate/backup.md."
  - name: "RestoreHeld: it was released after five minutes"
    interval: 1m
    input_series:
      - {series: 'leasehold_restore_held{job="leasehold", instance="n1"}', values: "1x5 0x25"}
    alert_rule_test:
      - eval_time: 20m
        alertname: LeaseholdRestoreHeld
        exp_alerts: []
  - name: "RotationOverdue: two rotations keep failing"
    interval: 1m
    input_series:
      - {series: 'leasehold_rotations_overdue{job="leasehold", instance="n1"}', values: "2x20"}
      - {series: 'leasehold_rotations_overdue{job="leasehold", instance="n2"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 10m
        alertname: LeaseholdRotationOverdue
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "Scheduled rotations are overdue: 2"
              description: 'Passwords stay in use for longer than they should. "leasehold operator members" says which, and why; see docs/operate/rotate.md.'
  - name: "RotationOverdue: they caught up after an outage"
    interval: 1m
    input_series:
      - {series: 'leasehold_rotations_overdue{job="leasehold", instance="n1"}', values: "100x2 0x18"}
    alert_rule_test:
      - eval_time: 6m
        alertname: LeaseholdRotationOverdue
        exp_alerts: []
  - name: "Malformed: a command could not be decoded"
    interval: 1m
    input_series:
      - {series: 'leasehold_malformed_commands{job="leasehold", instance="n1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdMalformed
        exp_alerts:
          - exp_labels: {instance: "n1", job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "n1 met commands that it could not decode"
              description: "They changed nothing, on any node. The log or a node's memory is damaged."
  - name: "Malformed: all commands could be decoded"
    interval: 1m
    input_series:
      - {series: 'leasehold_malformed_commands{job="leasehold", instance="n1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 1m
        alertname: LeaseholdMalformed
        exp_alerts: []
  - name: "CertificateEnds: a certificate ends in 29 days"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "2592000x180"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "1x180"}
    alert_rule_test:
      - eval_time: 2h
        alertname: LeaseholdCertificateEnds
        exp_alerts:
          - exp_labels: {certificate: "listener", instance: "n1", job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "The certificate of n1 ends in 29d 22h 0m 0s"
              description: "It is the one of the setting listener. The date may be that of a CA in its chain, which leasehold operator members shows. Replace it, see docs/operate/tls.md."
  - name: "CertificateEnds: a short-lived one is not due yet, and the other port has none"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "2592000x180"}
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="cluster_tls"}', values: "0x180"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "0x180"}
    alert_rule_test:
      - eval_time: 2h
        alertname: LeaseholdCertificateEnds
        exp_alerts: []
  - name: "CertificateExpiring: the last three days begin after an hour, and the other port has no certificate"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "262800x120"}
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="cluster_tls"}', values: "0x120"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "1x120"}
    alert_rule_test:
      - eval_time: 55m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
      - eval_time: 65m
        alertname: LeaseholdCertificateExpiring
        exp_alerts:
          - exp_labels: {certificate: "listener", instance: "n1", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "The listener certificate of n1 has expired or is about to"
              description: 'Once it has expired, no new connection to that port succeeds, although the node still looks healthy over those that are open. The date may be that of a CA in its chain, which "leasehold operator members" shows. Replace it now; see docs/operate/tls.md.'
  - name: "CertificateExpiring: it goes on after the expiry, until the certificate is replaced"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "3600x120 31536000x20"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "1x120 0x20"}
    alert_rule_test:
      - eval_time: 110m
        alertname: LeaseholdCertificateExpiring
        exp_alerts:
          - exp_labels: {certificate: "listener", instance: "n1", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "The listener certificate of n1 has expired or is about to"
              description: 'Once it has expired, no new connection to that port succeeds, although the node still looks healthy over those that are open. The date may be that of a CA in its chain, which "leasehold operator members" shows. Replace it now; see docs/operate/tls.md.'
      - eval_time: 125m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
  - name: "CertificateExpiring: a certificate of an hour is renewed twice in time, and then no more"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "3600x39 6000x39 8400x80"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "0x128 1x31"}
    alert_rule_test:
      - eval_time: 35m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
      - eval_time: 75m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
      - eval_time: 125m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
      - eval_time: 135m
        alertname: LeaseholdCertificateExpiring
        exp_alerts:
          - exp_labels: {certificate: "listener", instance: "n1", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "The listener certificate of n1 has expired or is about to"
              description: 'Once it has expired, no new connection to that port succeeds, although the node still looks healthy over those that are open. The date may be that of a CA in its chain, which "leasehold operator members" shows. Replace it now; see docs/operate/tls.md.'
      - eval_time: 150m
        alertname: LeaseholdCertificateExpiring
        exp_alerts:
          - exp_labels: {certificate: "listener", instance: "n1", job: "leasehold", severity: "page"}
            exp_annotations:
              summary: "The listener certificate of n1 has expired or is about to"
              description: 'Once it has expired, no new connection to that port succeeds, although the node still looks healthy over those that are open. The date may be that of a CA in its chain, which "leasehold operator members" shows. Replace it now; see docs/operate/tls.md.'
  - name: "CertificateExpiring: one is renewed in time, while the problem is about the other, which has weeks left"
    interval: 1m
    input_series:
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="listener"}', values: "3600x39 6000x39 8400x40"}
      - {series: 'leasehold_certificate_expiration_timestamp_seconds{job="leasehold", instance="n1", certificate="cluster_tls"}', values: "2000000x120"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="certificate_ends"}', values: "1x120"}
    alert_rule_test:
      - eval_time: 75m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
      - eval_time: 115m
        alertname: LeaseholdCertificateExpiring
        exp_alerts: []
  - name: "SnapshotsFail: each attempt fails"
    interval: 1m
    input_series:
      - {series: 'leasehold_scheduled_snapshots_total{job="leasehold", instance="n1", result="error"}', values: "0+1x40"}
      - {series: 'leasehold_scheduled_snapshots_total{job="leasehold", instance="n1", result="ok"}', values: "0x40"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdSnapshotsFail
        exp_alerts:
          - exp_labels: {job: "leasehold", severity: "warning"}
            exp_annotations:
              summary: "Scheduled snapshots are not saved"
              description: "The leader tries again each minute, and its log has the error. Is there space in storage.snapshot_dir, and may the node write there?"
  - name: "SnapshotsFail: the second attempt succeeds"
    interval: 1m
    input_series:
      - {series: 'leasehold_scheduled_snapshots_total{job="leasehold", instance="n1", result="error"}', values: "0x20 1x20"}
      - {series: 'leasehold_scheduled_snapshots_total{job="leasehold", instance="n1", result="ok"}', values: "0x21 1x19"}
    alert_rule_test:
      - eval_time: 30m
        alertname: LeaseholdSnapshotsFail
        exp_alerts: []
  - name: "No page: Prometheus is back after three minutes, and scrapes a follower 45s before the leader of a healthy cluster"
    interval: 15s
    input_series:
      - {series: 'up{job="leasehold",instance="n1"}', values: '1 _x3 1 _x15 1 _x3 1 _x3 1'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n1"}', values: '1 _x3 1 _x15 1 _x3 1 _x3 1'}
      - {series: 'leasehold_is_leader{job="leasehold",instance="n1"}', values: '0 _x3 0 _x15 0 _x3 0 _x3 0'}
      - {series: 'up{job="leasehold",instance="n2"}', values: '_x3 1 _x3 1 _x15 1 _x3 1'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n2"}', values: '_x3 1 _x3 1 _x15 1 _x3 1'}
      - {series: 'leasehold_is_leader{job="leasehold",instance="n2"}', values: '_x3 1 _x3 1 _x15 1 _x3 1'}
    alert_rule_test:
      - {eval_time: 30s, alertname: LeaseholdNoLeader, exp_alerts: []}
      - {eval_time: 5m30s, alertname: LeaseholdNoLeader, exp_alerts: []}
  - name: "No page: a node is back after 80s, which two scrapes hit"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold",instance="n1"}', values: '1 1 0 0 1 1 1'}
    promql_expr_test:
      - {eval_time: 6m, expr: 'max_over_time(ALERTS{alertstate="firing",severity="page"}[6m])', exp_samples: []}
  - name: "No page: a cluster of one node restarts, and one scrape meets its election"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold",instance="n1"}', values: '1x6'}
      - {series: 'leasehold_state_age_seconds{job="leasehold",instance="n1"}', values: '0 0 0 -1 0 0 0'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n1"}', values: '1 1 1 0 1 1 1'}
      - {series: 'leasehold_is_leader{job="leasehold",instance="n1"}', values: '1 1 1 0 1 1 1'}
    alert_rule_test:
      - {eval_time: 3m30s, alertname: LeaseholdNoLeader, exp_alerts: []}
  - name: "No page: a rolling restart within a minute, in which each node's scrape meets its own restart"
    interval: 15s
    input_series:
      - {series: 'up{job="leasehold",instance="n1"}', values: '1 _x3 1 _x3 0 _x3 1 _x3 1'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n1"}', values: '1 _x3 1 _x3 stale _x3 1 _x3 1'}
      - {series: 'up{job="leasehold",instance="n2"}', values: '_ 1 _x3 1 _x3 0 _x3 1 _x3 1'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n2"}', values: '_ 1 _x3 1 _x3 stale _x3 1 _x3 1'}
      - {series: 'up{job="leasehold",instance="n3"}', values: '_x2 1 _x3 1 _x3 1 _x3 1'}
      - {series: 'leasehold_has_leader{job="leasehold",instance="n3"}', values: '_x2 1 _x3 1 _x3 0 _x3 1'}
    alert_rule_test:
      - {eval_time: 2m45s, alertname: LeaseholdNoLeader, exp_alerts: []}
  - name: "CallsFail: a follower's clients keep being refused"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="cluster_quota"}', values: "1x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n2", code="429"}', values: "0+100x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="200"}', values: "0+100x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'absent(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
  - name: "CallsFail: a limit of the cluster refuses a call a minute"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="cluster_quota"}', values: "1x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n2", code="429"}', values: "0+1x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="200"}', values: "0+100x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'count(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
  - name: "CallsFail: the cluster's lease quota is full, and most calls are renewals"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="cluster_quota"}', values: "1x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="429"}', values: "0+20x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="200"}', values: "0+5000x10"}
      - {series: 'vault_quota_lease_count_violation{job="leasehold", instance="n1", name="all"}', values: "0+20x10"}
      - {series: 'vault_expire_register_count{job="leasehold", instance="n1"}', values: "0+25x10"}
      - {series: 'vault_expire_register_auth_count{job="leasehold", instance="n1"}', values: "0+5x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'absent(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
  - name: "CallsFail: the cluster's lease quota refuses one lease in a hundred"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n1", kind="cluster_quota"}', values: "1x10"}
      - {series: 'vault_quota_lease_count_violation{job="leasehold", instance="n1", name="all"}', values: "0+1x10"}
      - {series: 'vault_expire_register_count{job="leasehold", instance="n1"}', values: "0+5x10"}
      - {series: 'vault_expire_register_auth_count{job="leasehold", instance="n1"}', values: "0+95x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'count(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
  - name: "CallsFail: a burst between two scrapes is over"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="cluster_quota"}', values: "0 0 1 1 1 0x5"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n2", code="429"}', values: "0 0 500 1000x7"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="200"}', values: "0+100x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'count(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
  - name: "CallsFail: a team's own limit refuses most calls"
    interval: 1m
    input_series:
      - {series: 'up{job="leasehold", instance="n1"}', values: "1x10"}
      - {series: 'leasehold_problem{job="leasehold", instance="n2", kind="cluster_quota"}', values: "0x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n2", code="429"}', values: "0+9000x10"}
      - {series: 'leasehold_http_request_duration_seconds_count{job="leasehold", instance="n1", code="200"}', values: "0+100x10"}
    promql_expr_test:
      - eval_time: 10m
        expr: 'count(max_over_time(ALERTS{alertstate="firing", severity="page"}[10m]))'
        exp_samples: []
