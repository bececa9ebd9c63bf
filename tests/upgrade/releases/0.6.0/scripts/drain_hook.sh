# shellcheck shell=bash
# Drains a pod with the preStop hook.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
register orders 10.0.0.1
register orders 10.0.0.2
drain=http://127.0.0.1:8848/nacos/v3/admin/muster/drain
hook() {
  curl -sS --max-time 9 -o /dev/null -w '%{http_code}' -X PUT "$drain?addresses=$1&untilRestart=true&ignoreMembers=true&timeout=5"
}
check "the hook succeeds" 200 "$(hook 10.0.0.1:80)"
check "clients no longer get the instance" 10.0.0.2 "$(listed orders)"
check "the hook gives up at an unknown address" 404 "$(hook 10.0.0.9:80)"
register orders 10.0.0.1
check "the restarted process gets calls" 2 "$(muster instance list orders -o json | jq 'map(select(.enabled)) | length')"

curl -fsS -A 'Apache-HttpClient/5.4.1 (Java/17.0.15)' http://127.0.0.1:8848/eureka/apps/ > /dev/null
check "a drain is not safe before Eureka's clients have asked" 1 "$(status muster instance drain orders 10.0.0.2:80 --timeout 1)"
check "it also waits for the cache of Spring Cloud" true \
  "$(curl -fsS "$drain?serviceName=orders&addresses=10.0.0.2:80" | jq 'any(.blockers[]; .name == "Eureka" and .reason == "cached")')"
