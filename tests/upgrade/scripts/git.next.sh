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
edit payments worse
pipeline
muster config rollback payments
edit payments fixed
check "an edit after a rollback is a conflict" "1 exported" "$(pipeline) $(served payments)"
# settle: brings the changes of the cluster into the folder.
settle() {
  muster config export repo/configs --all-namespaces --overwrite
  commit repo
}
settle
edit payments fixed
check "a new export settles it" "0 fixed" "$(pipeline) $(served payments)"

edit logging.properties 'mask.password=******'
check "stars need an option" "1 0 mask.password=******" "$(pipeline) $(deploy repo --allow-mask) $(served logging.properties)"

muster config set payments --content rotated
edit orders fourth
check "an unedited file keeps a colleague's change, and fails the job" "1 fourth rotated" "$(deploy) $(served orders) $(served payments)"
check "a dry run says so" true "$(muster config import repo/configs --policy overwrite --dry-run --output json | jq .would_fail)"
edit payments mine
check "an edited file conflicts with it" "1 rotated" "$(deploy) $(served payments)"
settle
edit payments after-hotfix
check "the pipeline goes on after an export" "0 after-hotfix" "$(pipeline) $(served payments)"

muster config set orders --content canary --percent 100
edit orders hidden
check "an import that would reach nobody fails" "1 canary" "$(deploy) $(served orders)"
edit orders fourth
check "an import that has only ended a gray release can be repeated" "0 0 fourth" "$(deploy repo --end-gray) $(deploy repo --end-gray) $(served orders)"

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
