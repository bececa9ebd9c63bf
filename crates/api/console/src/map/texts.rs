//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    map_is "Lines lead from subscribers to the services that they subscribe to." "连线由订阅者指向其订阅的服务。"
    map_click "Click a service to see its neighbours." "点击服务可查看其上下游。"
    legend "Legend" "图例"
    is_called "subscribes and calls" "已订阅且有调用"
    is_undeclared "calls without a subscription" "有调用，但未订阅"
    caller "Subscriber" "订阅者"
    relation "Relation" "关系"
    declared "subscribes" "已订阅"
    unused "subscribes, but has not called it" "已订阅，但未调用"
    not_registered "not registered" "未注册"
    whole_namespace "Whole namespace" "整个命名空间"
    farther "Show more steps" "扩大范围"
    nearer "Show fewer steps" "缩小范围"
    no_relations "No known subscriptions here" "这里没有已知的订阅关系"
}

sentences! {
    called(calls: &str) "calls: {calls}" "{calls} 次调用"
    called_unsubscribed(calls: &str) "calls without a subscription: {calls}" "{calls} 次调用，未订阅"
    calls_failed(calls: &str) "failed: {calls}" "{calls} 次失败"
    mostly_within(duration: &str) "95 % within {duration}" "95% 在 {duration} 以内"
}
