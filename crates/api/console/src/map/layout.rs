//! Lays out a directed graph in columns, by Sugiyama's method.
//!
//! A line that passes a column gets a slot of its own there, between the boxes. It bends only between columns, so it never runs
//! behind a box. The number of sweeps is fixed, and long lines from one box share their slots, so the time is bounded.

use std::collections::HashMap;

/// The height of a box.
pub(crate) const BOX_HEIGHT: f64 = 28.0;
/// The room that a box and a line need in a column.
const BOX_ROOM: f64 = BOX_HEIGHT + 16.0;
const LINE_ROOM: f64 = 10.0;
const SWEEPS: usize = 12;

/// An arrow from one box to another.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrow {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// Only arrows that look the same share a line.
    pub(crate) look: usize,
}

/// The middle of a box, or where a line passes a column.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Place {
    pub(crate) column: usize,
    pub(crate) y: f64,
}

#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) boxes: Vec<Place>,
    /// For each arrow, one place in each column from its start to its end.
    pub(crate) routes: Vec<Vec<Place>>,
    pub(crate) height: f64,
}

/// A box, or a part of a line.
struct Slot {
    place: Place,
    room: f64,
    /// The connected slots in the columns to the left and to the right.
    neighbours: [Vec<usize>; 2],
}

impl Slot {
    fn new(column: usize, room: f64) -> Self {
        Self {
            place: Place { column, y: 0.0 },
            room,
            neighbours: Default::default(),
        }
    }
}

/// Places `boxes` boxes so that the arrows point to the right, except those that close a cycle. No arrow may end at its start.
pub(crate) fn layout(boxes: usize, arrows: &[Arrow]) -> Layout {
    let columns = columns(boxes, arrows);
    let mut slots: Vec<_> = columns.iter().map(|column| Slot::new(*column, BOX_ROOM)).collect();
    let mut lanes = HashMap::new();
    let mut routes = Vec::new();
    for arrow in arrows {
        let is_back = columns[arrow.from] > columns[arrow.to];
        let (left, right) = if is_back {
            (arrow.to, arrow.from)
        } else {
            (arrow.from, arrow.to)
        };
        let mut route = vec![left];
        for column in columns[left] + 1..columns[right] {
            route.push(*lanes.entry((left, is_back, arrow.look, column)).or_insert_with(|| {
                slots.push(Slot::new(column, LINE_ROOM));
                slots.len() - 1
            }));
        }
        route.push(right);
        for step in route.windows(2) {
            if !slots[step[1]].neighbours[0].contains(&step[0]) {
                slots[step[1]].neighbours[0].push(step[0]);
                slots[step[0]].neighbours[1].push(step[1]);
            }
        }
        if is_back {
            route.reverse();
        }
        routes.push(route);
    }
    arrange(&mut slots);
    let top = slots
        .iter()
        .map(|slot| slot.place.y - slot.room / 2.0)
        .fold(f64::MAX, f64::min);
    let place = |slot: usize| Place {
        y: (slots[slot].place.y - top).round(),
        ..slots[slot].place
    };
    let bottoms = slots.iter().map(|slot| slot.place.y + slot.room / 2.0 - top);
    Layout {
        boxes: (0..boxes).map(place).collect(),
        routes: routes
            .into_iter()
            .map(|route| route.into_iter().map(place).collect())
            .collect(),
        height: bottoms.fold(0.0, f64::max).ceil(),
    }
}

/// The column of each box. Connected boxes are in different ones.
fn columns(boxes: usize, arrows: &[Arrow]) -> Vec<usize> {
    // Orders the boxes so that few arrows point back: first those at which no arrow ends, otherwise the one with the most starts.
    let (mut order, mut is_placed) = (Vec::new(), vec![false; boxes]);
    for _ in 0..boxes {
        let mut degrees = vec![(0_i64, 0_i64); boxes];
        for arrow in arrows
            .iter()
            .filter(|arrow| !is_placed[arrow.from] && !is_placed[arrow.to])
        {
            degrees[arrow.from].0 += 1;
            degrees[arrow.to].1 += 1;
        }
        let rank = |place: &usize| (degrees[*place].1 > 0, degrees[*place].1 - degrees[*place].0);
        if let Some(next) = (0..boxes).filter(|place| !is_placed[*place]).min_by_key(rank) {
            is_placed[next] = true;
            order.push(next);
        }
    }
    let others = |place: usize| {
        let ends = arrows
            .iter()
            .flat_map(|arrow| [(arrow.from, arrow.to), (arrow.to, arrow.from)]);
        ends.filter(move |(own, _)| *own == place).map(|(_, other)| other)
    };
    let mut placed: Vec<Option<usize>> = vec![None; boxes];
    for place in &order {
        let after = others(*place).filter_map(|other| placed[other]).max();
        placed[*place] = Some(after.map_or(0, |column| column + 1));
    }
    let mut columns: Vec<usize> = placed.into_iter().flatten().collect();
    // A box with more lines on its right than on its left moves right, which shortens them.
    for place in order.into_iter().rev() {
        let (right, left): (Vec<_>, Vec<_>) = others(place)
            .map(|other| columns[other])
            .partition(|other| *other > columns[place]);
        if let Some(nearest) = right.iter().min().filter(|_| right.len() > left.len()) {
            columns[place] = nearest - 1;
        }
    }
    columns
}

