//! Names the registrations that were refused lately. They are notes and no problems, because any client can cause one.

use muster_sdk::Client;

const NAMED_MAX: usize = 10;

pub(super) async fn notes(client: &Client) -> Vec<String> {
    let refused = match client.refused_registrations().await {
        Ok(refused) => refused.registrations,
        // An earlier release remembers none.
        Err(error) if error.is_not_found() => return Vec::new(),
        Err(error) => return vec![format!("the refused registrations cannot be examined: {error}")],
    };
    let mut notes: Vec<_> = refused.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    if refused.len() > NAMED_MAX {
        notes.push(format!("{} more registrations were refused", refused.len() - NAMED_MAX));
    }
    notes
}
