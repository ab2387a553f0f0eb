-- The last edit of each setting, next to the cell that has its whole record: so changes of
-- different settings never undo each other (see directory/record_cells.rs). Only single elements
-- are written, since a whole map would leave a tombstone. Those of an account are next to its copy.
ALTER TABLE mbox_dir ADD IF NOT EXISTS edits map<text, blob> static;
ALTER TABLE address ADD IF NOT EXISTS edits map<text, blob>;
ALTER TABLE domain ADD IF NOT EXISTS edits map<text, blob>;
ALTER TABLE admin ADD IF NOT EXISTS edits map<text, blob>;
ALTER TABLE worker ADD IF NOT EXISTS edits map<text, blob>;
