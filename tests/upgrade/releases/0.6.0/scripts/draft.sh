# shellcheck shell=bash
# Publishes a change after a review.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
muster config set orders --content old
id=$(muster config set orders --content new --propose -o json | jq -r .proposal)
check "a draft reaches no client" old "$(served orders)"
check "its approval does" "0 new" "$(status muster config proposal approve "$id") $(served orders)"
