# shellcheck shell=bash
# Backs a cluster up, and restores it.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

node 8848
node 8858
node 8868
publish() {
  curl -fsS http://127.0.0.1:8848/nacos/v1/cs/configs --data "group=DEFAULT_GROUP&dataId=orders&content=$1" > /dev/null
}
muster instance register database 127.0.0.1:8848 --persistent
publish saved
muster snapshot save backup
check "a backup can be inspected" 0 "$(status muster snapshot inspect backup)"
muster snapshot restore backup --server 127.0.0.1:8858
check "a new cluster serves the backup" "127.0.0.1 saved" "$(listed database 8858) $(served orders '' 8858)"

muster export > services.jsonl
muster import --server 127.0.0.1:8868 services.jsonl --dry-run
check "a dry run imports nothing" "" "$(listed database 8868)"
muster import --server 127.0.0.1:8868 services.jsonl
check "a new cluster serves the export" 127.0.0.1 "$(listed database 8868)"

publish later
check "a restore does not replace data unasked" "1 later" "$(status muster snapshot restore backup) $(served orders)"
check "--only-missing keeps it" "0 later" "$(status muster snapshot restore backup --only-missing) $(served orders)"
check "--overwrite replaces it" "0 saved" "$(status muster snapshot restore backup --overwrite) $(served orders)"
