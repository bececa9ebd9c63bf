# shellcheck shell=bash
# Keeps rollbacks and hotfixes while pipelines run: with a full clone, a shallow one, and without Git.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
# lines WORD...: prints a content.
lines() {
  printf '%s\n' "$@"
}
edit() {
  lines "$@" > "$kind/DEFAULT_GROUP/$kind"
  commit "$kind"
}
# deploy FOLDER: prints the exit code, and what clients get.
deploy() {
  echo "$(status muster config import "$1" --policy overwrite) $(served "$kind" | xargs)"
}
# pipeline [COMMIT]: deploys from a fresh workspace.
pipeline() {
  rm -rf job
  git -C "$kind" branch --force pushed "${1:-HEAD}" >&2
  git clone --quiet --branch pushed --depth "$([ "$kind" = full ] && echo 1000 || echo 1)" "file://$PWD/$kind" job
  [ "$kind" != plain ] || rm -rf job/.git
  deploy job
}

for kind in full shallow plain; do
  lines a b | muster config set $kind -
  muster config export $kind $kind
  git init --quiet $kind
  commit $kind

  edit bad b
  pipeline
  git -C $kind revert --no-edit HEAD
  check "$kind: a revert is published if Git shows that it is new" "$([ $kind = plain ] && echo 1 bad b || echo 0 a b)" "$(pipeline)"
  edit one b
  pipeline
  edit two b
  pipeline
  check "$kind: an old job publishes nothing" "1 two b" "$(HOME=/dev/null pipeline HEAD~)"
  muster config import job --policy overwrite --revert
  check "$kind: with --revert it serves as a rollback" "one b" "$(served $kind | xargs)"

  edit worse b
  pipeline
  muster config rollback $kind
  check "$kind: a pipeline keeps a rollback" "1 one b" "$(pipeline)"
  lines hotfix b | muster config set $kind -
  edit later b
  check "$kind: an edit keeps a hotfix" "1 hotfix b" "$(pipeline)"
  muster config export $kind $kind --overwrite
  edit hotfix later
  check "$kind: an edit follows an exported hotfix" "0 hotfix later" "$(pipeline)"
done
