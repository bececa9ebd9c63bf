//! The texts of the pages in this folder.

use crate::html::Texts;
use crate::html::texts::{sentences, texts};

texts! {
    trace "Trace" "链路"
    all_services "all services" "全部服务"
    search_traces "Search traces" "查询链路"
    search_traces_hint "Trace id, error or http.method=POST" "Trace ID、error 或 http.method=POST"
    period "Period" "时间范围"
    slower_traces "Show slower ones" "显示更慢的"
    shortest "Duration" "耗时"
    any_duration "any duration" "不限耗时"
    failed "failed" "失败"
    succeeded "ok" "成功"
    spans "Spans" "Span 数"
    operation "Operation" "操作"
    span_start "starts after" "开始于"
    timeline "Timeline" "时间线"
    no_traces "No traces" "没有链路数据"
    how_to_send_traces "Send the spans of Zipkin, OpenTelemetry or SkyWalking to this address:" "将 Zipkin、OpenTelemetry 或 SkyWalking 的 Span 发送到以下地址："
    traces_are_kept "When the memory for traces is full, new ones replace the oldest." "muster 只保存最新的链路数据，不适合长期存储：新数据会覆盖最旧的数据。"
    all_operations "all operations" "全部操作"
    download_trace "Download JSON" "下载 JSON"
    statistics "Statistics" "统计"
    endpoint "Endpoint" "端点"
    requests "Requests" "请求数"
    per_minute "Per minute" "每分钟"
    errors "Errors" "错误率"
    traces_since "The stored traces go back to {}." "已保存的链路数据最早可追溯到 {}。"
    counted_since "The figures count the stored requests since {}. If services send only a sample, the real rates are higher." "统计的是自 {} 起保存的请求。如果服务只上报采样数据，实际请求量会更高。"
}

sentences! {
    only_newest_traces(count: usize) "Only the newest {count} traces are shown." "仅显示最新的 {count} 条调用链。"
    spans_of_silent(member: u64) "Node {member} did not answer: its spans are missing." "节点 {member} 没有响应：缺少它的 Span。"
    spans_of_full(member: u64) "Node {member} has sent only its newest traces." "节点 {member} 只返回了最新的链路数据。"
    last_minutes(minutes: u64) "last {minutes} min" "最近 {minutes} 分钟"
    last_hours(hours: u64) "last {hours} h" "最近 {hours} 小时"
    at_least(duration: &str) "at least {duration}" "至少 {duration}"
}
