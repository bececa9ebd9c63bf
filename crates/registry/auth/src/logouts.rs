//! Logs users out: their tokens are refused until they expire.

use crate::AccountError;
use crate::accounts::{Accounts, full};
use crate::expiring::ExpiringTable;
use crate::password::sha256;
use crate::records::{ENDED_LOGINS, RevokedTokenRecord};
use crate::table;
use std::time::Instant;

/// The length of a hash in hexadecimal digits.
const HASH_DIGITS: usize = 64;
/// Ended logins are kept until they would have expired. They have a table of their own, so that users cannot fill that of the
/// revoked tokens of OAuth2 clients.
const ENDED: ExpiringTable<RevokedTokenRecord> = ExpiringTable {
    prefix: ENDED_LOGINS,
    max: 100_000,
    what: "ended logins",
    expires: RevokedTokenRecord::needed_until,
};
/// A user can take one part in this number of the room that is left. So there is always room for others, however many users log
/// out.
const PART_OF_ROOM: usize = 10;

/// Returns how many ended logins a user can have while there are `held` of all users.
fn per_user(held: usize) -> usize {
    ENDED.max.saturating_sub(held).div_ceil(PART_OF_ROOM)
}

/// Returns the id under which the token of a login is revoked. It starts with the hash of the user.
pub(crate) fn token_id(user: &str, token: &str) -> String {
    format!("{}{}", sha256(user), sha256(token))
}

fn key(token_id: &str) -> String {
    format!("{ENDED_LOGINS}{token_id}")
}

impl Accounts {
    /// Whether the user has ended the login whose token has this id.
    pub(crate) fn is_logged_out(&self, token_id: &str) -> bool {
        self.persistent.value(&key(token_id)).is_some()
    }

    /// Refuses the token of a login until it expires. `now` and `expires` are in seconds since the epoch.
    pub(crate) async fn log_out(
        &self,
        token_id: &str,
        expires: u64,
        now: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        let of_user = key(&token_id[..HASH_DIGITS]);
        table::change(&self.persistent, deadline, |draft| {
            let held = draft.persistent.count(ENDED_LOGINS);
            // Expired ones of other users are only looked for when there are many.
            let are_many = held > ENDED.max / 2;
            let searched = if are_many { ENDED_LOGINS } else { of_user.as_str() };
            let valid = ENDED.make_room(draft, searched, now)?;
            let max = per_user(if are_many { valid.len() } else { held });
            if valid.iter().filter(|(_, key)| key.starts_with(&of_user)).count() >= max {
                return Err(full("ended logins of a user", max));
            }
            draft.put(key(token_id), &RevokedTokenRecord { expires });
            Ok(())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn however_many_users_end_their_logins_there_is_room_for_one_more_user() {
        for users in [1, 100, 1_000, 10_000] {
            let (mut all, mut held) = (0, vec![0; users]);
            loop {
                let before = all;
                for count in &mut held {
                    if *count < per_user(all) {
                        *count += 1;
                        all += 1;
                    }
                }
                if all == before {
                    break;
                }
            }
            assert!(all < ENDED.max && per_user(all) > 0, "{users} users have {all}");
        }
    }
}
