# shellcheck shell=bash
# Names one member of a context.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

pair --set access.mode=open
muster context add prod --server 127.0.0.1:8848,127.0.0.1:8858 -n prod
export MUSTER_CONTEXT=prod
eventually muster config set orders --content of-public -n public
muster config set orders --content old --new-namespace
check "a read at one member finds the context's namespace" old "$(muster config get orders --server 127.0.0.1:8858)"
muster config export saved --server 127.0.0.1:8858
check "so does an export" old "$(cat saved/DEFAULT_GROUP/orders)"
check "and a write" 0 "$(status muster config set orders --content new --if-version 1 --server 127.0.0.1:8858)"
check "which leaves public alone" of-public "$(served orders)"
