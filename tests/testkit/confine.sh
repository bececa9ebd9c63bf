# shellcheck shell=bash
# Sourced by scripts that start nodes: with this setting, a node checks, pushes to and calls only loopback.
export MUSTER_EGRESS__ALLOWED=127.0.0.0/8,::1,localhost
