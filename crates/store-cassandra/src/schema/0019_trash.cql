-- Messages that their owners have removed, in the partition key of their rows, so that the move is
-- one mutation. `entry` is the row with its times. No time to live: a purge drops the body, too.
CREATE TABLE IF NOT EXISTS mbox_trash (
    uid uuid, bucket timeuuid, id timeuuid, entry blob,
    PRIMARY KEY ((uid, bucket), id))
  WITH CLUSTERING ORDER BY (id ASC)
  AND compaction = {'class': 'UnifiedCompactionStrategy', 'scaling_parameters': 'L4'}
  AND compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 4}
  AND gc_grace_seconds = 864000;

-- The buckets with trash that expires on a day. `used` is there for its write time.
CREATE TABLE IF NOT EXISTS trash_dir (
    uid uuid, day bigint, bucket timeuuid, used boolean,
    PRIMARY KEY (uid, day, bucket))
  WITH compaction = {'class': 'UnifiedCompactionStrategy', 'scaling_parameters': 'L4'}
  AND compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 4}
  AND gc_grace_seconds = 864000;
