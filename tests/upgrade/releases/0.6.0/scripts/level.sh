# shellcheck shell=bash
# Saves a draft during an upgrade from 0.4.0.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

mkdir "$HOME/data-8848"
tar -xzf "$RELEASES/0.4.0/data.tar.gz" -C "$HOME/data-8848"
node 8848 --id 1 --members 1@127.0.0.1:8848
level() {
  muster cluster status -o json | jq .feature_level.cluster
}
check "a person who says no keeps the way back" "1 5" \
  "$(echo n | status script -qec 'muster config set draft --content new --propose' /dev/null) $(level)"
muster config set draft --content new --propose 2> warning
check "a script is warned, and goes on" "1 6" "$(grep -c 'raises the feature level' warning) $(level)"
