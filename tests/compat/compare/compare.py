#!/usr/bin/env python3
"""Sends the same requests to muster and to real Nacos and Eureka servers. Lists each difference that docs/reference/differences.md does not explain."""

import argparse
import base64
import contextlib
import hmac
import json
import re
import secrets
import shutil
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from dataclasses import dataclass, field
from http.client import BadStatusLine
from pathlib import Path
from string import Template
from urllib.parse import quote

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import cases
import servers
from answers import differences, matches
from cases import Case, Explanation, Step
from testkit import Answer, send

HERE = Path(__file__).resolve().parent
PAGE = HERE.parents[2] / "docs/reference/differences.md"
LOGS = servers.COMPAT / ".cache/compare"
# Each version of the HTTP API is compared with the Nacos that has introduced it. The build of 1.4 has no logins.
NACOS = {"v1": "1.4.1", "v2": "2.2.4", "v3": "3.1.0", "v1-login": "2.2.4", "v3-login": "3.1.0"}
NACOS |= {"v1-fields": "3.1.0", "v2-fields": "3.1.0", "v3-fields": "3.1.0"}
FILES = {"eureka": ["eureka"], "login": ["logins"], "fields": ["fields"]}
TARGETS = ["eureka", *NACOS]
# On a busy machine, the embedded database of Nacos fails concurrent writes with the status 500.
DATABASE = threading.Lock()
# Parts of the paths of what Nacos keeps in that database.
IN_DATABASE = ["/cs/config", "/namespace", "/auth/"]
# Nacos shows a change about half a second after its answer. A request that only reads is repeated while the answers differ.
NACOS_DELAY_S = 0.8
READ_ATTEMPTS = 3
CASES_AT_ONCE = 6
# These cases are many, and mostly wait.
FIELD_CASES_AT_ONCE = 30
SHOWN_CHARS_MAX = 200


@dataclass
class Outcome:
    requests: int = 0
    unexplained: list[str] = field(default_factory=list)
    used: set[Explanation] = field(default_factory=set)


