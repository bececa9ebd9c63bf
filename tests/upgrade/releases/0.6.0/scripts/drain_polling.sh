# shellcheck shell=bash
# Drains a pod with one request, as a preStop hook does.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
register orders 10.0.0.1
register orders 10.0.0.2
curl -fsS -A python-httpx/0.28.1 http://127.0.0.1:8848/eureka/apps/ > /dev/null
check "the hook succeeds if only a Python client of Eureka calls" 0 "$(status \
  curl --fail-with-body -sS -X PUT 'http://127.0.0.1:8848/nacos/v3/admin/muster/drain?addresses=10.0.0.1:80&timeout=45')"
check "clients no longer get the instance" 10.0.0.2 "$(listed orders)"
