//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::texts;

texts! {
    switches_are "A change takes effect on all nodes at once." "修改会立即在所有节点生效。"
    switch "Switch" "开关"
    value "Value" "值"
    is_set "changed" "已修改"
    empty_is_default "Leave it empty for the default." "留空则恢复默认值。"
}
