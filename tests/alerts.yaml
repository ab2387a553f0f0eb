# When the alerts of deploy/prometheus-rules.yaml fire, for promtool of Prometheus:
#
#     promtool test rules tests/alerts.yaml
rule_files:
  - ../deploy/prometheus-rules.yaml
evaluation_interval: 10m

tests:
  # A company that gets no mail at weekends: day 0 is a Monday.
  - interval: 10m
    input_series:
      - series: cassmail_messages_total{outcome="ok",instance="mx"}
        # Five days of mail, two without, twice; then mail stops on a Monday.
        values: 0+60x719 43140x288 43140+60x720 86340x288 86340x100
    alert_rule_test:
      - eval_time: 12d12h
        alertname: CassmailNoMail
        exp_alerts: []
      - eval_time: 14d12h
        alertname: CassmailNoMail
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "no mail received for an hour, unlike at the same time last week"
              runbook: docs/manual/alerts.md#cassmailnomail

  # A clock that is corrected soon after the start wakes nobody.
  - interval: 1m
    input_series:
      - series: cassmail_clock_doubted{instance="corrected"}
        values: 1x5 0x60
      - series: cassmail_clock_doubted{instance="wrong"}
        values: 1x60
    alert_rule_test:
      - eval_time: 30m
        alertname: CassmailClockDoubted
        exp_alerts:
          - exp_labels: {severity: ticket, instance: wrong}
            exp_annotations:
              summary: "the clock of wrong seems wrong, so retention is paused"
              runbook: docs/manual/alerts.md#cassmailclockdoubted

  # The last pass ended at second 1, and none since; where retention is off there is none.
  - interval: 1h
    input_series:
      - series: cassmail_retention_last_pass_seconds{instance="mx"}
        values: 1x100
    alert_rule_test:
      - eval_time: 71h
        alertname: CassmailRetentionStands
        exp_alerts: []
      - eval_time: 73h
        alertname: CassmailRetentionStands
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "no node has finished a retention pass for three days"
              runbook: docs/manual/alerts.md#cassmailretentionstands
  - interval: 1h
    input_series:
      - series: cassmail_retention_last_pass_seconds{instance="mx"}
        values: 0x100
    alert_rule_test:
      - eval_time: 99h
        alertname: CassmailRetentionStands
        exp_alerts: []

  # A burst of large sessions is no alert; an hour of much memory is one.
  - interval: 1m
    input_series:
      - series: process_resident_memory_bytes{job="cassmail",instance="burst"}
        values: 1e8x60 2e9x20 1e8x60
      - series: process_resident_memory_bytes{job="cassmail",instance="grown"}
        values: 1e8x20 2147483648x120
    alert_rule_test:
      - eval_time: 130m
        alertname: CassmailMemory
        exp_alerts:
          - exp_labels: {severity: ticket, instance: grown, job: cassmail}
            exp_annotations:
              summary: "grown has used 2GiB of memory for an hour"
              runbook: docs/manual/alerts.md#cassmailmemory

  # An order that works at its second retry is no alert.
  - interval: 1m
    input_series:
      - series: cassmail_acme_failing_names{instance="retried"}
        values: 0x60 1x75 0x10
      - series: cassmail_acme_failing_names{instance="closed"}
        values: 3x145
    alert_rule_test:
      - eval_time: 130m
        alertname: CassmailCertificateOrders
        exp_alerts:
          - exp_labels: {severity: ticket, instance: closed}
            exp_annotations:
              summary: "closed gets no new certificate for 3 of its names"
              runbook: docs/manual/alerts.md#cassmailcertificateorders

  # A certificate warns 14 days before its end, a list only after it, and an unused setting never.
  - interval: 1m
    input_series:
      - series: cassmail_tls_client_not_after_seconds{setting="client_certificate",instance="mx"}
        values: 1213200x130
      - series: cassmail_tls_client_not_after_seconds{setting="client_crl",instance="mx"}
        values: 3600x130
      - series: cassmail_tls_client_not_after_seconds{setting="client_ca",instance="plain"}
        values: 0x130
      - series: cassmail_tls_client_not_after_seconds{setting="client_crl",instance="plain"}
        values: 0x130
    alert_rule_test:
      - eval_time: 30m
        alertname: CassmailClientCertificateEnds
      - eval_time: 30m
        alertname: CassmailRevocationListOverdue
      - eval_time: 120m
        alertname: CassmailClientCertificateEnds
        exp_alerts:
          - exp_labels: {severity: ticket, instance: mx, setting: client_certificate}
            exp_annotations:
              summary: "client_certificate of mx expires within 14 days"
              runbook: docs/manual/alerts.md#cassmailclientcertificateends
      - eval_time: 120m
        alertname: CassmailRevocationListOverdue
        exp_alerts:
          - exp_labels: {severity: ticket, instance: mx, setting: client_crl}
            exp_annotations:
              summary: "a revocation list of mx is overdue"
              runbook: docs/manual/alerts.md#cassmailrevocationlistoverdue

  # A few dead servers are usual; when most mail waits, somebody should look.
  - interval: 1m
    input_series:
      - series: cassmail_outbound_attempts_total{outcome="deferred",instance="usual"}
        values: 0+1x120
      - series: cassmail_outbound_attempts_total{outcome="sent",instance="usual"}
        values: 0+9x120
      - series: cassmail_outbound_attempts_total{outcome="deferred",instance="limited"}
        values: 0+9x120
      - series: cassmail_outbound_attempts_total{outcome="sent",instance="limited"}
        values: 0+1x120
    alert_rule_test:
      - eval_time: 110m
        alertname: CassmailOutboundWaits
        exp_alerts:
          - exp_labels: {severity: ticket, instance: limited}
            exp_annotations:
              summary: "most of the mail from limited to other servers waits"
              runbook: docs/manual/alerts.md#cassmailoutboundwaits

  # A signing key that cannot be read is a ticket at once.
  - interval: 1m
    input_series:
      - series: cassmail_outbound_keys_unreadable{instance="a"}
        values: 0x5 1x5
    alert_rule_test:
      - eval_time: 4m
        alertname: CassmailKeyUnreadable
        exp_alerts: []
      - eval_time: 10m
        alertname: CassmailKeyUnreadable
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: "a sends mail unsigned, since it cannot read a signing key"
              runbook: docs/manual/alerts.md#cassmailkeyunreadable

  # DANE that goes off is a ticket, unless it was never on or was off for one check only.
  - interval: 10m
    input_series:
      - series: cassmail_outbound_dane{instance="never"}
        values: 0x600
      - series: cassmail_outbound_dane{instance="restarted"}
        values: 1x60 0x6 1x600
      - series: cassmail_outbound_dane{instance="lost"}
        values: 1x60 0x600
    alert_rule_test:
      - eval_time: 11h
        alertname: CassmailDaneOff
        exp_alerts: []
      - eval_time: 13h
        alertname: CassmailDaneOff
        exp_alerts:
          - exp_labels: {severity: ticket, instance: lost}
            exp_annotations:
              summary: "the name server of lost does not validate DNSSEC any more"
              runbook: docs/manual/alerts.md#cassmaildaneoff
      - eval_time: 84h
        alertname: CassmailDaneOff
        exp_alerts: []
