//! Changes the inputs of the corpus at random. Ordinary tests run them, without a special build.
//!
//! Coverage-guided fuzzing (`cargo xtask fuzz`) finds more. But the corpus contains what it found, and small changes of
//! these inputs detect most regressions.

/// More changes would leave too little of the original input.
const CHANGES_MAX: usize = 4;
/// The longest range that is removed, repeated or copied from another input.
const RANGE_BYTES_MAX: usize = 64;

/// Bytes that often reveal errors at limits, alone and in numbers of several bytes.
const EDGES: [u8; 8] = [0, 1, 2, 5, 0x7f, 0x80, 0xfe, 0xff];

/// A pseudorandom sequence that depends only on its seed.
pub struct Noise(u64);

impl Noise {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    fn next(&mut self) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    /// Returns a number below `bound`, which must not be 0.
    fn below(&mut self, bound: usize) -> usize {
        ((self.next() >> 32) % bound as u64) as usize
    }

    pub(crate) fn byte(&mut self) -> u8 {
        (self.next() >> 32) as u8
    }

    fn edge(&mut self) -> u8 {
        EDGES[self.below(EDGES.len())]
    }

    fn range(&mut self, length: usize) -> std::ops::Range<usize> {
        let begin = self.below(length + 1);
        let bytes = self.below(RANGE_BYTES_MAX.min(length - begin) + 1);
        begin..begin + bytes
    }
}

/// Returns a random input with a few random changes and at most `bytes_max` bytes.
///
/// # Panics
/// Panics if `inputs` is empty.
pub fn mutated(inputs: &[Vec<u8>], bytes_max: usize, noise: &mut Noise) -> Vec<u8> {
    let mut input = inputs[noise.below(inputs.len())].clone();
    for _ in 0..=noise.below(CHANGES_MAX) {
        change(&mut input, inputs, noise);
    }
    input.truncate(bytes_max);
    input
}

fn change(input: &mut Vec<u8>, inputs: &[Vec<u8>], noise: &mut Noise) {
    let at = noise.below(input.len() + 1);
    match noise.below(8) {
        0 => input.insert(at, noise.byte()),
        1 => input.insert(at, noise.edge()),
        2 => drop(input.drain(noise.range(input.len()))),
        3 => {
            let range = input[noise.range(input.len())].to_vec();
            input.splice(at..at, range);
        }
        4 => {
            let other = &inputs[noise.below(inputs.len())];
            let range = other[noise.range(other.len())].to_vec();
            input.splice(at..at, range);
        }
        5 => {
            let width = [2, 4, 8][noise.below(3)];
            let edge = noise.edge();
            input.iter_mut().skip(at).take(width).for_each(|byte| *byte = edge);
        }
        6 => input.iter_mut().skip(at).take(1).for_each(|byte| *byte = noise.edge()),
        _ => input
            .iter_mut()
            .skip(at)
            .take(1)
            .for_each(|byte| *byte ^= 1 << noise.below(8)),
    }
}
