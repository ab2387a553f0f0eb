# Alerts for Prometheus: one for each state that needs an administrator. Each says what is wrong, and
# links to the page that says what to do. `cargo xtask check` compares the metrics with the existing
# ones, and the links with the headings of docs/manual/alerts.md.
#
# The scrape job of cassmail (admin.metrics_listen, or /metrics with a token) must be named `cassmail`.
groups:
  - name: cassmail
    rules:
      - alert: CassmailDown
        expr: up{job="cassmail"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is down"
          runbook: docs/manual/alerts.md#cassmaildown

      - alert: CassmailRestarts
        expr: changes(process_start_time_seconds{job="cassmail"}[30m]) > 2
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} restarted {{ $value }} times within 30 minutes"
          runbook: docs/manual/alerts.md#cassmailrestarts

      - alert: CassmailStoreFaults
        expr: >-
          sum by (instance) (rate(cassmail_store_faults_total{fault=~"engine|corrupt|overloaded"}[10m]))
          > 0.1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "the store of {{ $labels.instance }} fails, so senders have to wait"
          runbook: docs/manual/alerts.md#cassmailstorefaults

      - alert: CassmailCorrupt
        expr: increase(cassmail_store_faults_total{fault="corrupt"}[1h]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} found damaged data in its store"
          runbook: docs/manual/alerts.md#cassmailcorrupt

      - alert: CassmailUncertain
        expr: sum by (instance) (increase(cassmail_store_indeterminate_total[1h])) > 20
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} had {{ $value }} writes with an unknown result"
          runbook: docs/manual/alerts.md#cassmailuncertain

      - alert: CassmailStoreFull
        expr: cassmail_store_full == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has too little disk space and defers mail"
          runbook: docs/manual/alerts.md#cassmailstorefull

      - alert: CassmailDiskFills
        expr: max(cassmail_store_fullest_disk_percent) >= 70
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "a disk with mail is {{ $value }} % full"
          runbook: docs/manual/alerts.md#cassmaildiskfills

      - alert: CassmailRepairOverdue
        expr: max(cassmail_store_repair_overdue) == 1
        for: 30m
        labels: {severity: page}
        annotations:
          summary: "the repair of Cassandra is overdue, so removed mail can come back"
          runbook: docs/manual/alerts.md#cassmailrepairoverdue

      - alert: CassmailCassandraNodeFails
        expr: max(cassmail_store_failing_nodes) > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "Cassandra nodes that are down or cut off: {{ $value }}"
          runbook: docs/manual/alerts.md#cassmailcassandranodefails

      - alert: CassmailReplicasIncomplete
        expr: max(cassmail_store_incomplete_data_centers) > 0
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: "a change of Cassandra's replication is not repaired and confirmed"
          runbook: docs/manual/alerts.md#cassmailreplicasincomplete

      - alert: CassmailUnreachable
        expr: cassmail_store_unreachable == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "the disk or the data center of {{ $labels.instance }} does not respond"
          runbook: docs/manual/alerts.md#cassmailunreachable

      - alert: CassmailDegraded
        expr: cassmail_store_degraded == 1 unless cassmail_store_fenced == 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} works without a data center"
          runbook: docs/manual/alerts.md#cassmaildegraded

      - alert: CassmailFenced
        expr: cassmail_store_fenced == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write heartbeats and sends no mail"
          runbook: docs/manual/alerts.md#cassmailfenced

      - alert: CassmailMailStranded
        expr: >-
          cassmail_store_stranded_messages > 0
          or increase(cassmail_store_rescued_messages_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has found mail for other servers without a sender"
          runbook: docs/manual/alerts.md#cassmailmailstranded

      - alert: CassmailQueueOld
        expr: cassmail_store_oldest_queued_seconds > 6 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Mail for other servers has waited for more than six days"
          runbook: docs/manual/alerts.md#cassmailqueueold

      - alert: CassmailHealingLong
        expr: cassmail_store_waiting_for_healing > 50000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} partitions to heal; above 100 000 a repair is needed"
          runbook: docs/manual/alerts.md#cassmailhealinglong

      - alert: CassmailPeriodicCommitLog
        expr: cassmail_store_periodic_commit_logs > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} Cassandra nodes acknowledge writes before they are on disk"
          runbook: docs/manual/alerts.md#cassmailperiodiccommitlog

      - alert: CassmailUnknownCommitLog
        expr: cassmail_store_unknown_commit_logs > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} Cassandra nodes do not show their commit log mode"
          runbook: docs/manual/alerts.md#cassmailunknowncommitlog

      - alert: CassmailAcceptSlow
        expr: >-
          histogram_quantile(0.99, sum by (instance, le)
          (rate(cassmail_smtp_accept_duration_seconds_bucket[10m]))) > 5
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value }} s to accept a message (99th percentile)"
          runbook: docs/manual/alerts.md#cassmailacceptslow

      - alert: CassmailOurRefusals
        expr: sum by (instance, protocol) (rate(cassmail_refusals_total{duty="us"}[10m])) > 0.2
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $labels.protocol }} commands because of internal errors"
          runbook: docs/manual/alerts.md#cassmailourrefusals

      - alert: CassmailNoMail
        expr: >-
          sum(rate(cassmail_messages_total{outcome="ok"}[1h])) == 0
          and sum(rate(cassmail_messages_total{outcome="ok"}[1h] offset 1w)) > 0.01
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "no mail received for an hour, unlike at the same time last week"
          runbook: docs/manual/alerts.md#cassmailnomail

      - alert: CassmailGuessing
        expr: >-
          sum by (instance) (rate(cassmail_limit_refusals_total{limit=~"guesses_per_.*"}[10m])) > 5
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "someone is guessing passwords on {{ $labels.instance }}"
          runbook: docs/manual/alerts.md#cassmailguessing

      - alert: CassmailTurnedAway
        expr: sum by (instance) (rate(cassmail_connections_turned_away_total[10m])) > 5
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value }} connections per second"
          runbook: docs/manual/alerts.md#cassmailturnedaway

      # A certificate that was renewed within five days is one with a short life.
      - alert: CassmailCertificateEnds
        expr: >-
          (cassmail_tls_certificate_not_after_seconds > 0)
          and (cassmail_tls_certificate_not_after_seconds - time() < 7 * 86400)
          and (changes(cassmail_tls_certificate_not_after_seconds[5d]) == 0
          or cassmail_tls_certificate_not_after_seconds - time() < 3600)
        labels: {severity: page}
        annotations:
          summary: "certificate {{ $labels.certificate }} of {{ $labels.instance }} expires within a week"
          runbook: docs/manual/alerts.md#cassmailcertificateends

      - alert: CassmailCertificateOrders
        expr: cassmail_acme_failing_names > 0
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} gets no new certificate for {{ $value }} of its names"
          runbook: docs/manual/alerts.md#cassmailcertificateorders

      - alert: CassmailClientCertificateEnds
        expr: (cassmail_tls_client_not_after_seconds{setting!="client_crl"} > 0) - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.setting }} of {{ $labels.instance }} expires within 14 days"
          runbook: docs/manual/alerts.md#cassmailclientcertificateends

      - alert: CassmailRevocationListOverdue
        expr: (cassmail_tls_client_not_after_seconds{setting="client_crl"} > 0) < time()
        labels: {severity: ticket}
        annotations:
          summary: "a revocation list of {{ $labels.instance }} is overdue"
          runbook: docs/manual/alerts.md#cassmailrevocationlistoverdue

      - alert: CassmailMemory
        expr: min_over_time(process_resident_memory_bytes{job="cassmail"}[1h]) > 1e9
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanize1024 }}B of memory for an hour"
          runbook: docs/manual/alerts.md#cassmailmemory

      - alert: CassmailFiles
        expr: process_open_fds{job="cassmail"} / process_max_fds{job="cassmail"} > 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of open files"
          runbook: docs/manual/alerts.md#cassmailfiles

      - alert: CassmailRetentionStands
        expr: >-
          (max(cassmail_retention_last_pass_seconds) > 0)
          and (time() - max(cassmail_retention_last_pass_seconds) > 3 * 86400)
        labels: {severity: ticket}
        annotations:
          summary: "no node has finished a retention pass for three days"
          runbook: docs/manual/alerts.md#cassmailretentionstands

      - alert: CassmailClockDoubted
        expr: cassmail_clock_doubted == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "the clock of {{ $labels.instance }} seems wrong, so retention is paused"
          runbook: docs/manual/alerts.md#cassmailclockdoubted

      - alert: CassmailPanicked
        expr: increase(cassmail_panics_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "a task of {{ $labels.instance }} panicked; please report this bug"
          runbook: docs/manual/alerts.md#cassmailpanicked

      - alert: CassmailLogsDropped
        expr: increase(cassmail_log_lines_dropped_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} dropped {{ $value }} log lines"
          runbook: docs/manual/alerts.md#cassmaillogsdropped

      - alert: CassmailTraceStands
        expr: cassmail_trace_backlog > 10000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} unwritten events of the message trace"
          runbook: docs/manual/alerts.md#cassmailtracestands

      - alert: CassmailTraceLost
        expr: increase(cassmail_trace_events_total{outcome="dropped"}[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} dropped {{ $value }} events of the message trace"
          runbook: docs/manual/alerts.md#cassmailtracelost

      - alert: CassmailSenderHeld
        expr: cassmail_outbound_accounts_held > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} accounts may not send, their passwords were probably stolen"
          runbook: docs/manual/alerts.md#cassmailsenderheld

      - alert: CassmailOutboundBlocked
        expr: cassmail_outbound_unreachable == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} reaches no other server on port 25, so mail waits"
          runbook: docs/manual/alerts.md#cassmailoutboundblocked

      # Only where DANE was on. It is checked each hour, so one failed check is not enough.
      - alert: CassmailDaneOff
        expr: cassmail_outbound_dane == 0 and max_over_time(cassmail_outbound_dane[3d]) == 1
        for: 90m
        labels: {severity: ticket}
        annotations:
          summary: "the name server of {{ $labels.instance }} does not validate DNSSEC any more"
          runbook: docs/manual/alerts.md#cassmaildaneoff

      - alert: CassmailChecksFail
        expr: cassmail_inbound_failing > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot check all incoming mail: {{ $labels.part }} fails"
          runbook: docs/manual/alerts.md#cassmailchecksfail

      - alert: CassmailPartFails
        expr: cassmail_failing_parts > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "a part of {{ $labels.instance }} does not work, such as a web port or an LDAP server"
          runbook: docs/manual/alerts.md#cassmailpartfails

      - alert: CassmailKeyUnreadable
        expr: cassmail_outbound_keys_unreadable > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} sends mail unsigned, since it cannot read a signing key"
          runbook: docs/manual/alerts.md#cassmailkeyunreadable

      - alert: CassmailOutboundWaits
        expr: >-
          sum by (instance) (increase(cassmail_outbound_attempts_total{outcome="deferred"}[30m]))
          > 20 and
          sum by (instance) (increase(cassmail_outbound_attempts_total{outcome="deferred"}[30m]))
          > 0.8 * sum by (instance) (increase(cassmail_outbound_attempts_total[30m]))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "most of the mail from {{ $labels.instance }} to other servers waits"
          runbook: docs/manual/alerts.md#cassmailoutboundwaits

      - alert: CassmailOutboundRejected
        expr: >-
          sum by (instance) (increase(cassmail_outbound_attempts_total{outcome="rejected"}[1h]))
          > 20 and
          sum by (instance) (increase(cassmail_outbound_attempts_total{outcome="rejected"}[1h]))
          > 0.2 * sum by (instance) (increase(cassmail_outbound_attempts_total[1h]))
        labels: {severity: ticket}
        annotations:
          summary: "other servers rejected more than a fifth of the mail of {{ $labels.instance }}"
          runbook: docs/manual/alerts.md#cassmailoutboundrejected

      - alert: CassmailOutboundTwice
        expr: increase(cassmail_outbound_unanswered_total[1h]) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} may have sent {{ $value }} messages twice"
          runbook: docs/manual/alerts.md#cassmailoutboundtwice

      - alert: CassmailMailboxesFull
        expr: sum by (instance) (increase(cassmail_quota_refusals_total[6h])) > 50
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refused mail {{ $value }} times because of full mailboxes"
          runbook: docs/manual/alerts.md#cassmailmailboxesfull

      - alert: CassmailQuotaUnknown
        expr: sum by (instance) (increase(cassmail_quota_unknown_total[30m])) > 10
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not know the usage of mailboxes and accepts all mail"
          runbook: docs/manual/alerts.md#cassmailquotaunknown
