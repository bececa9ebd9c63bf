# shellcheck shell=bash
# Lets a deployment wait for its pods.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

python3 "$(dirname "$0")/helpers/kubernetes.py" 2> "$HOME/kubernetes.log" &
eventually test -s kubeconfig
node 8848 --set pods.mode=on --set "pods.kubeconfig=$PWD/kubeconfig"
register orders 10.1.0.1
register orders 10.1.0.2
is_withheld() {
  [ "$(listed orders)" = 10.1.0.1 ]
}
eventually is_withheld
instances() {
  muster instance list orders -o json | jq -r ".[] | select($1) | .ip" | xargs
}
check "the metadata marks an unready pod" 10.1.0.2 "$(instances '.metadata["muster.withheld"]')"
check "the gate does not count it" 10.1.0.1 "$(instances '.healthy and .enabled')"
check "a script can write its state back without disabling it" "10.1.0.1 10.1.0.2" "$(instances .enabled)"
