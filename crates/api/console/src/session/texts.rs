//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::texts;

texts! {
    no_users "Nobody has an account yet. First create the administrator nacos, on the machine of a node:" "还没有任何用户。请先在节点所在的机器上创建管理员 nacos："
    sign_in_title "Sign in to muster" "登录 muster"
    or_local_user "or with a local user" "或使用本地用户"
    change_password_is "All logins with the old password end, also those of programs. You then sign in again." "使用旧密码的所有登录都会失效，包括程序的登录。之后请重新登录。"
    old_password "Old password" "旧密码"
    new_password "New password" "新密码"
}
