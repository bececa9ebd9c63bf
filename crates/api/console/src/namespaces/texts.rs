//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::texts;

texts! {
    namespaces "Namespaces" "命名空间"
    new_namespace "New namespace" "新建命名空间"
    namespace_id_is "Clients and commands use it, and it cannot be changed. It has letters, digits, - and _. Without one, the namespace gets its name as the id, or else a random one." "客户端和命令使用该 ID，创建后不可修改。可包含字母、数字、- 和 _。留空则使用名称；名称不符合要求时随机生成。"
    delete_namespace_is "This deletes only name and description. The services stay, and clients find them under the same id." "仅删除名称和描述。其中的服务会保留，客户端仍可通过相同的 ID 访问。"
}
