# shellcheck shell=bash
# Keeps reverts and hotfixes while pipelines run: with a full clone, a shallow one, and without Git.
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
  mv job outdated-$kind
  deploy outdated-$kind
  git -C $kind revert --no-edit HEAD
  check "$kind: a revert is published" "0 a b" "$(pipeline)"
  check "$kind: an outdated workspace keeps it" "1 a b" "$(deploy outdated-$kind)"
  check "$kind: the rerun of an old job deploys its commit" "0 bad b" "$(HOME=/dev/null pipeline HEAD~)"

  edit one b
  pipeline
  edit two b
  pipeline
  check "$kind: an old job can serve as a rollback" "0 one b" "$(pipeline HEAD~)"
  check "$kind: the newest job ends that" "0 two b" "$(pipeline)"

  edit unpushed b
  muster config set $kind $kind/DEFAULT_GROUP/$kind
  check "$kind: a pipeline keeps an unpushed hotfix" "1 unpushed b" "$(pipeline HEAD~)"
  git -C $kind checkout --quiet -b colleague HEAD~
  edit two other
  check "$kind: so does a colleague's edit" "1 unpushed b" "$(pipeline)"
  git -C $kind checkout --quiet main
  edit pushed b
  check "$kind: an edit follows the pushed hotfix" "0 pushed b" "$(HOME=/dev/null pipeline)"

  lines hotfix b | muster config set $kind -
  edit hotfix b
  pipeline
  commit $kind
  edit later b
  check "$kind: an edit follows a copied hotfix" "0 later b" "$(pipeline)"
  lines again b | muster config set $kind -
  edit again c
  check "$kind: a file that contains a hotfix needs no earlier import" "0 again c" "$(HOME=/dev/null pipeline)"
done

# begin NAME: exports a new configuration into a new repository.
begin() {
  kind=$1
  lines first | muster config set "$kind" -
  muster config export "$kind" "$kind"
  git init --quiet "$kind"
  commit "$kind"
}

begin tag
edit second
HOME=/dev/null deploy tag
git -C tag checkout --quiet HEAD~
check "a kept workspace without a home folder goes back to the export" "0 first" "$(HOME=/dev/null deploy tag)"

begin rebased
for content in good bad; do
  GIT_AUTHOR_DATE=2020-01-01T00:00:00Z edit $content
  deploy rebased
done
muster config rollback rebased
GIT_COMMITTER_DATE=2090-01-01T00:00:00Z git -C rebased rebase --quiet --force-rebase HEAD~2
check "a rebase keeps a rollback" "1 good" "$(deploy rebased)"

GIT_AUTHOR_DATE=2090-01-01T00:00:00Z begin skewed
edit bad
deploy skewed
muster config rollback skewed
check "so does a commit from a clock that is ahead" "1 first" "$(deploy skewed)"
