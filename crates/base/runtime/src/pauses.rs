//! Detects pauses: times in which tasks did not run, because the process was suspended, had used up its CPU limit, or was overloaded.
//!
//! A pause lasts from the time when a periodic timer is due until the timer's task runs. So it is measured too short by up to one period.
//! After a pause, tasks wake in any order. An overdue timer therefore counts as a pause that lasts until now.

use crate::clock::Clock;
use crate::tasks::Tasks;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// The number of pauses that are remembered. They reach back for at least a minute.
const PAUSES_MAX: usize = 1_200;
/// The most that the longest pause adds to [`Pauses::late_share`]. A process that was suspended once is not short of CPU time.
const WEIGHT_MAX: Duration = Duration::from_millis(500);

/// The pauses of one tokio runtime. The runtime for clients can be overloaded while that for peers is not. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Pauses {
    clock: Clock,
    timer: Arc<Mutex<Timer>>,
}

#[derive(Debug)]
struct Timer {
    period: Duration,
    due: Instant,
    /// The oldest first.
    pauses: VecDeque<Pause>,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    began: Instant,
    ended: Instant,
    /// One period for each tick that the pause has made late.
    weight: Duration,
}

impl Pauses {
    /// A shorter delay is no pause. A process that has used up its CPU limit waits for up to 100 ms.
    pub const SHORTEST: Duration = Duration::from_millis(50);

    /// Watches the runtime of `tasks` until the last clone is dropped, also during the shutdown.
    ///
    /// The timer fires at the times of [`Clock::tick`], so a `period` that another task uses costs no wake-up. To notice a CPU limit,
    /// choose one that drifts against the limit's 100 ms.
    pub fn watch(clock: Clock, tasks: &Tasks, period: Duration) -> Self {
        let due = clock.multiple_before(clock.now() + period, period);
        let pauses = VecDeque::new();
        let timer = Arc::new(Mutex::new(Timer { period, due, pauses }));
        tasks.spawn_untracked(run(clock.clone(), Arc::downgrade(&timer), due));
        Self { clock, timer }
    }

    /// Changes the period from the next tick on.
    pub fn set_period(&self, period: Duration) {
        self.timer.lock().period = period;
    }

    /// Returns how much of the time since `then` was spent in pauses.
    pub fn away_since(&self, then: Instant) -> Duration {
        let timer = self.timer.lock();
        let pauses = timer.newest_first(self.clock.now());
        let recent = pauses.take_while(|pause| pause.ended > then);
        recent.map(|pause| pause.ended - pause.began.max(then)).sum()
    }

    /// Returns the end of the last pause that took `length` or longer.
    pub fn last_of(&self, length: Duration) -> Option<Instant> {
        let timer = self.timer.lock();
        let mut pauses = timer.newest_first(self.clock.now());
        let last = pauses.find(|pause| pause.ended - pause.began >= length)?;
        Some(last.ended)
    }

    /// Returns the share of the timers of the last `window` that were late, from 0 to 1. The longest pause counts for at most
    /// half a second. The others count in full: the less CPU time a process gets, the fewer and longer its pauses are.
    pub fn late_share(&self, window: Duration) -> f64 {
        let timer = self.timer.lock();
        let now = self.clock.now();
        let recent = timer.newest_first(now).take_while(|pause| now < pause.ended + window);
        let (mut all, mut longest) = (Duration::ZERO, Duration::ZERO);
        for pause in recent {
            all += pause.weight;
            longest = longest.max(pause.weight);
        }
        let late = all - longest.saturating_sub(WEIGHT_MAX);
        late.div_duration_f64(window).min(1.0)
    }
}

async fn run(clock: Clock, timer: Weak<Mutex<Timer>>, mut due: Instant) {
    loop {
        tokio::time::sleep_until(due.into()).await;
        let Some(timer) = timer.upgrade() else { return };
        due = timer.lock().fire(&clock);
    }
}

impl Timer {
    /// Records a tick, and returns when the next one is due.
    fn fire(&mut self, clock: &Clock) -> Instant {
        let now = clock.now();
        self.pauses.extend(self.overdue(now));
        if self.pauses.len() > PAUSES_MAX {
            self.pauses.pop_front();
        }
        self.due = clock.multiple_before(now + self.period, self.period);
        self.due
    }

