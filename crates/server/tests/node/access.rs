//! The commands for access control, with a node that enforces or only observes permissions.

use crate::process::{Process, muster};
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// A user of the command line with a separate home folder, which stores the logins.
pub(crate) struct Operator<'n> {
    node: &'n Process,
    pub(crate) home: TempDir,
}

impl<'n> Operator<'n> {
    pub(crate) fn of(node: &'n Process) -> Self {
        let home = tempfile::tempdir().unwrap();
        Self { node, home }
    }

    /// Runs a command that may ask for a password, and enters `secret`. Returns its exit code and its output.
    pub(crate) fn runs(&self, command: &str) -> (Option<i32>, String) {
        self.runs_with(command, "secret")
    }

    pub(crate) fn runs_with(&self, command: &str, password: &str) -> (Option<i32>, String) {
        let mut child = muster()
            .args(command.split(' '))
            .args(["--server", &self.node.http])
            .env("HOME", self.home.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // A command that needs no password may have ended already.
        let _ = writeln!(child.stdin.take().unwrap(), "{password}");
        let ended = child.wait_with_output().unwrap();
        let code = muster_testkit::exit_code(&ended);
        let said = [ended.stdout, ended.stderr].concat();
        (code, String::from_utf8(said).unwrap())
    }
}

fn start(mode: &str) -> Process {
    Process::start(&["--set".to_owned(), format!("access.mode={mode}")])
}

#[test]
fn a_node_that_enforces_permissions_logs_how_to_create_the_first_administrator() {
    start("enforced")
        .line("nobody can log in, because there is no administrator: run `muster user first-admin` on this machine");
}

#[test]
fn commands_without_a_login_fail_and_say_to_log_in() {
    for (mode, commands) in [
        (
            "enforced",
            &["service list", "cluster status", "access report", "user list"][..],
        ),
        // Without the permission to see the events, the output must not say that there are none.
        ("observe", &["access report", "audit", "user list"]),
    ] {
        let node = start(mode);
        let stranger = Operator::of(&node);
        for command in commands {
            let (code, said) = stranger.runs(command);
            assert_eq!(code, Some(1), "{mode}: {command}: {said}");
            assert!(said.contains("log in"), "{mode}: {command}: {said}");
            assert!(!said.contains("no request would be refused"), "{said}");
        }
    }
}

/// Runs the commands of a page in a shell, as they are written there. Each gets a password, which only some of them read.
fn run_as_written(commands: &str, node: &Process, folder: &Path) -> String {
    let commands = commands
        .replace("HOST:PORT", &node.http)
        .replace("DATA_DIR", &folder.join("data").display().to_string());
    let program = env!("CARGO_BIN_EXE_muster");
    let script = format!("set -e\nmuster() {{ echo secret | '{program}' \"$@\"; }}\n{commands}");
    let ended = Command::new("sh")
        .args(["-c", &script])
        .env_clear()
        .env("HOME", folder)
        // The page sets it once for all its commands.
        .env("MUSTER_SERVER", &node.http)
        .output()
        .unwrap();
    let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert!(ended.status.success(), "{script}\n{said}");
    said
}

#[test]
fn access_control_is_turned_on_for_running_clients_with_the_steps_of_the_documentation() {
    let page = include_str!("../../../../docs/operations/access-control.md");
    let (_, steps) = page
        .split_once("## Turn on access control for running clients")
        .unwrap();
    let steps = steps.split("\n## ").next().unwrap();
    let blocks: Vec<&str> = steps.split("```").skip(1).step_by(2).collect();
    let [observe, login, accounts, report] = blocks[..] else {
        panic!("{blocks:?}");
    };
    let observe = observe.strip_prefix("toml").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let start = |settings: &str| {
        let file = folder.join("muster.toml");
        fs::write(&file, settings).unwrap();
        let data = folder.join("data");
        Process::start(&[
            format!("--config={}", file.display()),
            format!("--set=data_dir={}", data.display()),
        ])
    };
    let list = |node: &Process, login: &str| {
        let target = format!("/nacos/v1/ns/instance/list?serviceName=orders{login}");
        let answer = node.ask("GET", &target, "");
        answer.split(' ').nth(1).unwrap().to_owned()
    };

    let node = start(observe);
    assert_eq!(list(&node, ""), "200");
    // The node writes it a moment after it is ready.
    let token = folder.join("data/bootstrap-token");
    let is_written = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        fs::metadata(&token).is_ok_and(|file| file.len() > 0)
    });
    assert!(is_written);
    run_as_written(login, &node, folder);
    run_as_written(accounts, &node, folder);
    let of_shop = "&username=shop&password=secret";
    assert_eq!(list(&node, of_shop), "200");
    let said = run_as_written(report, &node, folder);
    assert!(said.contains("anonymous") && said.contains("naming/orders"), "{said}");
    assert!(!said.contains("shop"), "{said}");
    node.stop();

    let node = start(&observe.replace("observe", "enforced"));
    assert_eq!(list(&node, ""), "403");
    assert_eq!(list(&node, of_shop), "200");
}

