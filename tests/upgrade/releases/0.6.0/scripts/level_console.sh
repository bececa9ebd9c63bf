# shellcheck shell=bash
# Saves a draft in the console during an upgrade from 0.4.0.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

mkdir "$HOME/data-8848"
tar -xzf "$RELEASES/0.4.0/data.tar.gz" -C "$HOME/data-8848"
node 8848 --id 1 --members 1@127.0.0.1:8848
level() {
  muster cluster status -o json | jq .feature_level.cluster
}
form() {
  curl -sS -H 'Origin: http://127.0.0.1:8848' http://127.0.0.1:8848/nacos/ui/edit-config --data "id=draft&content=new&propose=true$1"
}
seen=$(form '' | sed -n 's/.*name="seen" value="\([^"]*\)".*/\1/p')
check "the review asks" "1 5" "$(form '' | grep -c 'Propose it anyway.*name="raise_level"') $(level)"
check "a form that has not asked gets the question" "1 5" "$(form "&seen=$seen" | grep -c 'name="raise_level"') $(level)"
form "&seen=$seen&raise_level=true"
check "the answer raises the level, and publishes nothing" "6 nothing" "$(level) $(served draft)"
