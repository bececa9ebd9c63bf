//! Writes long lists of which little changes between two requests.
//!
//! A list is cut into pieces of about [`ITEMS_PER_PIECE`] items. Each piece is encoded and compressed once, into deflate blocks that refer to
//! nothing before them. So pieces can be joined to one gzip stream, and a change costs the encoding of one piece.

use bytes::Bytes;
use flate2::write::DeflateEncoder;
use flate2::{Compression, Crc, Decompress, FlushDecompress};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Write;
use std::sync::{Arc, Weak};

/// Smaller pieces compress worse.
const ITEMS_PER_PIECE: u64 = 32;
/// Limit on the compressed bytes that are kept. A list of 50,000 instances has about 3 MB.
const KEPT_BYTES_MAX: usize = 64 << 20;
/// The head of a gzip stream without a name and a time (RFC 1952), and an empty last block.
const GZIP_HEAD: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
const LAST_BLOCK: [u8; 2] = [3, 0];

/// The text around and between the items of a list. Each part is shorter than 64 KiB.
pub struct Frame<'a> {
    pub head: &'a str,
    pub separator: &'a str,
    pub tail: &'a str,
}

/// The pieces of the lists of immutable items `T`, in the formats `F`.
pub struct Pieces<F, T: ?Sized>(Mutex<Kept<F, T>>);

struct Kept<F, T: ?Sized> {
    /// By the format and the addresses of the items.
    pieces: HashMap<(F, Vec<usize>), Arc<Piece<T>>>,
    bytes: usize,
    bytes_after_sweep: usize,
}

struct Piece<T: ?Sized> {
    /// While these exist, no other item gets their addresses.
    items: Vec<Weak<T>>,
    deflated: Box<[u8]>,
    /// The checksum and the length of the text.
    text: Crc,
}

impl<F, T: ?Sized> Default for Pieces<F, T> {
    fn default() -> Self {
        Self(Mutex::new(Kept {
            pieces: HashMap::new(),
            bytes: 0,
            bytes_after_sweep: 0,
        }))
    }
}

impl<F: Copy + Eq + Hash, T: ?Sized> Pieces<F, T> {
    /// Returns a list, as gzip if `is_gzip`. Each item comes with its name, which decides where a piece ends, so that a new item leaves the
    /// other pieces as they are. What `encode` appends may depend only on the item and on `format`, and can be nothing.
    pub fn write(
        &self,
        format: F,
        is_gzip: bool,
        frame: &Frame<'_>,
        items: &[(&str, &Arc<T>)],
        encode: impl Fn(&T, &mut Vec<u8>),
    ) -> Bytes {
        let mut kept = self.0.lock();
        let mut pieces = Vec::new();
        for items in items.split_inclusive(|(name, _)| ends_piece(name)) {
            let addresses = items.iter().map(|(_, item)| Arc::as_ptr(item).addr()).collect();
            let Kept { pieces: all, bytes, .. } = &mut *kept;
            let piece = all.entry((format, addresses)).or_insert_with(|| {
                let piece = Piece::of(items, frame.separator, &encode);
                *bytes += piece.size();
                Arc::new(piece)
            });
            pieces.extend((piece.text.amount() > 0).then(|| piece.clone()));
        }
        kept.sweep();
        drop(kept);
        match is_gzip {
            true => gzip(frame, &pieces),
            false => plain(frame, &pieces),
        }
    }
}

impl<F, T: ?Sized> Kept<F, T> {
    /// Drops the pieces with an item that is gone, and those beyond the limit, whenever the pieces have grown by half.
    fn sweep(&mut self) {
        if self.bytes <= self.bytes_after_sweep * 3 / 2 {
            return;
        }
        self.bytes = 0;
        self.pieces.retain(|_, piece| {
            let is_kept = self.bytes < KEPT_BYTES_MAX && piece.items.iter().all(|item| item.strong_count() > 0);
            self.bytes += if is_kept { piece.size() } else { 0 };
            is_kept
        });
        self.bytes_after_sweep = self.bytes;
    }
}

impl<T: ?Sized> Piece<T> {
    fn of(items: &[(&str, &Arc<T>)], separator: &str, encode: impl Fn(&T, &mut Vec<u8>)) -> Self {
        let mut all = Vec::new();
        for (_, item) in items {
            let before = all.len();
            all.extend_from_slice(if before > 0 { separator.as_bytes() } else { b"" });
            let start = all.len();
            encode(item, &mut all);
            if all.len() == start {
                all.truncate(before);
            }
        }
        let (mut encoder, mut text) = (DeflateEncoder::new(Vec::new(), Compression::fast()), Crc::new());
        // The flush ends at the end of a byte, and with a block that is not the last one.
        encoder
            .write_all(&all)
            .and_then(|()| encoder.flush())
            .expect("a vector takes all bytes");
        text.update(&all);
        Self {
            items: items.iter().map(|(_, item)| Arc::downgrade(item)).collect(),
            deflated: encoder.get_ref().as_slice().into(),
            text,
        }
    }

