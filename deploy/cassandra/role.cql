-- Put in two passwords of your own, and run this as a superuser.
-- Your own superuser. The role cassandra needs a majority of all replicas to log in, so it is of no
-- use when one of two data centers is lost. Without a password in quotes, this statement fails.
CREATE ROLE IF NOT EXISTS operator WITH PASSWORD = YOURS AND LOGIN = true AND SUPERUSER = true;
-- The role of cassmail.
CREATE ROLE cassmail WITH PASSWORD = 'SECRET' AND LOGIN = true;
-- How the nodes sync their commit logs, and how full their disks are.
GRANT SELECT ON KEYSPACE system_views TO cassmail;
-- When they were repaired.
GRANT SELECT ON KEYSPACE system_distributed TO cassmail;
-- Revoke this once the keyspace exists: its creator has all permissions on it.
GRANT CREATE ON ALL KEYSPACES TO cassmail;
