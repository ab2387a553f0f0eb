-- The account of a folder other than an INBOX, by which a scrub finds the mail of a removed one. An
-- INBOX gets the cell when its account gets the first other folder.
ALTER TABLE mbox_dir ADD IF NOT EXISTS account uuid static;

-- The ID under which a message first arrived, if it is a copy or was moved.
ALTER TABLE mbox ADD IF NOT EXISTS origin timeuuid;