def token(user: str, valid_s: int, key: bytes = servers.TOKEN_KEY) -> str:
    """Returns a token as Nacos signs it."""

    def encoded(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = json.dumps({"sub": user, "exp": int(time.time()) + valid_s}, separators=(",", ":"))
    signed = encoded(b'{"alg":"HS256"}') + "." + encoded(claims.encode())
    return f"{signed}.{encoded(hmac.digest(key, signed.encode(), 'sha256'))}"


def request(step: Step, variables: dict[str, str]) -> tuple[str, str, dict[str, str], str | None]:
    def filled(text: str) -> str:
        # Twice, because a variable can contain others. `{{x*3}}` is `xxx`.
        text = Template(Template(text).safe_substitute(variables)).safe_substitute(variables)
        return re.sub(r"\{\{(.)\*(\d+)\}\}", lambda found: found[1] * int(found[2]), text)

    method, path, body = step.method, filled(step.path), step.body and filled(step.body)
    headers = {name: filled(value) for name, value in step.headers.items()}
    if method == "REGISTER":
        instance = json.loads(filled("$instance")) | json.loads(path or "{}")
        instance = {name: value for name, value in instance.items() if value is not None}
        method, path, body = "POST", f"/eureka/apps/{instance.get('app', variables['NAME'])}", json.dumps({"instance": instance})
    if body:
        headers.setdefault("Content-Type", {"{": "application/json", "<": "application/xml"}.get(body[0], "application/x-www-form-urlencoded"))
    headers.setdefault("Accept", variables.get("accept", "*/*"))
    return method, quote(path, safe="/?&=%:@,+;"), headers, body


def send_to_real(port: int, sent: tuple[str, str, dict[str, str], str | None]) -> Answer:
    method, path, _, _ = sent
    writes_database = method != "GET" and any(part in path for part in IN_DATABASE) and "/listener" not in path
    try:
        with DATABASE if writes_database else nullcontext():
            return send(port, *sent)
    except BadStatusLine as error:
        # Nacos 2.2 answers a wrong password with the status 0.
        if error.line.split() != ["HTTP/1.1", "0"]:
            raise
        return Answer(0, "")


def play(case: Case, real: int, ours: int, delay_s: float) -> Outcome:
    name = "c" + secrets.token_hex(4)
    variables = case.variables | {"name": name, "NAME": name.upper(), "token": token("nacos", 3600), "expired": token("nacos", -3600)}
    # muster refuses a token from before the creation of its user. The age of a token follows from Nacos's lifetime of 18,000 s.
    variables |= {"forged": token("nacos", 3600, b"another key"), "own": token(name, 18_030)}
    outcome = Outcome(len(case.steps))
    for step in case.steps:
        sent = request(step, variables)
        explanations = step.explanations + case.explanations
        for attempts_left in reversed(range(READ_ATTEMPTS if step.method == "GET" else 1)):
            lines, used = [], set()
            for part, theirs, mine in differences(send_to_real(real, sent), send(ours, *sent), case.varying):
                if explanation := next((one for one in explanations if matches(part, one.parts)), None):
                    used.add(explanation)
                else:
                    lines.append(f"    {part}: real {shown(theirs)}, muster {shown(mine)}")
            if not lines or not attempts_left:
                break
            time.sleep(delay_s)
        outcome.used |= used
        if lines:
            outcome.unexplained.append("\n".join([f"  {step.place}, {case.name}: {step.method} {step.path[:SHOWN_CHARS_MAX]}", *lines]))
        if step.method != "GET":
            time.sleep(delay_s)
    return outcome


def shown(value: object) -> str:
    return (repr(value) if isinstance(value, str) else json.dumps(value, ensure_ascii=False))[:SHOWN_CHARS_MAX]


def compare(target: str, chosen: list[Case], program: Path, port: int | None) -> list[Outcome]:
    has_logins, folder = target.endswith("login"), LOGS / target
    shutil.rmtree(folder, ignore_errors=True)
    with contextlib.ExitStack() as running:
        if port is None and target == "eureka":
            port = running.enter_context(servers.eureka(folder / "real"))
        real = port or running.enter_context(servers.nacos(NACOS[target], has_logins, folder / "real"))
        if target == "v3-login":
            send(real, "POST", f"/nacos/v3/auth/user/admin?password={servers.ADMIN_PASSWORD}")
        ours = running.enter_context(servers.muster(program, has_logins, folder / "muster"))
        delay_s = 0.0 if target == "eureka" else NACOS_DELAY_S
        # Eureka's cases also list all applications.
        at_once = 1 if target == "eureka" else FIELD_CASES_AT_ONCE if target.endswith("fields") else CASES_AT_ONCE
        with ThreadPoolExecutor(at_once) as pool:
            return list(pool.map(lambda case: play(case, real, ours, delay_s), chosen))


def cases_of(target: str) -> list[Case]:
    files = FILES.get(target.rpartition("-")[2], ["naming", "configs"])
    return [case for file in files for case in cases.read(HERE / f"{file}.cases", target.removesuffix("-fields"))]


def explanations_of(chosen: list[Case]) -> set[Explanation]:
    return {one for case in chosen for holder in [case, *case.steps] for one in holder.explanations}


def missing_rows() -> list[Explanation]:
    """Returns the explanations that name no row of the page."""
    rows = {line.split("|")[1].strip() for line in PAGE.read_text(encoding="utf-8").splitlines() if line.startswith("| ")}
    return [one for one in set().union(*(explanations_of(cases_of(target)) for target in TARGETS)) if one.row not in rows]


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask compat compare", description=__doc__)
    parser.add_argument("targets", nargs="*", metavar="TARGET", help=f"{', '.join(TARGETS)}; all by default")
    parser.add_argument("--bin", type=Path, help="the program muster")
    parser.add_argument("--case", default="", help="only the cases whose names contain this text")
    parser.add_argument("--port", type=int, help="use the real server that runs at this port of 127.0.0.1, for one target")
    parser.add_argument("--check", action="store_true", help="start nothing, and only check that docs/reference/differences.md has the rows")
    options = parser.parse_args()
    if set(options.targets) - set(TARGETS) or (options.port and len(options.targets) != 1) or not (options.bin or options.check):
        parser.error(f"needs --bin, and targets of {', '.join(TARGETS)}; only one with --port")
    problems = missing_rows()
    for one in problems:
        print(f"{one.place}: docs/reference/differences.md has no row {one.row!r}")
    count = len(problems)
    for target in [] if options.check else options.targets or TARGETS:
        chosen = [case for case in cases_of(target) if options.case in case.name]
        outcomes = compare(target, chosen, options.bin.resolve(), options.port)
        unexplained = [text for outcome in outcomes for text in outcome.unexplained]
        print(f"{target}: {sum(outcome.requests for outcome in outcomes)} requests, {len(unexplained)} with unexplained differences")
        print(*unexplained, sep="\n", end="\n" if unexplained else "", flush=True)
        count += len(unexplained)
        steps = {one for case in chosen for step in case.steps for one in step.explanations}
        for one in sorted(steps.difference(*(outcome.used for outcome in outcomes)), key=lambda one: one.place):
            print(f"  {one.place}: note: the answers do not differ")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
