
# The settings for cassmail. Append them to the cassandra.yaml of each node: of two equal keys, the
# later one counts. Cassandra 4.1 does not start with the lines that are marked "since 5.0".
#
# They apply to all keyspaces, and some would stop Apache James. If cassmail is not alone, read
# "Share a cluster with other applications" in docs/manual/cassandra.md instead.
#
# Leave these as shipped:
# * request timeouts: cassmail waits a little longer than Cassandra, to learn each outcome
# * tombstone thresholds: its tables stay far below them
# * minimum_timestamp_fail_threshold and user_timestamps_enabled: cassmail sets the timestamp of
#   every write, and some are from 1970
# * data_disk_usage_percentage_fail_threshold: above it, Cassandra refuses removals, too
# * max_hint_window

# Data center and rack are in cassandra-rackdc.properties. A node that has run with another snitch
# must keep its names there: by default datacenter1 and rack1.
endpoint_snitch: GossipingPropertyFileSnitch

# Without logins, and for superusers, none of the limits below apply.
authenticator: PasswordAuthenticator
authorizer: CassandraAuthorizer

# The default, periodic, acknowledges a write up to ten seconds before it is on disk. The mode group
# is as safe as batch; set commitlog_sync_group_window: 5ms with it. With either, a node does not
# start with the period of the shipped file.
commitlog_sync: batch
commitlog_sync_period: 0ms

# Each write occupies a thread until it is on disk.
concurrent_writes: 128

# With the default of 1 MiB/s, the mail of a three-hour outage needs most of a day to arrive. Keep
# it below half of the link between data centers: 1MiB for 20 Mbit/s.
hinted_handoff_throttle: 10MiB

# Remove both lines if a data center has fewer than three nodes. A node does not start if the first
# is less than the second.
default_keyspace_rf: 3
minimum_replication_factor_fail_threshold: 3

# Guardrails against accidents.
simplestrategy_enabled: false  # since 5.0
allow_filtering_enabled: false
page_size_fail_threshold: 5000
partition_keys_in_select_fail_threshold: 50
in_select_cartesian_product_fail_threshold: 50
column_value_size_fail_threshold: 1MiB  # since 5.0
write_consistency_levels_disallowed: [ANY, ONE, LOCAL_ONE]
# Refuses writes from a clock that is more than a day ahead, except in batches.
maximum_timestamp_fail_threshold: 1d  # since 5.0

# When the disk of any node passes this, cassmail defers new mail (452).
data_disk_usage_percentage_warn_threshold: 80
# Set this to the space for the data, at most the size of its file system. Only then can cassmail
# show how full the disk is, and warn before mail stops.
# data_disk_usage_max_disk_size: 1800GiB

# With the shipped CASSANDRA_4, no data can expire after 19 January 2038, which matters if you keep
# the audit log for many years. Only for new clusters:
# storage_compatibility_mode: NONE  # since 5.0

# Prevents the start of a node that was down for longer than tombstones are kept, since it would
# bring back removed mail. The excluded tables keep tombstones for one to three days, and hold no
# mail that could come back; with them, a node that was down for a weekend would not start. The
# value is one text, and each name begins with the keyspace: change them if yours is not cassmail.
startup_checks:
  check_data_resurrection:
    enabled: true
    excluded_keyspaces: "cassmail_dev"
    excluded_tables: "cassmail.audit, cassmail.blob, cassmail.mbox_dir, cassmail.node,
      cassmail.outbound, cassmail.outbound_body, cassmail.outbound_cache, cassmail.outbound_due,
      cassmail.outbound_mark, cassmail.scrub_run, cassmail.scrub_suspect, cassmail.seen,
      cassmail.spool, cassmail.spool_mark, cassmail.trace_index, cassmail.trace_page,
      cassmail.usage, cassmail.worker"