#[test]
fn removing_something_that_does_not_exist_fails() {
    let node = start("enforced");
    let admin = Operator::of(&node);
    for (command, code, expected) in [
        ("user first-admin", 0, "created the administrator nacos"),
        ("user first-admin", 1, "there is already an administrator"),
        ("login nacos", 0, "logged in"),
        ("user create ann", 0, "created user ann"),
        ("role add dev ann", 0, "gave role dev to user ann"),
        ("permission add dev public:*:* r", 0, "added the permission"),
        ("role remove deev ann", 1, "user ann does not have the role deev"),
        ("role delete deev", 1, "there is no role deev"),
        (
            "permission remove dev public:*:* rw",
            1,
            "the role dev does not have this permission",
        ),
        ("user delete anne", 1, "there is no user anne"),
        ("user delete nacos", 1, "give the role ROLE_ADMIN to another user first"),
        ("permission remove dev public:*:* r", 0, "removed the permission"),
        ("role remove dev ann", 0, "took role dev from user ann"),
        ("user delete ann", 0, "deleted user ann"),
        ("access report", 0, "no request would be refused"),
    ] {
        let (ended, said) = admin.runs(command);
        assert_eq!(ended, Some(code), "{command}: {said}");
        assert!(said.contains(expected), "{command}: {said}");
    }
}

#[test]
fn the_audit_names_who_has_changed_the_cluster_or_a_configuration() {
    let node = start("enforced");
    let admin = Operator::of(&node);
    let backup = admin.home.path().join("backup");
    for command in [
        "user first-admin",
        "login nacos",
        "cluster switch check false",
        "instance register ledger 10.0.0.1:80 --persistent",
        "instance deregister ledger 10.0.0.1:80",
        &format!("snapshot save {}", backup.display()),
        &format!("snapshot restore {}", backup.display()),
    ] {
        let (code, said) = admin.runs(command);
        assert_eq!(code, Some(0), "{command}: {said}");
    }
    let configuration = "dataId=app.yaml&group=shop&content=port&username=nacos&password=secret";
    let published = node.ask("POST", &format!("/nacos/v1/cs/configs?{configuration}"), "");
    assert!(published.starts_with("HTTP/1.1 200"), "{published}");
    let (_, said) = admin.runs("audit");
    for (change, resource) in [
        ("log in", "command line"),
        ("set switch", "check to false"),
        (
            " register instance",
            "10.0.0.1:80 of public:DEFAULT_GROUP:naming/ledger",
        ),
        (
            "deregister instance",
            "10.0.0.1:80 of public:DEFAULT_GROUP:naming/ledger",
        ),
        ("restore snapshot", ""),
        ("publish configuration", "public:shop:config/app.yaml"),
    ] {
        let changed = said.lines().find(|line| line.contains(change));
        let changed = changed.unwrap_or_else(|| panic!("{said}"));
        for part in ["user:nacos", "127.0.0.1", resource, "done"] {
            assert!(changed.contains(part), "{part}: {changed}");
        }
    }
}

#[test]
fn a_service_logs_in_with_a_generated_password() {
    let node = start("enforced");
    let admin = Operator::of(&node);
    for (command, expected) in [("user first-admin", "created"), ("login nacos", "logged in")] {
        assert!(admin.runs(command).1.contains(expected));
    }
    for command in ["user create orders --generate", "user password orders --generate"] {
        let (_, said) = admin.runs(command);
        // A note about the ended login can follow.
        let password = said.lines().next().unwrap().rsplit(' ').next().unwrap();
        let (_, said) = Operator::of(&node).runs_with("login orders", password);
        assert!(said.contains("logged in"), "{command}: {said}");
    }
}

