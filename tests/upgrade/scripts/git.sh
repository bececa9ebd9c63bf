# shellcheck shell=bash
# Deploys configurations from Git.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
muster config set orders --content exported
muster config set payments --content exported
git init --quiet repo
muster config export repo/configs --all-namespaces
commit repo
# edit ID CONTENT [CHECKOUT]
edit() {
  printf %s "$2" > "${3:-repo}/configs/public/DEFAULT_GROUP/$1"
  commit "${3:-repo}"
}
# deploy [CHECKOUT [FLAG...]]: prints the exit code.
deploy() {
  status muster config import "${1:-repo}/configs" --policy overwrite "${@:2}"
}
pipeline() {
  rm -rf job
  git clone --quiet --depth 1 "file://$PWD/repo" job
  deploy job
}

edit orders first
check "without a policy, a difference stops the import" "1 exported" "$(status muster config import repo/configs) $(served orders)"
check "a dry run writes nothing" "0 exported" "$(deploy repo --dry-run) $(served orders)"
check "the pipeline publishes a commit" "0 first" "$(pipeline) $(served orders)"
check "it can be repeated" "0 first" "$(pipeline) $(served orders)"
edit orders second
check "it publishes the next commit" "0 second" "$(pipeline) $(served orders)"
edit orders third
check "the JSON names what is written" '[true,["update","unchanged"]]' \
  "$(muster config import repo/configs --policy overwrite --output json | jq -c '[.written, [.steps[].effect]]')"
check "an import leaves the checkout clean" "" "$(git -C repo status --porcelain)"

edit payments bad
pipeline
git -C repo revert --no-edit HEAD
check "a reverted commit is published" "0 exported" "$(pipeline) $(served payments)"
edit payments bad
pipeline
muster config rollback payments
edit payments fixed
check "a fix after a rollback is published" "0 fixed" "$(pipeline) $(served payments)"

edit logging.properties 'mask.password=******'
check "a file with stars of its own is published" "0 mask.password=******" "$(pipeline) $(served logging.properties)"

muster config set payments --content rotated
edit orders fourth
check "an unedited file keeps a colleague's change" "0 fourth rotated" "$(deploy) $(served orders) $(served payments)"
check "its repetition succeeds too" "0 0 rotated" "$(deploy) $(pipeline) $(served payments)"
muster config set payments --content rotated-again
check "a dry run says that the import would fail" "true 1" \
  "$(muster config import repo/configs --policy overwrite --dry-run --output json 2> said | jq .would_fail) $(grep -c 'the import fails' said)"
check "an import that only skips a new change fails" "1 1 rotated-again" "$(deploy) $(deploy) $(served payments)"
muster config set orders --content canary --percent 100
check "an import that has only ended a gray release can be repeated" "0 0 fourth" "$(deploy repo --end-gray) $(deploy repo --end-gray) $(served orders)"
muster config set payments --content rotated
edit payments mine
check "an edited file conflicts with it" "1 rotated" "$(deploy) $(served payments)"
edit payments merged
muster config set payments repo/configs/public/DEFAULT_GROUP/payments
check "publishing the merged file solves the conflict" 0 "$(deploy)"
edit payments next
check "the pipeline goes on after it" "0 next" "$(pipeline) $(served payments)"

muster config set payments --content hotfix
edit payments hotfix
deploy
edit payments after-hotfix
check "a hotfix that is committed is no conflict" "0 after-hotfix" "$(deploy) $(served payments)"

muster config export nightly
muster config set orders --content broken
check "--revert goes back to an export" "0 fourth" "$(status muster config import nightly --policy overwrite --revert) $(served orders)"

muster config set secret.properties --content password=real
check "a mask does not replace a secret" "1 password=real" \
  "$(status muster config set secret.properties --content 'password=******') $(served secret.properties)"

muster config export truth --all-namespaces
printf edited > truth/public/DEFAULT_GROUP/orders
muster config set orders --content hotfix
muster config delete payments
truth() {
  status muster config import truth --policy overwrite --revert
}
check "with --revert the folder is the truth, however often it is imported" "0 0 edited after-hotfix" \
  "$(truth) $(truth) $(served orders) $(served payments)"
