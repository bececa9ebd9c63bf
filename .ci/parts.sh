# shellcheck shell=bash
# Sourced by .ci/run: the steps of the gate, and of each part of the full run. tests/README.md describes the parts.
# `.ci/isolate` runs a step in a network namespace, and fails if a packet tries to leave it.

muster=target/debug/muster

build() {
  step build cargo build --locked
}

# One real client for each of these protocols: Nacos's HTTP and UDP, Nacos's gRPC, Eureka and Zipkin.
gate_clients=(node python-3 eureka-python zipkin-python)

gate() {
  # First, because cargo cannot build it beside the other build.
  step xtask cargo build --locked --package xtask
  cp target/debug/xtask target/ci/xtask || true
  together build_tests check_files
  together run_tests lint_rust
}

# Gets only the CPU time that the tests leave. It has its own folder, because cargo locks one while it compiles.
lint_rust() {
  step lints .ci/isolate env CARGO_TARGET_DIR=target/clippy chrt --idle 0 target/ci/xtask lints
}

run_tests() {
  step verify .ci/isolate cargo xtask verify --without-lints
  step cluster .ci/isolate cargo xtask marked gate
  step tutorial .ci/isolate tests/interfaces/tutorial/run.py "$muster" docs/guide/tutorial.md docs/guide/configurations.md
  step readme .ci/isolate tests/interfaces/tutorial/run.py "$muster" docs/features/udp-pushes.md README.md
  step jobs tests/upgrade/scripts.py "$muster"
  step clock .ci/isolate cargo xtask marked clock
  step reference tests/packaging/reference/run.py "$muster"
  together real_clients oauth_and_dns
}

build_tests() {
  step build cargo test --workspace --locked --no-run
}

# These steps mostly wait for downloads.
check_files() {
  step checkers install_checkers
  step surroundings install_surroundings
  step scripts .ci/lint/run.py
  step alerts tests/packaging/alerts/run.sh
  step manifests python3 tests/packaging/manifests.py
  step deny target/ci/xtask deny
  step programs tests/compat/install.sh "${gate_clients[@]}"
}

real_clients() {
  step clients cargo xtask compat "${gate_clients[@]}" --only steps,config
}

oauth_and_dns() {
  step oauth tests/integrations/oauth/run.sh "$muster"
  step dns tests/integrations/infra/run.sh "$muster" test_dns
}

part_slow() {
  step slow .ci/isolate cargo xtask marked slow
}

part_features() {
  step features .ci/isolate cargo test --locked --workspace --features muster-sdk/reqwest,muster-sdk/traces,muster-shop/otlp \
    --test service_names --test sent_spans --test manual_examples --test start
}

part_tools() {
  step languages install_java_and_go
  step programs tests/compat/install.sh yaml nacos-3.1.0 java java2 go2 python-3 eureka-python dubbo
  step directory tests/integrations/ldap/install.sh
  step tools .ci/isolate cargo xtask marked tools
}

part_cluster-long() {
  step cluster-long .ci/isolate cargo xtask marked cluster-long
}

part_partial() {
  step partial .ci/isolate cargo xtask marked partial
}

part_optimized() {
  step optimized .ci/isolate cargo xtask marked optimized --release
}

part_histories() {
  step histories .ci/isolate cargo xtask histories
}

part_overload() {
  step overload .ci/isolate cargo xtask overload --minutes 5
}

part_soak() {
  step soak .ci/isolate cargo xtask bench load soak --minutes 6 --mib-max 100
}

part_instructions() {
  step valgrind need valgrind:valgrind
  step instructions .ci/isolate cargo xtask bench --check
}

part_sim() {
  step sim .ci/isolate cargo xtask proof --long 22 sim partial slow timings sites repairs
}

part_fuzz() {
  step compiler need c++:g++
  step fuzz .ci/isolate cargo xtask proof --long 15 fuzz
}

mutate() {
  step "mutate-$1" .ci/isolate cargo xtask mutate --shard="$1/4"
}

part_mutate-1() { mutate 1; }
part_mutate-2() { mutate 2; }
part_mutate-3() { mutate 3; }
part_mutate-4() { mutate 4; }