#[test]
fn an_import_of_accounts_fails_if_a_permission_is_refused() {
    let node = start("enforced");
    let admin = Operator::of(&node);
    for command in ["user first-admin", "login nacos"] {
        let (code, said) = admin.runs(command);
        assert_eq!(code, Some(0), "{command}: {said}");
    }
    let folder = tempfile::tempdir().unwrap();
    let mut command = "access import".to_owned();
    for (name, rows) in [
        (
            "users.csv",
            "username,password,enabled\nann,$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu,1\n",
        ),
        ("roles.csv", "username,role\nann,dev\n"),
        (
            "permissions.csv",
            "role,resource,action\ndev,public:*:*,r\ndev,public:*:*,x\n",
        ),
    ] {
        let file = folder.path().join(name);
        fs::write(&file, rows).unwrap();
        command += &format!(" {}", file.display());
    }
    let (code, said) = admin.runs(&command);
    assert_eq!(code, Some(1), "{said}");
    for text in ["created 1 user and added 1 permission ", "refused 1 permission\n"] {
        assert!(said.contains(text), "{said}");
    }
}

/// Of the password `nacos`.
const HASH: &str = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";

fn administrator(node: &Process) -> Operator<'_> {
    let admin = Operator::of(node);
    // The mark that Windows writes is no part of the password.
    for (command, password) in [("user first-admin", "\u{feff}secret\r"), ("login nacos", "secret")] {
        let (code, said) = admin.runs_with(command, password);
        assert_eq!(code, Some(0), "{command}: {said}");
    }
    admin
}

#[test]
fn an_import_names_each_row_and_enables_no_disabled_user() {
    let node = start("enforced");
    let admin = administrator(&node);
    let dump = format!(
        "insert  ignore into `users` values ('ann','{HASH}',TRUE),\n\
         ('off1','{HASH}',FALSE),('off2','{HASH}','f'),('off3','{HASH}',b'0'),\n\
         ('plain','hunter2',1),('unclear','{HASH}',2),('short',1);\n\
         INSERT INTO roles VALUES ('ann','dev'),('off1','old');\n\
         INSERT INTO permissions VALUES ('dev','public:*:*','r'),('old','public:*:*','r');"
    );
    let names = || {
        admin
            .runs("user list")
            .1
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    };
    let (code, preview) = admin.runs_with("access import --dry-run -", &dump);
    assert_eq!((code, &*names()), (Some(1), "USER ROLES nacos ROLE_ADMIN"), "{preview}");
    let (code, said) = admin.runs_with("access import -", &format!("{dump}\nUPDATE users SET enabled = 0;"));
    assert_eq!((code, &*names()), (Some(1), "USER ROLES nacos ROLE_ADMIN"), "{said}");

    let (code, said) = admin.runs_with("access import -", &dump);
    assert_eq!(
        (code, &*names()),
        (Some(1), "USER ROLES ann dev nacos ROLE_ADMIN"),
        "{said}"
    );
    assert_eq!(preview.replace("changed nothing; an import would have ", ""), said);
    for part in [
        "2     user off3: is disabled",
        "3     user plain: the password is no hash",
        "3     user unclear: users.enabled is neither true nor false",
        "3     a row of users has 2 values for 3 columns",
        "created 1 user and added 1 permission and 1 role of users; skipped 5 rows",
    ] {
        assert!(said.contains(part) && !said.contains("hunter2"), "{part}: {said}");
    }

    // Only the cluster knows that the cost 31 is too high.
    let users = format!("username;password\nbob;{HASH}\nslow;{}", HASH.replace("$10$", "$31$"));
    let (code, said) = admin.runs_with("access import -", &users);
    assert!(code == Some(1) && said.contains("user slow: the hash"), "{said}");
    let (code, said) = admin.runs_with("access import - --output JSON", "Role;Username\r\ndev;bob\r");
    assert!(code == Some(0) && said.contains("\"roles_added\": 1"), "{said}");
    assert_eq!(names(), "USER ROLES ann dev bob dev nacos ROLE_ADMIN");

    let users = format!("username,password\nLDAP_alice,{HASH}\ncarol,{HASH}");
    let (code, said) = admin.runs_with("access import -", &users);
    assert!(
        code == Some(0) && said.contains("ldap.url: LDAP_alice") && said.contains("`muster user password`: carol"),
        "{said}"
    );
    assert_eq!(admin.runs_with("login LDAP_alice", "nacos").0, Some(1));
    assert_eq!(admin.runs_with("login carol", "nacos").0, Some(1));
}

