//! Creates argon2id hashes in the PHC string format.

use argon2::password_hash::phc::{Output, ParamsString, PasswordHash, Salt};
use argon2::{ARGON2ID_IDENT, Algorithm, Argon2, Block, Params, Version};

use super::{Memory, PasswordError};

/// Hashes a password with a new salt.
pub(super) fn hash(
    params: &Params,
    password: &[u8],
    memory: &mut Memory,
) -> Result<String, PasswordError> {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).map_err(not_hashed)?;
    let salt = Salt::new(&salt).map_err(not_hashed)?;

    let mut output = [0; Params::DEFAULT_OUTPUT_LEN];
    compute(
        Algorithm::Argon2id,
        params,
        password,
        &salt,
        &mut output,
        memory,
    )
    .map_err(not_hashed)?;

    let hash = PasswordHash {
        algorithm: ARGON2ID_IDENT,
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(params).map_err(not_hashed)?,
        salt: Some(salt),
        hash: Some(Output::new(&output).map_err(not_hashed)?),
    };
    Ok(hash.to_string())
}

fn not_hashed(error: impl std::fmt::Display) -> PasswordError {
    PasswordError::Hash(error.to_string())
}

/// Computes a hash in memory that is kept for the next one.
pub(super) fn compute(
    algorithm: Algorithm,
    params: &Params,
    password: &[u8],
    salt: &[u8],
    output: &mut [u8],
    memory: &mut Memory,
) -> argon2::Result<()> {
    let missing_blocks = params.block_count().saturating_sub(memory.len());
    memory
        .try_reserve_exact(missing_blocks)
        .map_err(|_| argon2::Error::OutOfMemory)?;
    memory.resize(params.block_count(), Block::new());
    // An imported hash may have needed more memory than those that are created here.
    memory.shrink_to_fit();
    Argon2::new(algorithm, Version::V0x13, params.clone())
        .hash_password_into_with_memory(password, salt, output, memory)
}

/// A hash in the PHC string format that no password matches, with the costs of a real one. It is
/// written and not computed: that would take as long as a login, at each start.
pub(super) fn decoy(params: &Params) -> String {
    let salt = "A".repeat(22);
    let hash = "A".repeat(43);
    let memory = params.m_cost();
    let passes = params.t_cost();
    let lanes = params.p_cost();
    format!("$argon2id$v=19$m={memory},t={passes},p={lanes}${salt}${hash}")
}
