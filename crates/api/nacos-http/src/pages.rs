//! Pages of lists.

use crate::state::Call;
use muster_http::describe::schema_of;
use muster_http::schema::list;
use muster_wire::{Refusal, v3};
use serde_json::Value;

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

/// The schema of a page with these items.
pub(crate) fn page(items: Value) -> Value {
    let mut page = schema_of::<v3::Page<()>>();
    page["properties"]["pageItems"] = list(items);
    page
}