    /// Returns the pause that is not recorded yet.
    fn overdue(&self, now: Instant) -> Option<Pause> {
        let excess = now.checked_duration_since(self.due + Pauses::SHORTEST)?;
        let late_ticks = 1.0 + excess.div_duration_f64(self.period).floor();
        Some(Pause {
            began: self.due,
            ended: now,
            weight: self.period.mul_f64(late_ticks),
        })
    }

    fn newest_first(&self, now: Instant) -> impl Iterator<Item = Pause> {
        self.overdue(now).into_iter().chain(self.pauses.iter().rev().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tasks::Shutdown;
    use tokio::time::{advance, sleep};

    const WINDOW: Duration = Duration::from_secs(10);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn watch(period_ms: u64) -> (Pauses, Instant) {
        let clock = Clock::manual(0);
        let start = clock.now();
        (Pauses::watch(clock, &Tasks::new(Shutdown::new()), ms(period_ms)), start)
    }

    #[tokio::test(start_paused = true)]
    async fn neither_idleness_nor_the_shutdown_is_a_pause() {
        let tasks = Tasks::new(Shutdown::new());
        let pauses = Pauses::watch(Clock::manual(0), &tasks, ms(100));
        tasks.shutdown().begin();
        assert!(tasks.ended_within(WINDOW).await);
        sleep(WINDOW).await;
        assert_eq!(pauses.last_of(Duration::ZERO), None);
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_away_is_the_sum_of_the_pauses_after_an_instant() {
        let (pauses, start) = watch(100);
        for length in [3_000, 990] {
            advance(ms(length)).await;
            sleep(ms(1_010)).await;
        }
        let away = [0, 2_000, 3_000, 5_000].map(|since| pauses.away_since(start + ms(since)));
        assert_eq!(away, [3_800, 1_900, 900, 0].map(ms));
        let ends = [900, 901, 3_000].map(|length| pauses.last_of(ms(length)));
        assert_eq!(ends, [Some(start + ms(5_000)), Some(start + ms(3_000)), None]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_starved_runtime_is_away_before_its_timer_fires_and_another_runtime_is_not() {
        let (running, start) = watch(100);
        let never_run = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let tasks = Tasks::new(Shutdown::new()).on(never_run.handle().clone());
        let starved = Pauses::watch(Clock::manual(0), &tasks, ms(100));
        sleep(ms(3_000)).await;
        never_run.shutdown_background();
        assert_eq!(starved.away_since(start), ms(2_900));
        assert_eq!(starved.last_of(ms(2_900)), Some(start + ms(3_000)));
        assert_eq!(running.away_since(start), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn one_long_pause_makes_few_timers_late_and_a_cpu_limit_many_at_any_period() {
        let (pauses, _) = watch(97);
        let percent = || (pauses.late_share(WINDOW) * 100.0).round() as u32;
        advance(ms(30_000)).await;
        assert_eq!(percent(), 5);
        for period in [97, 19] {
            pauses.set_period(ms(period));
            sleep(2 * WINDOW).await;
            assert_eq!(percent(), 0);
            for _ in 0..100 {
                advance(ms(90)).await;
                sleep(ms(10)).await;
            }
            assert!((35..=45).contains(&percent()), "{period}: {}", percent());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn most_timers_are_late_if_the_process_runs_only_every_few_seconds() {
        for seconds in 1..=5 {
            let (pauses, _) = watch(100);
            for _ in 0..12 {
                advance(ms(seconds * 1_000)).await;
                sleep(ms(10)).await;
            }
            assert!(pauses.late_share(WINDOW) > 0.5, "every {seconds} s");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_pauses_are_forgotten() {
        let (pauses, start) = watch(100);
        for _ in 0..2 * PAUSES_MAX {
            sleep(ms(10)).await;
            advance(ms(150)).await;
            sleep(ms(40)).await;
        }
        assert_eq!(pauses.away_since(start), ms(60) * PAUSES_MAX as u32);
    }
}