    /// About the bytes of its memory. A weak reference keeps the allocation of its item.
    fn size(&self) -> usize {
        self.deflated.len() + 256 * self.items.len()
    }
}

fn ends_piece(name: &str) -> bool {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    hasher.finish().is_multiple_of(ITEMS_PER_PIECE)
}

fn gzip<T: ?Sized>(frame: &Frame<'_>, pieces: &[Arc<Piece<T>>]) -> Bytes {
    let (mut out, mut text) = (GZIP_HEAD.to_vec(), Crc::new());
    out.reserve(pieces.iter().map(|piece| piece.deflated.len() + 8).sum::<usize>() + 1_024);
    put_stored(frame.head, &mut out, &mut text);
    for (place, piece) in pieces.iter().enumerate() {
        if place > 0 {
            put_stored(frame.separator, &mut out, &mut text);
        }
        out.extend_from_slice(&piece.deflated);
        text.combine(&piece.text);
    }
    put_stored(frame.tail, &mut out, &mut text);
    out.extend(
        LAST_BLOCK
            .into_iter()
            .chain(text.sum().to_le_bytes())
            .chain(text.amount().to_le_bytes()),
    );
    out.into()
}

/// Appends a deflate block without compression (RFC 1951, 3.2.4).
fn put_stored(part: &str, out: &mut Vec<u8>, text: &mut Crc) {
    let length = u16::try_from(part.len()).expect("the parts of a frame are short");
    out.push(0);
    out.extend(length.to_le_bytes().into_iter().chain((!length).to_le_bytes()));
    out.extend_from_slice(part.as_bytes());
    text.update(part.as_bytes());
}

fn plain<T: ?Sized>(frame: &Frame<'_>, pieces: &[Arc<Piece<T>>]) -> Bytes {
    let bytes: usize = pieces
        .iter()
        .map(|piece| piece.text.amount() as usize + frame.separator.len())
        .sum();
    let mut out = vec![0; frame.head.len() + bytes + frame.tail.len()];
    let (mut rest, mut inflater) = (&mut out[..], Decompress::new(false));
    rest.write_all(frame.head.as_bytes()).expect("there is room");
    for (place, piece) in pieces.iter().enumerate() {
        if place > 0 {
            rest.write_all(frame.separator.as_bytes()).expect("there is room");
        }
        let text = rest
            .split_off_mut(..piece.text.amount() as usize)
            .expect("there is room");
        inflater.reset(false);
        inflater
            .decompress(&piece.deflated, text, FlushDecompress::Sync)
            .expect("this node has compressed the piece");
    }
    rest.write_all(frame.tail.as_bytes()).expect("there is room");
    let unused = rest.len();
    out.truncate(out.len() - unused);
    out.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::collections::BTreeMap;
    use std::io::Read;

    const FRAME: Frame<'_> = Frame {
        head: "[",
        separator: ",",
        tail: "]",
    };

    /// Checks the list in both encodings, and returns how many items were encoded.
    fn check(pieces: &Pieces<(), str>, all: &BTreeMap<String, Arc<str>>) -> usize {
        let (items, encoded) = (
            Vec::from_iter(all.iter().map(|(name, item)| (&**name, item))),
            Cell::new(0),
        );
        let encode = |item: &str, out: &mut Vec<u8>| {
            encoded.update(|count| count + 1);
            out.extend_from_slice(item.as_bytes());
        };
        let texts = Vec::from_iter(all.values().map(|it| &**it).filter(|it| !it.is_empty()));
        let (expected, mut unpacked) = (format!("[{}]", texts.join(",")), String::new());
        let packed = pieces.write((), true, &FRAME, &items, encode);
        flate2::read::GzDecoder::new(&packed[..])
            .read_to_string(&mut unpacked)
            .unwrap();
        assert!(unpacked == expected && pieces.write((), false, &FRAME, &items, encode) == expected);
        encoded.get()
    }

    #[test]
    fn a_list_stays_right_under_changes_of_which_each_encodes_few_items_and_leaves_no_memory() {
        let (pieces, mut all) = (Pieces::default(), BTreeMap::new());
        assert_eq!(check(&pieces, &all), 0);
        let text = |number: usize| Arc::from(number.to_string().repeat(number % 5 * (number % 900)));
        all.extend((0..600).map(|number| (format!("s{number}"), text(number))));
        assert_eq!((check(&pieces, &all), check(&pieces, &all)), (600, 0));
        let bytes = pieces.0.lock().bytes;
        for turn in 0..60 {
            let name = format!("s{}", turn * 7_919 % 700);
            match turn % 4 {
                0 => drop(all.remove(&name)),
                _ => drop(all.insert(name, text(turn))),
            }
            assert!(check(&pieces, &all) < 300);
        }
        assert!(pieces.0.lock().bytes < 3 * bytes);
    }
}
