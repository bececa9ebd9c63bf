# shellcheck shell=bash
# Revokes tokens and rotates passwords while programs use them, and imports as two users.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

printf only-for-tests > password
printf rotated-in-tests > new-password
pair --set access.mode=enforced --set access.password_grant=true --set "access.first_admin_password_file=$PWD/password"
muster context add prod --server 127.0.0.1:8848
export MUSTER_CONTEXT=prod
eventually sh -c 'muster login nacos < password'
muster user create shop < password
muster role add ROLE_ADMIN shop
# token_of USER
token_of() {
  curl -fsS http://127.0.0.1:8848/nacos/v1/auth/login --data "username=$1&password=only-for-tests" | jq -r .accessToken
}
# asks TOKEN [PORT]: prints the status of a request to the admin API.
asks() {
  curl -s -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $1" "http://127.0.0.1:${2:-8848}/nacos/v3/admin/core/namespace/list"
}
# after_same_password AGENT: prints the status that an earlier token gets.
after_same_password() {
  local token
  token=$(token_of shop)
  curl -fsS -A "$1" -X PUT -H "Authorization: Bearer $(token_of nacos)" http://127.0.0.1:8848/nacos/v3/auth/user \
    --data 'username=shop&newPassword=only-for-tests' >&2
  asks "$token"
}
check "a tool for Nacos that repeats a password ends no login" 200 "$(after_same_password terraform)"

secret=$(muster client create portal --grant-type password --grant-type refresh_token --scope read --output json | jq -r .client_secret)
oauth() {
  curl -fsS -u "portal:$secret" "http://127.0.0.1:8848/oauth/$1" --data "$2"
}
# of_portal FIELD: logs in, and prints one of the tokens.
of_portal() {
  oauth token 'grant_type=password&username=shop&password=only-for-tests' | jq -r ".$1"
}
own=$(token_of shop) sent=$(of_portal access_token) checked=$(of_portal access_token) refresh=$(of_portal refresh_token)
muster user password shop --keep-logins < new-password
old_clients() {
  muster user logins shop --output json | jq '[.clients[] | select(.login == "old")] | length'
}
before=$(old_clients)
check "a program that uses the admin API at two members is one client" "200 200 $((before + 1))" "$(asks "$own") $(asks "$own" 8858) $(old_clients)"
muster user logins nacos --token "$own" > /dev/null
check "it stays one when it asks for the logins of another user" $((before + 1)) "$(old_clients)"
check "so is one with an OAuth2 token" "200 $((before + 2))" "$(asks "$sent" 8858) $(old_clients)"
check "and one whose token another server checks" "true $((before + 3))" "$(oauth introspect "token=$checked" | jq .active) $(old_clients)"
oauth token "grant_type=refresh_token&refresh_token=$refresh" > /dev/null
check "and one that refreshes its token" $((before + 4)) "$(old_clients)"
check "a script does not cut them off unasked" "1 200" "$(status muster user end-old-logins shop) $(asks "$own")"
check "--yes does" "0 403" "$(status muster user end-old-logins shop --yes) $(asks "$own")"

muster config set orders --content exported
muster config export workspace
# import_as USER CONTENT: prints the exit code.
import_as() {
  printf %s "$2" > workspace/DEFAULT_GROUP/orders
  status muster config import workspace --policy overwrite --token "$(token_of "$1")"
}
for user in ann bob; do
  muster user create $user < password
  muster role add ROLE_ADMIN $user
done
check "in a shared workspace, only the import over that of another user fails" "0 0 1" \
  "$(import_as ann first) $(import_as ann second) $(import_as bob other)"

muster user create ci < password
muster role add pipeline ci
muster permission add pipeline '*:*:config/*' rw
muster config set orders --content 1 --namespace never-created --new-namespace
muster config export everything --all-namespaces --token "$(token_of ci)"
printf 2 > everything/never-created/DEFAULT_GROUP/orders
check "a pipeline imports into a namespace that is in use, but was never created" "0 2" \
  "$(status muster config import everything --policy overwrite --revert --token "$(token_of ci)") $(muster config get orders -n never-created)"

muster user create operator < password
muster role add ROLE_ADMIN operator
muster login operator < password
muster namespace list --server 127.0.0.1:8858
muster user password operator --keep-logins < new-password
muster login operator < new-password
check "the login that has rotated its own password is no running client" 0 "$(status muster user end-old-logins operator)"
