//! Changes the members of the cluster, as the parameters of an operator say.

use crate::error::Error;
use crate::selection;
use muster_consensus::MemberChangeError;
use muster_model::{AuditAction, Member, MemberId};
use muster_naming::{Context, Naming};
use muster_wire::{Form, Refusal};
use std::num::NonZeroU64;
use std::time::Duration;

/// The time to add or remove a member: a new member may have to fetch the whole state before it votes.
pub const MEMBER_CHANGE_WAIT: Duration = Duration::from_secs(60);

/// Parses the id of a member, which is never 0.
fn member_id(text: &str) -> Result<MemberId, Refusal> {
    let id = text.parse::<NonZeroU64>();
    id.map(|id| MemberId(id.get()))
        .map_err(|_| Refusal::NotANumber(text.to_owned()))
}

fn address(form: &Form<'_>, name: &'static str) -> Result<String, Refusal> {
    let text = form.required(name)?;
    if selection::address(text).is_some_and(|address| address.port > 0) {
        Ok(text.to_owned())
    } else {
        Err(Refusal::Text(format!("{name} is not of the form host:port: {text}")))
    }
}

fn refused(error: MemberChangeError) -> Error {
    match error {
        MemberChangeError::Propose(error) => muster_naming::Error::Consensus(error).into(),
        MemberChangeError::Refused(text) => Error::Conflict(text),
    }
}

/// Adds the voter that `id`, `client_address` and `peer_address` describe.
pub async fn add(naming: &Naming, context: &Context, form: &Form<'_>) -> Result<(), Error> {
    let member = Member {
        id: member_id(form.required("id")?)?,
        client_address: address(form, "client_address")?,
        peer_address: address(form, "peer_address")?,
    };
    let named = format!("{}@{}", member.id.0, member.client_address);
    let mut change = naming.audit(context, AuditAction::AddMember, named);
    let added = naming.consensus().add_member(member, context.deadline).await;
    added.map_err(refused)?;
    change.done();
    Ok(())
}

/// Removes the member `id`.
pub async fn remove(naming: &Naming, context: &Context, form: &Form<'_>) -> Result<(), Error> {
    let id = member_id(form.required("id")?)?;
    let mut change = naming.audit(context, AuditAction::RemoveMember, id.0);
    let removed = naming.consensus().remove_member(id, context.deadline).await;
    removed.map_err(refused)?;
    change.done();
    Ok(())
}

/// Makes the member `to` the leader, or else another voter. Returns the new leader.
pub async fn transfer_leader(naming: &Naming, context: &Context, form: &Form<'_>) -> Result<MemberId, Error> {
    let to = form.optional("to").map(member_id).transpose()?;
    let named = to.map_or_else(String::new, |to| to.0.to_string());
    let mut change = naming.audit(context, AuditAction::TransferLeader, named);
    let transferred = naming.consensus().transfer_leader(to, context.deadline).await;
    let leader = transferred.map_err(refused)?;
    change.done();
    Ok(leader)
}

/// Gives up the acknowledged writes whose lack keeps the running members from electing a leader.
pub async fn give_up_writes(naming: &Naming, context: &Context) -> Result<(), Error> {
    let mut change = naming.audit(context, AuditAction::GiveUpWrites, "");
    let given_up = naming.consensus().give_up_writes(context.deadline).await;
    given_up.map_err(refused)?;
    change.done();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_that_the_group_refuses_is_a_conflict() {
        let error = refused(MemberChangeError::Refused("x".to_owned()));
        assert!(matches!(error, Error::Conflict(_)));
    }
}
