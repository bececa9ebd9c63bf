# shellcheck shell=bash
# Lets a deployment wait for its instances, and names services.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
check "an unknown service has no instances" 0 "$(muster instance list orders --output json | jq length)"
register orders 10.0.0.1
register orders 10.0.0.2 healthy=false
register orders 10.0.0.3 enabled=false
check "the gate counts what is healthy and enabled" 10.0.0.1 \
  "$(muster instance list orders --output json | jq -r '.[] | select(.healthy and .enabled) | .ip')"
check "--healthy-only leaves out what is unhealthy" 2 "$(muster instance list orders --healthy-only --output json | jq length)"
check "a server that is down fails the gate" 1 "$(status muster instance list orders --server 127.0.0.1:8858)"

check "a new name with a slash is refused" 1 "$(status muster instance register api/v1 127.0.0.1:8848 --persistent)"
muster instance register DEFAULT_GROUP@@api/v1 127.0.0.1:8848 --persistent
check "after a group, a slash belongs to the name" 127.0.0.1 "$(listed api/v1)"
muster instance deregister api/v1 127.0.0.1:8848 --persistent
check "a deregistered instance is gone" "" "$(listed api/v1)"

muster instance register public/DEFAULT_GROUP/stock 127.0.0.1:8848 --persistent
check "the printed form of a name creates the service" 127.0.0.1 "$(listed stock)"
muster instance register DEFAULT_GROUP/mail 127.0.0.1:8848 --persistent
check "so does a name with the default group" 127.0.0.1 "$(listed mail)"

muster instance register public/SHOP@@cart 127.0.0.1:8848 --persistent
check "the form with @@ names a group" 127.0.0.1 "$(listed SHOP@@cart)"
