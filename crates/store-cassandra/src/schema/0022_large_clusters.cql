-- Whether the first account of an address still has that address, so that mail and logins need not
-- read the address row (see directory/address_mark.rs).
ALTER TABLE mbox_dir ADD IF NOT EXISTS address_mark bigint static;

-- The rows of `trace_index`, with 16 parts in each partition: a batch is written by 16 requests
-- instead of 257. It takes the place of that table when the upgrade is finished.
-- With a shorter grace period, each installation would have to name it in cassandra.yaml.
CREATE TABLE IF NOT EXISTS trace_group (
  hour bigint, shard smallint, part smallint, id timeuuid, oldest timeuuid, newest timeuuid,
  pairs blob,
  PRIMARY KEY ((hour, shard), part, id))
  WITH CLUSTERING ORDER BY (part ASC, id DESC)
  AND compaction = {'class': 'TimeWindowCompactionStrategy',
    'compaction_window_unit': 'HOURS', 'compaction_window_size': 12}
  AND default_time_to_live = 1209600
  AND gc_grace_seconds = 864000;

-- Which aliases and accounts pass mail on to an address. A row is written before the record that it
-- stands for, and only a scrub deletes it, so readers check it (see directory/target_index.rs).
CREATE TABLE IF NOT EXISTS address_by_target (
  domain text, shard smallint, target text, referrer text, is_account boolean,
  PRIMARY KEY ((domain, shard), target, referrer))
  WITH compaction = {'class': 'UnifiedCompactionStrategy', 'scaling_parameters': 'L10'}
  AND compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 4}
  AND gc_grace_seconds = 864000;
