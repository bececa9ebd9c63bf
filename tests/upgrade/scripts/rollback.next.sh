# shellcheck shell=bash
# Rolls configurations back, and releases them to some clients.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
muster config set orders --content good
check "the first version cannot be rolled back" "1 good" "$(status muster config rollback orders) $(served orders)"
muster config set orders --content bad --wait
check "a rollback says that it has changed something" true "$(muster config rollback orders --output json | jq .changed)"
check "clients get the previous content" good "$(served orders)"
check "a second rollback needs a number" "1 good" "$(status muster config rollback orders) $(served orders)"
check "a number names the version" "0 good" "$(status muster config rollback orders 1 --wait) $(served orders)"
muster config delete orders
check "a rollback restores a deleted configuration" "0 good" "$(status muster config rollback orders) $(served orders)"

muster config set orders --content canary --percent 10
muster config rollout orders 100
check "a rollout reaches its share" canary "$(served orders)"
muster config end orders
check "its end brings the main content back" good "$(served orders)"
muster config set orders --content canary --percent 10
muster config promote orders
check "a promotion reaches all clients" canary "$(served orders)"

muster config set payments --content old
muster config delete payments
muster config set payments --content new
check "a rollback after a new creation publishes the old content" "0 old" "$(status muster config rollback payments) $(served payments)"

muster config delete payments
muster config set payments --content newer
check "--delete undoes a new creation" "0 nothing" "$(status muster config rollback payments --delete) $(served payments)"
muster config set payments --content newer
check "a rollback that would undo nothing fails" "1 newer" "$(status muster config rollback payments) $(served payments)"

muster config set stock --content only
muster config delete stock
muster config rollback stock
check "a second rollback does not delete it again" "1 only" "$(status muster config rollback stock) $(served stock)"

muster config set mail --content main
muster config set mail --content canary --percent 100
check "a rollback ends a new rollout" "0 main" "$(status muster config rollback mail) $(served mail)"

# incident STEP...: starts a bad gray release, runs the steps, and then the guide's command three times. Prints each exit code and content.
incident() {
  muster config set shop --content good --end-gray >&2
  muster config set shop --content bad --percent 100 >&2
  for step in "$@"; do
    read -ra words <<< "$step"
    muster config "${words[0]}" shop "${words[@]:1}" >&2
  done
  for _ in 1 2 3; do
    echo "$(status muster config rollback shop --end-gray --wait) $(served shop)"
  done | xargs
}
safe="0 good 0 good 0 good"
check "--end-gray ends a new gray release for good" "$safe" "$(incident)"
check "also after a new share" "$safe" "$(incident 'rollout 10' 'rollout 100')"
check "also after the undo of a new share" "$safe" "$(incident 'rollout 10' 'rollout 50' rollback)"
check "it starts no gray release that has ended" "$safe" "$(incident end)"
check "it undoes a promotion once" "$safe" "$(incident promote)"
check "it keeps the rollback of a promotion" "$safe" "$(incident promote rollback)"
check "it undoes a main content once" "$safe" "$(incident end 'set --content worse')"
check "it keeps the rollback of a main content" "$safe" "$(incident end 'set --content worst' rollback)"
check "its repetition reports no change" false "$(muster config rollback shop --end-gray --output json | jq .changed)"
newest=$(muster config history shop --output json | jq '[.. | .version? | numbers] | max')
check "it names the version that clients get" 1 "$(muster config rollback shop --end-gray | grep -c "is unchanged.* get version $newest;")"

# answer ID: runs the guide's command, and prints its exit code and the content.
answer() {
  echo "$(status muster config rollback "$1" --end-gray) $(served "$1")"
}
muster config set cart --content good
muster config delete cart
check "--end-gray restores a deleted configuration" "0 good" "$(answer cart)"
muster config delete cart
muster config set cart --content bad
muster config rollback cart --delete
check "it keeps a rollback that has deleted it" "1 nothing" "$(answer cart)"
for content in good bad good; do
  muster config set basket --content $content
done
check "it keeps a repair by hand" "1 good" "$(answer basket)"
muster config set basket --content worse
check "it undoes a new content" "0 good" "$(answer basket)"