#[test]
fn a_refusal_names_the_command_that_gives_the_permission() {
    let node = start("enforced");
    let (admin, ann) = (administrator(&node), Operator::of(&node));
    let advice = format!("run `muster login USER --server {}`", node.http);
    assert!(ann.runs("instance list orders").1.contains(&advice));
    admin.runs("user create ann");
    admin.runs("role add dev ann");
    ann.runs("login ann");
    let (_, said) = ann.runs("instance list orders");
    let (_, command) = said
        .trim()
        .split_once("with: muster ")
        .unwrap_or_else(|| panic!("{said}"));
    assert_eq!(admin.runs(&command.replace("ROLE", "dev").replace('\'', "")).0, Some(0));
    assert!(!ann.runs("instance list orders").1.contains("403"));
}

#[test]
fn a_login_is_extended_to_members_of_its_cluster_and_to_no_other_server() {
    let (node, other) = (start("enforced"), start("enforced"));
    let admin = administrator(&node);
    // As if the login were older than the member: it knows the cluster only by another address.
    let file = admin.home.path().join(".muster/tokens");
    let stored = fs::read_to_string(&file).unwrap().replace("127.0.0.1", "localhost");
    fs::write(&file, stored).unwrap();
    let stranger = Operator { node: &other, ..admin };
    assert!(stranger.runs("user list").1.contains("muster login USER"));
    let admin = Operator {
        node: &node,
        ..stranger
    };
    let (code, said) = admin.runs("user list");
    assert_eq!(code, Some(0), "{said}");
}

#[test]
fn a_service_gets_tokens_with_the_secret_that_its_registration_prints() {
    let arguments = ["--set", "access.mode=enforced", "--set", "log.filter=debug"];
    let node = Process::start(&arguments.map(str::to_owned));
    let admin = Operator::of(&node);
    let mut secrets = Vec::new();
    for (command, code, expected) in [
        ("user first-admin", 0, "created the administrator nacos"),
        ("login nacos", 0, "logged in"),
        (
            "client create orders --role dev --scope read",
            0,
            "registered client orders",
        ),
        ("client create orders", 1, "client 'orders' already exists"),
        ("permission add dev public:*:* r", 0, "added the permission"),
        (
            "client update orders --token-seconds 0",
            1,
            "tokens must be valid for 1 to 86400 s",
        ),
        ("client update orders --token-seconds 60", 0, "changed client orders"),
        ("client update orders", 1, "nothing to change"),
        ("client list", 0, "60 s"),
        ("client secret orders", 0, "the one before is still valid"),
    ] {
        let (ended, said) = admin.runs(command);
        assert_eq!(ended, Some(code), "{command}: {said}");
        assert!(said.contains(expected), "{command}: {said}");
        secrets.extend(
            said.split_whitespace()
                .find(|word| word.starts_with("muster_"))
                .map(str::to_owned),
        );
    }
    assert_eq!(secrets.len(), 2);
    let ask = |secret: &str| {
        let form = format!("grant_type=client_credentials&client_id=orders&client_secret={secret}");
        node.send(
            "POST",
            "/oauth/token",
            "Content-Type: application/x-www-form-urlencoded\r\n",
            &form,
        )
    };
    let list = |token: &str| {
        let headers = format!("Authorization: Bearer {token}\r\n");
        node.ask("GET", "/nacos/v1/ns/instance/list?serviceName=orders", &headers)
    };
    for secret in secrets.clone() {
        let answer = ask(&secret);
        let token = answer
            .split("\"access_token\":\"")
            .nth(1)
            .and_then(|rest| rest.split('"').next());
        let token = token.unwrap_or_else(|| panic!("{answer}"));
        assert!(list(token).starts_with("HTTP/1.1 200"));
        secrets.push(token.to_owned());
    }
    for (command, code, expected) in [
        ("client secret orders --end-others", 0, "ended all secrets and tokens"),
        ("client delete orders", 0, "deleted client orders"),
        ("client delete orders", 1, "there is no client orders"),
    ] {
        let (ended, said) = admin.runs(command);
        assert_eq!(ended, Some(code), "{command}: {said}");
        assert!(said.contains(expected), "{command}: {said}");
        assert!(ask(&secrets[0]).starts_with("HTTP/1.1 401"), "{command}");
    }
    let log = node.stop_and_read_log();
    for secret in secrets {
        let line = log.iter().find(|line| line.to_string().contains(&secret));
        assert_eq!(line, None);
    }
}

