//! `cargo xtask SUITE [ARGS]`: builds what a suite in `tests` needs, and runs it. A suite has the name of its folder or file.

use crate::cargo::{build, cargo, command, server};
use crate::root;
use anyhow::{Context, Result, ensure};
use std::process::Command;

/// How a suite starts. The paths are below `tests`.
#[derive(Clone, Copy)]
pub(crate) enum Suite {
    /// The tests of this package.
    Package(&'static str),
    /// This program of the workspace. It builds the server itself. With `--release`, it is given an optimised one.
    Program(&'static str),
    Script(&'static str),
    /// A script whose first argument is the server.
    ScriptWithServer(&'static str),
    /// A script that finds the server in `$MUSTER`.
    ScriptWithVariable(&'static str),
}

impl Suite {
    /// Suites with options of their own, such as `sim`, have a module instead.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Some(match name {
            "alerts" => Self::Script("packaging/alerts/run.sh"),
            "api" => Self::Package("muster-api-tests"),
            "compat" => Self::Program("compat"),
            "console" => Self::ScriptWithVariable("interfaces/console/run.sh"),
            "doctor" => Self::ScriptWithServer("guarantees/doctor/run.py"),
            "history" => Self::Package("muster-history"),
            "infra" => Self::ScriptWithServer("integrations/infra/run.sh"),
            "kubernetes" => Self::ScriptWithServer("packaging/kubernetes.py"),
            "ldap" => Self::ScriptWithServer("integrations/ldap/run.sh"),
            "manifests" => Self::Script("packaging/manifests.py"),
            "oauth" => Self::ScriptWithServer("integrations/oauth/run.sh"),
            "openapi" => Self::Program("openapi"),
            "packages" => Self::ScriptWithServer("packaging/packages.py"),
            "pods" => Self::ScriptWithServer("integrations/pods/run.sh"),
            "reference" => Self::ScriptWithServer("packaging/reference/run.py"),
            "systems" => Self::Script("packaging/systems/run.sh"),
            "testkit" => Self::Package("muster-testkit"),
            "tutorial" => Self::ScriptWithServer("interfaces/tutorial/run.py"),
            _ => return None,
        })
    }

    /// # Errors
    /// Fails if a program does not build, or if the suite fails.
    pub(crate) fn run(self, arguments: &[String]) -> Result<()> {
        let mut suite = self.prepare(arguments)?;
        // The tools that `.ci/run` has installed, in its order.
        let (tools, path) = (
            root().join("target/tools"),
            std::env::var_os("PATH").unwrap_or_default(),
        );
        let mut folders = vec![tools.join("newer")];
        folders.extend(std::env::split_paths(&path));
        folders.push(tools.join("bin"));
        suite.env("PATH", std::env::join_paths(folders)?);
        let program = suite.get_program().display().to_string();
        let status = suite.status().with_context(|| format!("cannot run {program}"))?;
        ensure!(status.success(), "{program}: {status}");
        Ok(())
    }

    /// Builds the programs, and returns the command.
    fn prepare(self, arguments: &[String]) -> Result<Command> {
        let mut suite = match self {
            Self::Package(_) => cargo(),
            Self::Program(name) => Command::new(build("dev", &[name])?.join(name)),
            Self::Script(path) | Self::ScriptWithServer(path) | Self::ScriptWithVariable(path) => {
                command(root().join("tests").join(path))
            }
        };
        let mut arguments = arguments.to_vec();
        match self {
            Self::Package(name) => {
                suite.args(["test", "--locked", "--package", name, "--package=workspace-hack", "--"]);
            }
            Self::Program(_) if arguments.iter().any(|argument| argument == "--release") => {
                arguments.retain(|argument| argument != "--release");
                suite.env("MUSTER_BIN", server("release")?);
            }
            Self::ScriptWithServer(_) => {
                suite.arg(server("dev")?);
            }
            Self::ScriptWithVariable(_) => {
                suite.env("MUSTER", server("dev")?);
            }
            Self::Program(_) | Self::Script(_) => {}
        }
        suite.args(arguments);
        Ok(suite)
    }
}
