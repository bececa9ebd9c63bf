//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::texts;

texts! {
    namespaces "Namespaces" "命名空间"
    new_namespace "New namespace" "新建命名空间"
    namespace_id_is "Clients use it. Leave it empty for a random one." "客户端使用该 ID，留空则自动生成。"
    delete_namespace_is "This deletes only name and description. The services stay, and clients find them under the same id." "仅删除名称和描述。其中的服务会保留，客户端仍可通过相同的 ID 访问。"
}