#[test]
fn clients_keep_their_secrets_and_those_in_a_query_reach_neither_log_nor_audit() {
    let node = Process::start(&["--set", "log.filter=debug"].map(str::to_owned));
    let admin = Operator::of(&node);
    let table = admin.home.path().join("clients.csv");
    let rows = "client_id,client_secret,authorized_grant_types\nbilling,{noop}hush-1,client_credentials\n";
    fs::write(&table, rows).unwrap();
    let import = format!("access import {}", table.display());
    for (command, input, expected) in [
        ("user first-admin", "top", "created"),
        ("login nacos", "top", "logged in"),
        (
            &format!("{import} --dry-run"),
            "",
            "would have registered 1 OAuth2 client,",
        ),
        (&import, "", "registered 1 OAuth2 client,"),
        (&import, "", "exists already"),
        (
            "client create orders --secret-file -",
            "hush-2",
            "registered client orders",
        ),
        ("client secret orders --secret-file -", "hush-3", "has a new secret"),
    ] {
        let (ended, said) = admin.runs_with(command, input);
        assert!(
            ended == Some(0) && said.contains(expected) && !said.contains("hush"),
            "{command}: {said}"
        );
    }
    for (id, number, status) in [
        ("billing", 1, 200),
        ("orders", 2, 200),
        ("orders", 3, 200),
        ("orders", 4, 401),
    ] {
        let path = format!("/oauth/token?grant_type=client_credentials&client_id={id}&client_secret=hush-{number}");
        let answer = node.ask("POST", &path, "");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
    }
    let (_, events) = admin.runs("audit");
    assert!(events.contains("wrong secret") && !events.contains("hush"), "{events}");
    let log = node.stop_and_read_log();
    assert_eq!(log.iter().find(|line| line.to_string().contains("hush")), None);
}

#[test]
fn a_node_accepts_tokens_of_another_cluster_only_if_its_settings_say_so() {
    let issuer = start("enforced");
    let admin = Operator::of(&issuer);
    let mut said = String::new();
    for command in ["user first-admin", "login nacos", "client create orders"] {
        let (code, text) = admin.runs(command);
        assert_eq!(code, Some(0), "{command}: {text}");
        said = text;
    }
    let secret = said
        .split_whitespace()
        .find(|word| word.starts_with("muster_"))
        .unwrap();
    let form = format!("grant_type=client_credentials&client_id=orders&client_secret={secret}");
    let headers = "Content-Type: application/x-www-form-urlencoded\r\n";
    let answer = issuer.send("POST", "/oauth/token", headers, &form);
    let token = answer
        .split("\"access_token\":\"")
        .nth(1)
        .and_then(|rest| rest.split('"').next());
    let token = token.unwrap_or_else(|| panic!("{answer}"));
    let list = |node: &Process| {
        let headers = format!("Authorization: Bearer {token}\r\n");
        node.ask("GET", "/nacos/v1/ns/instance/list?serviceName=orders", &headers)
    };
    // The token names the address in the header `Host` of the request as its issuer.
    let trusted = format!(
        r#"access.issuers=[{{url="http://localhost",keys="http://{}/oauth/jwks",roles=["sub=orders -> ROLE_ADMIN"]}}]"#,
        issuer.http
    );
    let node = Process::start(&["--set", "access.mode=enforced", "--set", &trusted].map(str::to_owned));
    let answer = list(&node);
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert!(list(&start("enforced")).starts_with("HTTP/1.1 403"));
}

#[test]
fn a_lost_password_of_the_administrator_can_be_replaced_with_access_to_the_data_folder() {
    let node = start("enforced");
    let operator = Operator::of(&node);
    let elsewhere = tempfile::tempdir().unwrap();
    let recover = |folder: &Path| format!("user recover-admin --data-dir {}", folder.display());
    for (command, password, code, expected) in [
        ("user first-admin", "forgotten", 0, "created"),
        ("login nacos", "forgotten", 0, "logged in"),
        (&recover(elsewhere.path()), "new", 1, "the data folder of this server?"),
        (
            &recover(node.data_dir()),
            "new",
            0,
            "set the password of the administrator nacos",
        ),
        ("user list", "", 1, "log in"),
        ("login nacos", "forgotten", 1, "wrong password"),
        ("login nacos", "new", 0, "logged in"),
        ("user list", "", 0, "ROLE_ADMIN"),
    ] {
        let (ended, said) = operator.runs_with(command, password);
        assert_eq!(ended, Some(code), "{command}: {said}");
        assert!(said.contains(expected), "{command}: {said}");
    }
    assert!(!node.data_dir().join("recovery-token").exists());
}