part_upgrade() {
  step upgrade cargo xtask upgrade
}

part_clients() {
  build
  step languages install_client_languages
  step clients cargo xtask compat all
  # Clients that tell the server the address of their host are answered on loopback, as with `muster dev`.
  step loopback cargo xtask compat node java go --only steps --listen 127.0.0.1
  # The step clients has installed the libraries of these examples.
  step examples .ci/isolate tests/interfaces/tutorial/clients.py "$muster"
  step moves tests/compat/moves/run.py "$muster"
  step tls tests/compat/tls/run.py "$muster"
}

# The release check runs the steps of the other clients with logins.
part_logins() {
  step languages install_client_languages
  step access cargo xtask compat all --login --only access
  step zipkin cargo xtask compat zipkin-python zipkin-node --login --only steps
}

part_java() {
  build
  step languages install_java_and_go
  step eureka cargo xtask compat eureka-spring eureka-spring-2021 eureka-netflix-1.10 eureka-netflix-2.0 eureka-nacos eureka-server
  step dubbo cargo xtask compat dubbo-2.7 dubbo-modes
  step hoxton tests/compat/hoxton/run.sh "$muster"
  step frameworks tests/compat/frameworks/run.py "$muster"
  step oauth cargo xtask oauth spring
}

part_traces() {
  build
  step languages install_java_and_go
  step zipkin cargo xtask compat zipkin zipkin-java
  step relay cargo build --locked --package muster-sdk --features traces --example relay
  step collector tests/compat/collector/run.sh "$muster" target/debug/examples/relay
}

part_apis() {
  step languages install_java_and_go
  step openapi cargo xtask openapi
  step compare cargo xtask compat compare
}

part_infra() {
  build
  step languages install_java_and_go
  step infra tests/integrations/infra/run.sh "$muster"
  step dead-dns tests/packaging/reference/dead_dns.py "$muster"
  step sites tests/compat/sites/run.py "$muster"
  step drains tests/compat/drains/run.py "$muster"
}

part_ldap() {
  build
  step languages install_java_and_go
  step browser need chromium:chromium
  step ldap tests/integrations/ldap/run.sh "$muster"
}

part_migration() {
  build
  step languages install_java_and_go
  step migration tests/compat/migration/run.py "$muster"
}

part_migration-faults() {
  build
  step languages install_java_and_go
  step migration-faults tests/compat/migration/run.py "$muster" --bad-day
  step odd-data tests/compat/migration/odd_data.py "$muster"
}

part_rehearsal() {
  build
  step languages install_java_and_go
  step database apt_install mariadb-server-core mariadb-client-core
  step proxy install_nginx
  step nginx tests/compat/migration/behind_nginx.py "$muster"
  step rehearsal tests/compat/migration/rehearsal.py "$muster"
}

part_manual() {
  step mkdocs install_mkdocs
  step manual target/tools/bin/python deploy/manual.py
}

part_plain() {
  step debootstrap need debootstrap:debootstrap
  step debian .ci/plain create
  step crates .ci/plain contributor cargo fetch --locked
  # Before the gate, which installs more than the README asks for.
  step dev-as-contributor .ci/isolate .ci/plain contributor .ci/plain dev
  step tests-as-contributor .ci/isolate .ci/plain contributor cargo test --workspace
  step dev-as-root .ci/isolate .ci/plain root .ci/plain dev
  # It runs the same tests as root.
  step gate .ci/plain root .ci/run
}

part_kubernetes() {
  build
  step debian install_debian
  step runtime apt_install containerd containernetworking-plugins dnsmasq-base runc
  step kubernetes python3 tests/packaging/kubernetes.py "$muster"
}

part_pods() {
  build
  step languages install_java_and_go
  step pods tests/integrations/pods/run.sh "$muster"
}

part_windows() {
  step languages install_java_and_go
  step windows tests/packaging/systems/run.sh windows
}

part_arm() {
  step languages install_java_and_go
  step arm tests/packaging/systems/run.sh arm
  step macos tests/packaging/systems/run.sh macos
}
