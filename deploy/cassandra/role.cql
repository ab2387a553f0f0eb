-- Run this as a superuser.
-- Your own superuser, who can log in once you have set a password. The role cassandra needs a
-- majority of all replicas for its login, which one of two data centers does not have.
CREATE ROLE IF NOT EXISTS operator WITH LOGIN = true AND SUPERUSER = true;
-- The role of cassmail. Put in a password of your own.
CREATE ROLE cassmail WITH PASSWORD = 'SECRET' AND LOGIN = true;
-- How the nodes sync their commit logs, and how full their disks are.
GRANT SELECT ON KEYSPACE system_views TO cassmail;
-- When they were repaired.
GRANT SELECT ON KEYSPACE system_distributed TO cassmail;
-- Revoke this once the keyspace exists: its creator has all permissions on it.
GRANT CREATE ON ALL KEYSPACES TO cassmail;
