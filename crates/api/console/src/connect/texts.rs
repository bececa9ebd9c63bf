//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::texts;

texts! {
    needs "Needs" "依赖"
    copy "Copy" "复制"
    address_is_example "The example registers an instance at 127.0.0.1. Use the address at which other applications reach yours." "示例注册的实例地址为 127.0.0.1，请改为其他应用可以访问的地址。"
    tls_needs_ca "The nodes use TLS. Put the certificate of their authority into the working folder, as ca.crt." "节点使用 TLS。请把其证书颁发机构的证书放到工作目录中，并命名为 ca.crt。"
    login_is_example "USER and PASSWORD are those of your application. It needs permissions for its services." "USER 和 PASSWORD 为应用自己的账号，该账号需要相应服务的权限。"
}
