# shellcheck shell=bash
# Deploys configurations from the checkouts of two users.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

printf only-for-tests > password
node 8848 --set access.mode=enforced --set "access.first_admin_password_file=$PWD/password"
for user in nacos bob; do muster context add $user --server 127.0.0.1:8848; done
muster login nacos --context nacos < password
export MUSTER_CONTEXT=nacos
muster user create bob < password
muster role add developers bob
muster permission add developers 'public:*:config/*' rw
muster login bob --context bob < password

muster config set orders --content exported
muster config set payments --content exported
git init --quiet nacos
muster config export nacos/configs
commit nacos
git clone --quiet nacos bob
# deploy USER ID CONTENT: commits an edit, imports the user's checkout, and prints the exit code.
deploy() {
  printf %s "$3" > "$1/configs/DEFAULT_GROUP/$2"
  commit "$1"
  status muster config import "$1/configs" --policy overwrite --context "$1"
  commit "$1"
}

deploy nacos orders first
deploy bob payments second
check "an outdated checkout keeps a colleague's import" first "$(muster config get orders)"
git -C bob pull --quiet --rebase
check "an edit does not replace it, also in an updated checkout" "1 first" "$(deploy bob orders third) $(muster config get orders)"
muster config export bob/configs --overwrite --context bob
check "after an export it does" "0 third" "$(deploy bob orders third) $(muster config get orders)"
check "an outdated edit does not" "1 third" "$(deploy nacos orders fourth) $(muster config get orders)"
