//! Keeps [`Withheld::NOTE`] out of the stores. A script that writes back what it has read from the admin API sends it along, and it would
//! outlast the state of the pod.

use muster_model::{InstanceEdit, Metadata, MetadataEdit, Withheld};

pub(crate) fn drop_note(metadata: &mut Metadata) {
    if metadata.get(Withheld::NOTE).is_some() {
        let note = Metadata::from_iter([(Withheld::NOTE.to_owned(), String::new())]);
        *metadata = metadata.without_keys_of(&note);
    }
}

pub(crate) fn drop_note_of_edit(edit: &mut InstanceEdit) {
    if let Some(MetadataEdit::Replace(metadata) | MetadataEdit::Merge(metadata)) = &mut edit.metadata {
        drop_note(metadata);
    }
}
