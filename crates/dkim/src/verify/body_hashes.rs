//! Hashes a body once for each canonical form, however many signatures it has.

use aws_lc_rs::digest::Digest;

use super::Signature;
use crate::body::{BodyHash, Canonicalization};

/// Hashes a body while it passes.
#[derive(Debug, Default)]
pub struct BodyHasher(Vec<(Canonicalization, BodyHash)>);

/// The hashes and lengths of a complete body.
#[derive(Debug)]
pub struct BodyHashes(Vec<(Canonicalization, (Digest, u64))>);

impl BodyHasher {
    /// Hashes what this signature needs, too. Call it before the first piece.
    pub fn add(&mut self, signature: &Signature) {
        let form = signature.body_form;
        if self.0.iter().all(|(known, _)| *known != form) {
            self.0.push((form, BodyHash::new(form)));
        }
    }

    /// Takes the next piece of the body.
    pub fn feed(&mut self, piece: &[u8]) {
        for (_, hash) in &mut self.0 {
            hash.feed(piece);
        }
    }

    /// Ends the body.
    pub fn finish(self) -> BodyHashes {
        let hashes = self.0.into_iter();
        BodyHashes(hashes.map(|(form, hash)| (form, hash.finish())).collect())
    }
}

impl BodyHashes {
    pub(super) fn of(&self, form: Canonicalization) -> Option<&(Digest, u64)> {
        let found = self.0.iter().find(|(known, _)| *known == form);
        found.map(|(_, hash)| hash)
    }
}
