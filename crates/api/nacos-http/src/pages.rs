//! The limit of the rows of a page.

use crate::state::Call;
use muster_wire::Refusal;

/// Refuses a page that the limit would cut, of a list with `total` rows. Clients ask for huge pages to get everything, so the size
/// alone is no error.
pub(crate) fn check(call: &Call<'_>, total: usize) -> Result<(), Refusal> {
    let asked = usize::try_from(call.form.int_or_zero("pageSize").unwrap_or(0)).unwrap_or(0);
    let rows_max = call.page_rows(asked);
    if rows_max < asked.min(total) {
        let why = format!("Param 'pageSize' is illegal, a page has at most {rows_max} rows, and the list has {total}.");
        return Err(Refusal::Text(why));
    }
    Ok(())
}
