//! MD5-crypt, the `$1$` of crypt(5): the default of many systems until about 2010. It is verified
//! and never created.

use md5::{Digest, Md5};

use super::crypt64;

/// The order in which the digest is written.
const ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];

/// The last part of `$1$salt$...` for a password.
pub(super) fn md5_crypt(password: &[u8], salt: &[u8]) -> String {
    let mut digest = first(password, salt);
    for round in 0..1000 {
        let mut next = Md5::new();
        let (begin, end) = match round % 2 {
            0 => (&digest[..], password),
            _ => (password, &digest[..]),
        };
        next.update(begin);
        if round % 3 != 0 {
            next.update(salt);
        }
        if round % 7 != 0 {
            next.update(password);
        }
        next.update(end);
        digest = next.finalize().into();
    }
    crypt64::encode(&ORDER.map(|place| digest[place]))
}

/// The digest before the rounds.
fn first(password: &[u8], salt: &[u8]) -> [u8; 16] {
    let mut both = Md5::new();
    for part in [password, salt, password] {
        both.update(part);
    }
    let both: [u8; 16] = both.finalize().into();

    let mut digest = Md5::new();
    for part in [password, b"$1$", salt] {
        digest.update(part);
    }
    for piece in password.chunks(both.len()) {
        digest.update(&both[..piece.len()]);
    }

    // For each bit of the length, the lowest first.
    let mut length = password.len();
    while length > 0 {
        digest.update(if length % 2 == 1 {
            &[0]
        } else {
            &password[..1]
        });
        length /= 2;
    }
    digest.finalize().into()
}
