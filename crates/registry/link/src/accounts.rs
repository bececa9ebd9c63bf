//! Copies the accounts of Nacos. Nacos accepts no hashes of passwords, so nothing is copied to it.

use crate::nacos::clients::Accounts;
use crate::node::Node;
use muster_auth::Request;
use std::slice;

/// Creates the users and permissions that muster lacks. Returns notes about those that it does not create.
pub(crate) async fn copy(node: &Node, request: &Request, accounts: &Accounts) -> Vec<String> {
    if accounts.users.is_empty() {
        return Vec::new();
    }
    let auth = &node.parts.auth;
    let Ok(grants) = auth.grants(request) else {
        return vec!["the accounts are not copied: log in to muster as an administrator, and start again".to_owned()];
    };
    let mut notes = Vec::new();
    // One at a time, because one wrong user fails a whole import. Existing users stay as they are.
    for user in &accounts.users {
        if let Err(error) = auth.import_users(request, slice::from_ref(user)).await {
            notes.push(format!("the user {} is not copied: {error}", user.name));
        }
    }
    for grant in accounts.grants.iter().filter(|grant| !grants.contains(grant)) {
        if let Err(error) = auth.add_permission(request, grant).await {
            notes.push(format!(
                "the permission {} of the role {} is not copied: {error}",
                grant.resource, grant.role
            ));
        }
    }
    notes
}
