# shellcheck shell=bash
# Works with several clusters and namespaces.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
node 8868
muster context add test --server 127.0.0.1:8848 -n test
muster context add prod --server 127.0.0.1:8848 -n prod
muster context add other --server 127.0.0.1:8868 -n shop
muster context use test
for name in test prod; do muster namespace create $name; done
muster namespace create shop --context other
muster config set orders --content of-test
muster config set orders --content of-public --server 127.0.0.1:8848
muster config set orders --content of-shop --context other
check "a context chooses the cluster and the namespace" "of-test of-shop" "$(served orders test) $(served orders shop 8868)"
check "--server ignores the current context" of-public "$(served orders)"
check "MUSTER_CONTEXT overrides it" of-shop "$(MUSTER_CONTEXT=other muster config get orders)"
check "-n overrides its namespace" of-public "$(muster config get orders -n public)"
check "whoami names it" "test test" "$(muster whoami -o json | jq -r '"\(.context) \(.namespace)"')"
muster config export release

check "an export does not follow a typed context into another namespace" 1 "$(status muster config import release --context prod)"
check "-n moves it" "0 of-test" "$(status muster config import release -n prod) $(served orders prod)"
check "a new namespace needs an option" "1 0" \
  "$(status muster config import release -n stage) $(status muster config import release -n stage --new-namespace)"
check "a context and servers that it does not list are refused" 1 \
  "$(status muster config set orders --content moved --context prod --server 127.0.0.1:8868)"
check "a typed context overrides MUSTER_SERVER" of-test "$(MUSTER_SERVER=127.0.0.1:8868 muster config get orders --context test)"
muster config set orders --content elsewhere --server 127.0.0.1:8868
check "--server beside a MUSTER_CONTEXT with a namespace needs -n" "1 0" \
  "$(MUSTER_CONTEXT=prod status muster config delete orders --server 127.0.0.1:8868) $(
    MUSTER_CONTEXT=prod status muster config delete orders --server 127.0.0.1:8868 -n public
  )"
check "MUSTER_CONTEXT beside another MUSTER_SERVER is refused" 1 \
  "$(MUSTER_CONTEXT=prod MUSTER_SERVER=127.0.0.1:8868 status muster config set mail --content 2)"
check "an empty context does not stand for the current one" 1 "$(status muster config delete orders --context '')"

muster config set app.yaml --content $'url: test\npool: 5\n'
muster config set app.yaml --content $'url: shop\n' --context other
compare() {
  status muster config compare 'app*' --context test --to-context other --check
}
check "a missing key stops a release" 2 "$(compare)"
muster config clone 'app*' --context test --to-context other --policy add-keys --yes
check "add-keys adds it, and keeps the other values" $'0 url: shop\npool: 5' "$(compare) $(served app.yaml shop 8868)"
