//! Tests of the library that records what a process has synced, alone and under a node.

mod node;
mod shim;
