//! Signatures of whole messages, verified by a short implementation of the RFC and by other
//! programs; and the verification of incoming mail.

mod beside_dkimpy;
mod changes;
mod explained;
mod keys;
mod messages;
mod programs;
mod properties;
mod verifier;
mod verifying;
