# shellcheck shell=bash
# Sourced by .ci/run: the release check. Each function release_NAME is a step that can be named, and has a row in tests/README.md.
# The whole check must stay within two hours on two cores, from a new clone.

unpacked=$PWD/target/ci/package
packaged=$unpacked/usr/bin/muster

# check_release [STEP...]: always builds the packages, so that no step tests the binary of older sources.
check_release() {
  if [ $# -gt 0 ]; then build_packages; else together build_packages install_for_suites; fi
  # The step that builds has failed, and the summary says so.
  [ -x "$packaged" ] || return 0
  if [ $# -gt 0 ]; then
    run_steps "$@"
    return
  fi
  together script_suites build_rust_suites
  together waiting_suites idle_work
  # The first needs the program that `idle_work` builds. The others measure, or need both cores.
  run_steps upgrade overload doctor bad-days
}

run_steps() {
  local part
  for part in "$@"; do
    "release_$part"
  done
}

build_packages() {
  local part=build
  step packages unpack_new_packages "$unpacked"
}

# Installs in advance what the steps would, while the compiler is busy.
install_for_suites() {
  local part=install
  step surroundings install_surroundings
  step browser need chromium:chromium
  step languages install_client_languages
  step debian install_debian
  step kubernetes python3 tests/packaging/kubernetes.py --install
  step clients tests/compat/install.sh node java python python-1.0 python-2 python-3 go go2 rust java2 spring dubbo eureka-node eureka-python
}

# They do not call `cargo build`, which would wait for `build_rust_suites`.
script_suites() {
  run_steps packages scripts reference approval pods console
}

build_rust_suites() {
  local part=build
  step programs chrt --idle 0 cargo build --locked --workspace --bin compat --bin histories --bin power-rounds --bin releases
  step cluster chrt --idle 0 cargo test --locked --workspace --test cluster --no-run
}

waiting_suites() {
  run_steps cluster histories power clients
}

# Gets only the CPU time that the suites leave. None of it builds in target/debug, which they lock.
idle_work() {
  local part=build
  step releases chrt --idle 0 cargo xtask upgrade --only-build
  step_with_server overload chrt --idle 0 cargo xtask overload --help
  run_steps sim
}

# step_with_server NAME COMMAND...: a step in which `cargo xtask` takes the packaged binary as its server.
step_with_server() {
  step "$1" env "MUSTER_BIN=$packaged" "${@:2}"
}

release_packages() {
  step debian install_debian
  step suite python3 tests/packaging/packages.py "$packaged" target/dist-packages
}

release_scripts() {
  step suite tests/upgrade/scripts.py "$packaged"
}

release_reference() {
  step surroundings install_surroundings
  step promtool install_promtool
  step suite tests/packaging/reference/run.py "$packaged"
}

release_approval() {
  step languages install_java_and_go
  step browser need chromium:chromium
  step suite tests/integrations/ldap/run.sh "$packaged" test_approval
}

release_pods() {
  step suite tests/integrations/pods/run.sh "$packaged" test_watch -k lists_follow_readiness -k sick_control_plane
}

release_console() {
  step browser need chromium:chromium
  step surroundings install_surroundings
  step suite env "MUSTER=$packaged" tests/interfaces/console/run.sh
}

release_cluster() {
  step_with_server suite .ci/isolate cargo xtask cluster
}

# The part `histories` also has each kind of fault alone.
release_histories() {
  local workload
  for workload in persistent set ephemeral watch; do
    step_with_server "$workload" .ci/isolate cargo xtask histories --workload "$workload" --nemesis kill,pause,cut
  done
  step_with_server mixed .ci/isolate cargo xtask histories --workload mixed --nemesis kill,pause,cut,restart,slow --seconds 30
}

release_power() {
  step_with_server suite .ci/isolate cargo xtask power
}

release_clients() {
  step surroundings install_surroundings
  step languages install_client_languages
  step_with_server suite cargo xtask compat all --reference
}

# The simulation has its own clock, so idle priority only makes it slower.
release_sim() {
  step worlds .ci/isolate chrt --idle 0 cargo xtask sim --world each --seeds 10
  step repairs .ci/isolate chrt --idle 0 cargo xtask sim --world repairs --from 11 --seeds 200
}

release_upgrade() {
  step_with_server suite cargo xtask upgrade
}

release_overload() {
  step_with_server suite .ci/isolate cargo xtask overload --short
}

release_doctor() {
  step surroundings install_surroundings
  step tools need faketime:faketime openssl:openssl
  step suite tests/guarantees/doctor/run.py "$packaged" --jobs 3
}

release_bad-days() {
  step languages install_java_and_go
  step surroundings install_surroundings
  step counting tests/compat/bad-days/test_counting.py
  step suite tests/compat/bad-days/run.py "$packaged"
}
