//! The limits that bound memory and time for any message. Together they keep a filter below
//! 4 MiB. No limit changes the bytes of a message, or makes one unreachable.

/// Maximum number of parts around a part, as in Dovecot: each line that may be a delimiter is
/// compared with all of their boundaries, and callers walk a structure by recursion.
pub(super) const MAX_DEPTH: usize = 99;

/// Maximum number of parts in a structure, including the message itself: each takes up to 1 KiB,
/// besides its fields.
pub(super) const MAX_PARTS: usize = 1000;

/// Maximum number of bytes of one field that are in memory. This is enough for 2,000 addresses.
pub(super) const MAX_FIELD_SIZE: usize = 64 * 1024;

/// Maximum length of the name of a field, in bytes: it has to fit into a line (RFC 5322 2.1.1).
pub(super) const MAX_NAME_LENGTH: usize = 998;

/// Maximum length of a boundary, in bytes. RFC 2046 5.1.1 allows 70, but some programs send more;
/// with four hyphens, this many fill a line (RFC 5322 2.1.1).
pub(super) const MAX_BOUNDARY_LENGTH: usize = 994;

/// Maximum length of a type, subtype, transfer encoding or charset, in bytes: each part has them,
/// also when its other fields no longer fit. The longest registered subtype has less than 100.
pub(super) const MAX_TOKEN_LENGTH: usize = 127;

/// Maximum number of parameters of one field: they are sorted in memory. The longest file name
/// takes about 50 continuations.
pub(super) const MAX_PARAMETERS: usize = 256;

/// Maximum memory for all envelopes of a structure, in bytes: about 3,000 addresses.
pub(super) const MAX_ENVELOPES_SIZE: usize = 512 * 1024;

/// Maximum memory for the `Content-` fields of all parts, in bytes: enough for [`MAX_PARTS`]
/// attachments with their names.
pub(super) const MAX_PART_FIELDS_SIZE: usize = 512 * 1024;