#[test]
fn a_node_that_other_machines_can_reach_enforces_permissions_without_being_told() {
    let node = Process::start(&["--set".to_owned(), "listen=0.0.0.0:0".to_owned()]);
    let list = "/nacos/v1/ns/instance/list?serviceName=orders";
    assert!(node.ask("GET", list, "").starts_with("HTTP/1.1 403"));
    let member = "id=9&client_address=10.0.0.9%3A8848&peer_address=10.0.0.9%3A9849";
    let added = node.ask("POST", &format!("/nacos/v3/admin/muster/cluster/members?{member}"), "");
    assert!(added.starts_with("HTTP/1.1 403"), "{added}");
}

#[test]
fn a_published_or_short_key_for_tokens_ends_the_start_and_is_not_shown() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token.key");
    let published = format!("SecretKey{}", "0123456789".repeat(6));
    for key in [published.as_str(), "", "c2hvcnQ="] {
        std::fs::write(&file, key).unwrap();
        let ended = muster()
            .args(["server", "--listen", "127.0.0.1:0", "--data-dir"])
            .arg(folder.path().join("data"))
            .arg(format!("--set=access.token_secret_file={}", file.display()))
            .output()
            .unwrap();
        let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
        assert_eq!(ended.status.code(), Some(1), "{key}: {said}");
        assert!(said.contains("access.token_secret_file"), "{said}");
        assert!(key.is_empty() || !said.contains(key), "{said}");
    }
}

#[test]
fn passwords_and_tokens_appear_in_no_log_and_no_metric() {
    let arguments = ["--set", "access.mode=enforced", "--set", "log.filter=debug"];
    let node = Process::start(&arguments.map(str::to_owned));
    let (password, wrong) = ("correct-horse", "wrong-horse");
    let (code, said) = Operator::of(&node).runs_with("user first-admin", password);
    assert_eq!(code, Some(0), "{said}");
    let login = |password: &str| {
        let target = format!("/nacos/v1/auth/login?username=nacos&password={password}");
        node.ask("POST", &target, "")
    };
    assert!(login(wrong).starts_with("HTTP/1.1 403"));
    let answer = login(password);
    let token = answer
        .split("\"accessToken\":\"")
        .nth(1)
        .and_then(|rest| rest.split('"').next());
    let token = token.unwrap_or_else(|| panic!("{answer}")).to_owned();
    let list = "/nacos/v1/ns/instance/list?serviceName=orders";
    for (credentials, status) in [
        (format!("accessToken={token}"), "200"),
        (format!("accessToken={token}x"), "403"),
        (format!("username=nacos&password={password}"), "200"),
        (format!("username=nacos&password={wrong}"), "403"),
    ] {
        let answer = node.ask("GET", &format!("{list}&{credentials}"), "");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{answer}");
    }
    let metrics = node.ask("GET", "/metrics", &format!("Authorization: Bearer {token}\r\n"));
    assert!(metrics.starts_with("HTTP/1.1 200"), "{metrics}");
    let log = node.stop_and_read_log();
    assert!(log.len() > 5, "{log:?}");
    for secret in [&token, password, wrong] {
        assert!(!metrics.contains(secret));
        let line = log.iter().find(|line| line.to_string().contains(secret));
        assert_eq!(line, None);
    }
}

#[test]
fn removing_an_instance_or_member_that_does_not_exist_fails() {
    let node = start("open");
    let operator = Operator::of(&node);
    for (command, code, expected) in [
        ("instance register ledger 10.0.0.1:80 --persistent", 0, "registered"),
        (
            "instance deregister ledger 10.0.0.2:80",
            1,
            "has no instance 10.0.0.2:80",
        ),
        ("instance deregister ledgr 10.0.0.1:80", 1, "does not exist"),
        ("instance deregister ledger 10.0.0.1:80", 0, "deregistered 10.0.0.1:80"),
        // The instance was removed, so a second attempt fails.
        ("instance deregister ledger 10.0.0.1:80", 1, "ledger"),
        ("cluster remove 9", 1, "the cluster has no member 9"),
    ] {
        let (ended, said) = operator.runs(command);
        assert_eq!(ended, Some(code), "{command}: {said}");
        assert!(said.contains(expected), "{command}: {said}");
    }
}

