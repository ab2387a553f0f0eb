//! Mutates seeds into inputs that no author of a test would write.

use cassmail_mail::Random;

/// Bytes of an input, at most; longer ones would be too slow.
const MAX_INPUT_SIZE: usize = 4096;

/// Numbers at the limits of integer types and counters.
const NUMBERS: [&[u8]; 10] = [
    b"0",
    b"1",
    b"-1",
    b"255",
    b"65536",
    b"2147483648",
    b"4294967295",
    b"9223372036854775808",
    b"18446744073709551615",
    b"00000000000000000000000000001",
];

/// Changes a seed in one to eight places.
pub(crate) fn mutated(random: &mut Random, corpus: &[Vec<u8>], words: &[&[u8]]) -> Vec<u8> {
    let mut input = random.choose(corpus).cloned().unwrap_or_default();
    for _ in 0..=random.below(8) {
        change(random, &mut input, corpus, words);
    }
    input.truncate(MAX_INPUT_SIZE);
    input
}

fn change(random: &mut Random, input: &mut Vec<u8>, corpus: &[Vec<u8>], words: &[&[u8]]) {
    match random.below(12) {
        0 => flip(random, input),
        1 => overwrite(random, input),
        2 => input.truncate(random.below(input.len() + 1)),
        3 => remove(random, input),
        4 => repeat(random, input),
        5 => splice(random, input, corpus),
        6 => swap_lines(random, input),
        7 => insert(random, input, &NUMBERS),
        _ => insert(random, input, words),
    }
}

fn flip(random: &mut Random, input: &mut [u8]) {
    let at = random.below(input.len());
    if let Some(byte) = input.get_mut(at) {
        *byte ^= 1 << random.below(8);
    }
}

fn overwrite(random: &mut Random, input: &mut [u8]) {
    const ODD: [u8; 12] = [
        0, b'\t', b'\n', b'\r', 0x16, b' ', b'"', b'.', b'\\', 0x7f, 0x80, 0xff,
    ];
    let at = random.below(input.len());
    if let Some(byte) = input.get_mut(at) {
        *byte = ODD[random.below(ODD.len())];
    }
}

/// A random range, mostly a short one.
fn range(random: &mut Random, length: usize) -> std::ops::Range<usize> {
    let from = random.below(length + 1);
    let max_length = if random.once_in(4) { length } else { 16 };
    let to = from + random.below(max_length.min(length - from) + 1);
    from..to
}

fn remove(random: &mut Random, input: &mut Vec<u8>) {
    let range = range(random, input.len());
    input.drain(range);
}

fn repeat(random: &mut Random, input: &mut Vec<u8>) {
    let range = range(random, input.len());
    let at = range.end;
    let times = if random.once_in(4) { 64 } else { 2 };
    let piece = input[range].repeat(random.below(times) + 1);
    input.splice(at..at, piece.into_iter().take(MAX_INPUT_SIZE));
}

fn splice(random: &mut Random, input: &mut Vec<u8>, corpus: &[Vec<u8>]) {
    let Some(other) = random.choose(corpus) else {
        return;
    };
    let piece = other[range(random, other.len())].to_vec();
    let into = range(random, input.len());
    input.splice(into, piece);
}

fn swap_lines(random: &mut Random, input: &mut Vec<u8>) {
    let mut lines: Vec<&[u8]> = input.split_inclusive(|&byte| byte == b'\n').collect();
    let (one, other) = (random.below(lines.len()), random.below(lines.len()));
    if !lines.is_empty() {
        lines.swap(one, other);
    }
    *input = lines.concat();
}

fn insert(random: &mut Random, input: &mut Vec<u8>, words: &[&[u8]]) {
    if let Some(word) = random.choose(words) {
        let at = random.below(input.len() + 1);
        input.splice(at..at, word.iter().copied());
    }
}
