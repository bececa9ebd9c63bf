# shellcheck shell=bash
# Sourced by each script. A command that fails ends the script. A check that fails is reported, and the script goes on.
set -Eeuo pipefail
trap 'echo "line $LINENO has failed: $BASH_COMMAND" >&2' ERR

# check SENTENCE EXPECTED FOUND
check() {
  [ "$2" = "$3" ] || printf 'FAILED: %s\n  expected: %s\n  found: %s\n' "$1" "$2" "$3"
}

# status COMMAND...: prints only the exit code.
status() {
  "$@" >&2 && echo 0 || echo $?
}

# eventually COMMAND...
eventually() {
  local end=$((SECONDS + 90))
  until "$@" > /dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ]
    sleep 0.2
  done
}

# launch PORT FLAG...: starts a node.
launch() {
  "$NODE_PROGRAM" server --listen "127.0.0.1:$1" --data-dir "$HOME/data-$1" "${@:2}" > "$HOME/node-$1.log" 2>&1 &
}

ready() {
  eventually curl -fsS "http://127.0.0.1:$1/health/ready"
}

# node PORT FLAG...: starts a node, and waits until it is ready.
node() {
  launch "$@"
  ready "$1"
}

# pair FLAG...: starts a cluster with the ports 8848 and 8858.
pair() {
  local flags=(--members '1@127.0.0.1:8848,2@127.0.0.1:8858' "$@")
  launch 8848 --id 1 "${flags[@]}"
  node 8858 --id 2 "${flags[@]}"
  ready 8848
}

# served ID [NAMESPACE [PORT]]: prints the content that a client gets, or "nothing".
served() {
  curl -fs "http://127.0.0.1:${3:-8848}/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=$1&tenant=${2:-}" || echo nothing
}

# listed SERVICE [PORT]: prints the addresses that a client gets.
listed() {
  curl -fsS "http://127.0.0.1:${2:-8848}/nacos/v1/ns/instance/list?serviceName=$1" | jq -r '[.hosts[].ip] | sort | join(" ")'
}

# register SERVICE IP [PARAMETERS]: registers port 80 as an application does. The instance needs no beats.
register() {
  curl -fsS "http://127.0.0.1:8848/nacos/v1/ns/instance?serviceName=$1&ip=$2&port=80&${3:-}" \
    --data-urlencode 'metadata={"preserved.heart.beat.timeout":"600000","preserved.ip.delete.timeout":"600000"}' > /dev/null
}

# commit FOLDER: commits all changes of a checkout.
commit() {
  git -C "$1" add --all
  git -C "$1" commit --quiet --allow-empty --message change
  # An import tells commits apart by their times, which have whole seconds.
  sleep 1
}

printf '[user]\nname = test\nemail = test@example.com\n[init]\ndefaultBranch = main\n' > "$HOME/.gitconfig"
