-- The IDs of the keys in a node's store.mail_key_file, four bytes each (see mail/current_key.rs).
ALTER TABLE node ADD IF NOT EXISTS key_ids blob;
