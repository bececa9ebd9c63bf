//! The invariants, one file for each. Each explains what it allows and why.
//!
//! They check what nodes store and return, what the simulated servers executed, and what clients were told. They do not
//! rely only on what the product reports about itself.

mod clients_reach_the_majority;
mod connections_are_even;
mod dead_are_gone;
mod deregistered_stay_gone;
mod faults_are_named;
mod leaders_stay;
mod linearizable;
mod listeners_go_forward;
mod living_are_listed;
mod never_older;
mod opened_show_all;
mod readiness_is_steady;
mod ready_again;
mod ready_are_current;
mod ready_are_equal;
mod same_order;
mod slow_clusters_progress;
mod stores_converge;
mod subscribers_converge;
mod writes_succeed;

use crate::world::{Plan, World};

/// A broken rule.
#[derive(Clone, Debug)]
pub struct Violation {
    pub promise: &'static str,
    pub what: String,
}

pub trait Invariant {
    /// Called after every step. `facts.fresh` has what the nodes executed in it.
    fn at_each_turn(&mut self, _world: &World) -> Result<(), Violation> {
        Ok(())
    }

    /// Called every 40 ms.
    fn look(&mut self, _world: &World) -> Result<(), Violation> {
        Ok(())
    }

    fn at_the_end(&mut self, _world: &World) -> Result<(), Violation> {
        Ok(())
    }
}

pub fn all(plan: &Plan) -> Vec<Box<dyn Invariant>> {
    if plan.diverges() {
        // Its faults lose acknowledged writes, so only healing can be promised.
        return vec![
            Box::new(ready_are_equal::ReadyAreEqual::default()),
            Box::new(ready_again::ReadyAgain),
        ];
    }
    let mut all: Vec<Box<dyn Invariant>> = vec![
        Box::new(same_order::SameOrder::default()),
        Box::new(linearizable::Linearizable::default()),
        Box::new(living_are_listed::LivingAreListed::default()),
        Box::new(dead_are_gone::DeadAreGone::default()),
        Box::new(deregistered_stay_gone::DeregisteredStayGone::default()),
        Box::new(stores_converge::StoresConverge::default()),
        Box::new(never_older::NeverOlder::default()),
        Box::new(subscribers_converge::SubscribersConverge::default()),
        Box::new(opened_show_all::OpenedShowAll::default()),
        Box::new(ready_again::ReadyAgain),
    ];
    if plan.is_uneven() {
        all.push(Box::new(connections_are_even::ConnectionsAreEven));
    }
    if plan.has_long_partitions() {
        all.push(Box::new(clients_reach_the_majority::ClientsReachTheMajority::default()));
    }
    if plan.is_slow() {
        all.push(Box::new(slow_clusters_progress::SlowClustersProgress::default()));
    } else if plan.is_partial() {
        // These expect one fault at a time.
        all.push(Box::new(writes_succeed::WritesSucceed::default()));
        all.push(Box::new(ready_are_current::ReadyAreCurrent::default()));
        all.push(Box::new(readiness_is_steady::ReadinessIsSteady::default()));
    }
    if plan.is_partial() {
        all.push(Box::new(listeners_go_forward::ListenersGoForward::default()));
        all.push(Box::new(leaders_stay::LeadersStay::default()));
        all.push(Box::new(faults_are_named::FaultsAreNamed::default()));
    }
    all
}