/// Moves each slot near to its neighbours, in sweeps from the left and from the right. This removes most crossings.
fn arrange(slots: &mut [Slot]) {
    let count = slots.iter().map(|slot| slot.place.column + 1).max().unwrap_or(0);
    let mut columns = vec![Vec::new(); count];
    for (number, slot) in slots.iter().enumerate() {
        columns[slot.place.column].push(number);
    }
    for sweep in 0..SWEEPS {
        for column in &mut columns {
            let wish = |number: &usize| {
                let (slot, near) = (&slots[*number], &slots[*number].neighbours[sweep % 2]);
                let sum: f64 = near.iter().map(|other| slots[*other].place.y).sum();
                (
                    *number,
                    if near.is_empty() {
                        slot.place.y
                    } else {
                        sum / near.len() as f64
                    },
                )
            };
            let mut wishes: Vec<_> = column.iter().map(wish).collect();
            wishes.sort_by(|one, other| one.1.total_cmp(&other.1));
            *column = wishes.iter().map(|(number, _)| *number).collect();
            stack(slots, &wishes);
        }
        columns.reverse();
    }
}

/// Puts the slots of a column as near to the wished heights as their order and their room allow (isotonic regression).
fn stack(slots: &mut [Slot], wishes: &[(usize, f64)]) {
    // Runs of slots that touch each other: their number, and how far they are moved from a tight stack.
    let mut runs: Vec<(usize, f64)> = Vec::new();
    let mut top = 0.0;
    for (number, wish) in wishes {
        let slot = &mut slots[*number];
        slot.place.y = top + slot.room / 2.0;
        top += slot.room;
        let (mut count, mut shift) = (1, wish - slot.place.y);
        while let Some((more, other)) = runs.last().copied().filter(|(_, other)| *other > shift) {
            runs.pop();
            shift = (shift * count as f64 + other * more as f64) / (count + more) as f64;
            count += more;
        }
        runs.push((count, shift));
    }
    let shifts = runs
        .into_iter()
        .flat_map(|(count, shift)| std::iter::repeat_n(shift, count));
    for ((number, _), shift) in wishes.iter().zip(shifts) {
        slots[*number].place.y += shift;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrows(pairs: impl IntoIterator<Item = (usize, usize)>) -> Vec<Arrow> {
        let pairs = pairs.into_iter().filter(|(from, to)| from != to);
        pairs.map(|(from, to)| Arrow { from, to, look: to % 2 }).collect()
    }

    #[test]
    fn each_box_is_right_of_those_that_point_to_it() {
        let found = layout(4, &arrows([(0, 1), (1, 2), (0, 2), (3, 2)]));
        let columns: Vec<_> = found.boxes.iter().map(|place| place.column).collect();
        assert_eq!(columns, [0, 1, 2, 1]);
    }

    #[test]
    fn lines_that_need_not_cross_do_not() {
        let found = layout(6, &arrows([(0, 5), (1, 4), (2, 3)]));
        assert!(found.routes.iter().all(|route| route[0].y == route[1].y), "{found:?}");
    }

    #[test]
    fn no_line_and_no_box_touches_another_box_in_sparse_cyclic_and_complete_graphs() {
        for (boxes, every) in [(5, 2), (20, 7), (60, 41), (60, 13), (60, 1)] {
            let all = (0..boxes * boxes).filter(|pair| (pair * 7_919 + pair / 3) % every == 0);
            let arrows = arrows(all.map(|pair| (pair / boxes, pair % boxes)));
            let found = layout(boxes, &arrows);
            let mut columns = vec![Vec::new(); boxes];
            found.boxes.iter().for_each(|place| columns[place.column].push(place.y));
            let near = |place: &Place, room: f64| {
                columns[place.column]
                    .iter()
                    .filter(|y| (*y - place.y).abs() <= room)
                    .count()
            };
            assert!(found.boxes.iter().all(|place| near(place, BOX_HEIGHT) == 1));
            for (arrow, route) in arrows.iter().zip(&found.routes) {
                let (first, last) = (route[0], route[route.len() - 1]);
                assert_eq!((first, last), (found.boxes[arrow.from], found.boxes[arrow.to]));
                assert!(
                    route
                        .windows(2)
                        .all(|step| step[0].column.abs_diff(step[1].column) == 1)
                );
                let passed = &route[1..route.len() - 1];
                assert!(passed.iter().all(|place| near(place, BOX_HEIGHT / 2.0 + 4.0) == 0));
            }
        }
    }
}
