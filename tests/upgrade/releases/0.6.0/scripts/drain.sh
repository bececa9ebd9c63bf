# shellcheck shell=bash
# Drains instances before they are stopped.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
for ip in 10.0.0.1 10.0.0.2 10.0.0.3; do register orders $ip; done
register payments 10.0.0.2
register payments 10.0.0.3
muster instance drain orders 10.0.0.3:80 --dry-run
check "a drain without callers is safe" true "$(muster instance drain orders 10.0.0.1:80 --output json | jq .safe_to_stop)"
check "a host is drained" 0 "$(status muster instance drain --host 10.0.0.2)"
check "clients get only what is not drained" "10.0.0.3, 10.0.0.3" "$(listed orders), $(listed payments)"
check "an unknown instance is not safe to stop" 1 "$(status muster instance drain orders 10.0.0.9:80)"
muster instance enable orders 10.0.0.1:80
muster instance enable --host 10.0.0.2
check "enabling undoes a drain" "10.0.0.1 10.0.0.2 10.0.0.3" "$(listed orders)"
