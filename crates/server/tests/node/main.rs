//! Tests with one node in its own process.

mod access;
mod approval;
mod backups;
#[cfg(target_os = "linux")]
mod bombs;
mod cautions;
mod commands;
mod config_exports;
mod config_files;
mod configs;
mod daily;
mod egress;
mod environments;
mod eureka;
mod http2;
mod init;
mod limits;
mod log_levels;
mod logins;
mod loopback;
mod memory;
mod metrics;
mod names;
#[cfg(target_os = "linux")]
mod open_files;
mod papers;
mod process;
mod releases;
mod reload;
mod secrets;
mod settings;
mod sidecars;
mod snapshots;
mod texts;
mod tls;
mod udp;
