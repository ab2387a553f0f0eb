-- Whether the first account of an address still has that address, so that mail and logins need not
-- read the address row (see directory/address_mark.rs).
ALTER TABLE mbox_dir ADD IF NOT EXISTS address_mark tinyint static;
