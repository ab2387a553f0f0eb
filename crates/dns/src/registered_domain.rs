//! Finds the registered domain of a name in the Public Suffix List.

/// The part of a name that its owner has registered, which DMARC calls the organizational domain
/// (RFC 7489 3.2). A public suffix is returned as it is.
// The list is megabytes of generic code, which each crate that calls `psl` compiles again.
#[inline(never)]
pub fn registered_domain(name: &str) -> &str {
    psl::domain_str(name).unwrap_or(name)
}