#[test]
fn a_backup_replaces_the_first_administrator_of_a_new_cluster_but_no_changed_password() {
    let (old, new) = (start("enforced"), start("enforced"));
    let (first, second) = (Operator::of(&old), Operator::of(&new));
    let backup = first.home.path().join("backup");
    let [save, restore] = ["save", "restore"].map(|verb| format!("snapshot {verb} {}", backup.display()));
    for (admin, command, password, code, expected) in [
        (&first, "user first-admin", "secret", 0, ""),
        (&first, "login nacos", "secret", 0, ""),
        (&first, &save, "", 0, ""),
        (&first, "user password nacos", "changed", 0, ""),
        (&first, "login nacos", "changed", 0, ""),
        (&first, &restore, "", 1, "1 password (nacos)"),
        (&second, "user first-admin", "temporary", 0, ""),
        (&second, "login nacos", "temporary", 0, ""),
        (&second, &restore, "", 0, "1 user with"),
        (&second, "login nacos", "secret", 0, ""),
    ] {
        let (ended, said) = admin.runs_with(command, password);
        assert!(ended == Some(code) && said.contains(expected), "{command}: {said}");
    }
}

#[test]
fn an_import_translates_the_expressions_of_nacos_and_names_the_rest() {
    let node = start("enforced");
    let admin = administrator(&node);
    let dump = format!(
        "INSERT INTO users VALUES ('ann','{HASH}',1); INSERT INTO roles VALUES ('ann','dev');\n\
         INSERT INTO permissions VALUES ('dev','dev:*','r'),('dev',':*:config/(orders|stock)*','r'),('dev',':*:naming/a+','r');"
    );
    let (code, said) = admin.runs_with("access import -", &dump);
    assert!(
        code == Some(1) && said.contains("a+ r: it is a regular expression"),
        "{said}"
    );
    let (_, listed) = admin.runs("permission list");
    for resource in ["dev:*:*", ":*:config/orders*", ":*:config/stock*"] {
        assert!(listed.contains(resource) && !listed.contains("a+"), "{listed}");
    }
    for command in ["permission add dev *:* w", "permission remove dev *:* w"] {
        assert_eq!(admin.runs(command).0, Some(0), "{command}");
    }
}

#[test]
fn an_import_grants_what_the_version_of_nacos_has_granted() {
    let node = start("enforced");
    let admin = administrator(&node);
    let accounts = format!("INSERT INTO users VALUES ('ann','{HASH}',1); INSERT INTO roles VALUES ('ann','dev');");
    let (old_row, wildcard) = (",('dev',':*:*','r')", "('dev','p*:*:*','r')");
    let configs = |rows| format!("INSERT INTO config_info (data_id, tenant_id) VALUES {rows};");
    let (of_2, upgraded) = (
        configs("('a',''),('b',''),('c','public')"),
        configs("('a',''),('a','public')"),
    );
    for (permissions, configs, code, expected) in [
        (wildcard, "", 0, "if it comes from an older Nacos"),
        (wildcard, &*of_2, 1, "would also match the namespace public"),
        (
            &format!("{wildcard}{old_row}"),
            "",
            1,
            "would also match the namespace public",
        ),
        (
            &format!("{wildcard}{old_row}"),
            &upgraded,
            0,
            "if it comes from an older Nacos",
        ),
        (wildcard, &upgraded, 0, "permission dev p*:*:* r\n"),
        (
            "('dev','public*:*:*','r')",
            &of_2,
            1,
            "would also match the namespace public",
        ),
        ("('dev','n:*:*','wr')", "", 0, "dev n:*:* rw, for n:*:* wr"),
        ("('dev','n:*:*','R')", "", 1, "grants nothing at Nacos"),
        (
            "('dev','cluster','rw')",
            "",
            1,
            "at Nacos, this resource grants nothing",
        ),
    ] {
        let dump = format!("{accounts}\nINSERT INTO permissions VALUES {permissions};\n{configs}");
        let (ended, said) = admin.runs_with("access import --dry-run -", &dump);
        assert!(ended == Some(code) && said.contains(expected), "{dump}: {said}");
    }
}
