-- The role of cassmail. Put in a password of your own, and run this as a superuser.
CREATE ROLE cassmail WITH PASSWORD = 'SECRET' AND LOGIN = true;
-- How the nodes sync their commit logs, and how full their disks are.
GRANT SELECT ON KEYSPACE system_views TO cassmail;
-- When they were repaired.
GRANT SELECT ON KEYSPACE system_distributed TO cassmail;
-- Revoke this once the keyspace exists: its creator has all permissions on it.
GRANT CREATE ON ALL KEYSPACES TO cassmail;
