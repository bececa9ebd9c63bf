//! Tests of the fake Nacos, and of names that refer to other parts of the workspace.

mod fake_nacos;
mod references;
