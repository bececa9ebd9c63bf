//! Decides whether the members have about the same number of connections.

/// How far each member may be from the mean. The larger of the two distances counts.
#[derive(Clone, Copy, Debug)]
pub struct Tolerance {
    percent: u64,
    connections: u64,
}

impl Tolerance {
    /// Beyond it, members begin to move clients.
    pub const USUAL: Self = Self {
        percent: 10,
        connections: 10,
    };
    /// Within it, they stop.
    pub const AIM: Self = Self {
        percent: 3,
        connections: 1,
    };
    /// What `muster cluster balance` waits for.
    pub const EVEN: Self = Self {
        percent: 15,
        connections: 2,
    };
    /// Beyond it, operators are told.
    pub const HARMLESS: Self = Self {
        percent: 15,
        connections: 10,
    };

    /// Whether all counts are within this tolerance.
    pub fn holds(self, mut counts: impl Iterator<Item = u64> + Clone) -> bool {
        let mean = counts.clone().map(|count| count as f64).sum::<f64>() / counts.clone().count() as f64;
        let allowed = (mean * self.percent as f64 / 100.0).max(self.connections as f64);
        counts.all(|count| (count as f64 - mean).abs() <= allowed)
    }
}
