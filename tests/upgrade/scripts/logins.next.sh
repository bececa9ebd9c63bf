# shellcheck shell=bash
# Logs in with a context, and names another member of its cluster.
# shellcheck source=helpers/lib.sh
. "$(dirname "$0")/helpers/lib.sh"

printf only-for-tests > password
pair --set access.mode=enforced --set "access.first_admin_password_file=$PWD/password"
python3 -c '
import http.server
class Stranger(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        print(self.path, self.headers, flush=True)
        self.send_error(403)
http.server.HTTPServer(("127.0.0.1", 8868), Stranger).serve_forever()' > stranger.txt 2>&1 &
eventually curl http://127.0.0.1:8868
muster context add prod --server 127.0.0.1:8848 -n prod
eventually sh -c 'muster login nacos --context prod < password'
export MUSTER_CONTEXT=prod
muster namespace create prod
muster config set orders --content of-prod --server 127.0.0.1:8858 -n prod
check "another member gets the last login" of-prod "$(muster config get orders --server 127.0.0.1:8858 -n prod)"

# Leaves only the login of the context.
token=$(awk '$1 == "@login2" && $4 == "prod" { print $5 }' "$HOME/.muster/tokens")
sed -i '/ prod /!d' "$HOME/.muster/tokens"
check "a member's name alone does not get the context's token" 1 "$(status muster config get orders --server 127.0.0.1:8858 -n prod)"
check "nor does a stranger" "1 0" "$(status muster config get orders --server 127.0.0.1:8868 -n prod) $(grep -cF "$token" stranger.txt || true)"

muster user create ann < password
muster role add developers ann
muster permission add developers 'prod:*:config/*' r
MUSTER_TOKEN=$(curl -fsS http://127.0.0.1:8858/nacos/v1/auth/login --data 'username=ann&password=only-for-tests' | jq -r .accessToken)
export MUSTER_TOKEN
rm "$HOME/.muster/tokens"
check "an ordinary user's MUSTER_TOKEN works there too" of-prod "$(muster config get orders --server 127.0.0.1:8858 -n prod)"
