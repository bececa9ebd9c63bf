#!/usr/bin/env python3
"""Sends writes with one odd value each to Nacos and to muster, and lists those that only Nacos accepts."""

import argparse
import contextlib
import http.client
import json
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, urlencode

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import servers
from nacos_grpc import Connection

APIS = {"1.4.1": ["v1"], "2.2.4": ["v1", "v2"], "3.1.0": ["v3"]}

# `$` becomes a name that no other request has.
NAMES = [" $ ", "$ b", "$.b", "$_b", "$/b", "$:b", "$@b", "$+b", "$(b)", "$,b", "$\u8ba2\u5355", "$" + "n" * 130]
TRUTHS = ["TRUE", "False", "1", "0", "yes", "off", " true", "null"]
NUMBERS = ["0", "01", "+1", " 1 ", "1.0", ".5", "1e0", "1d", "0.5f", "-1", "50", "70000", "null"]
TEXTS = [" ", "a&b #1", "\u8ba2\u5355", "a\nb", "t" * 129, "a,b,c,d,e,", "YAML", "null"]
MAPS = ["{}", "null", "a=b", "a=b,", "a=b=c", "a=", '{"a":1}', '{"a":null}', '{"a":true}', '{"a":{"b":1}}', '{"":""}', '{"a":"b"};', '""']
CHECKERS = [
    *(json.dumps({"type": kind}) for kind in ("none", "tcp", "http", "Http", "MYSQL", "other")),
    *(json.dumps({"type": "HTTP", "path": path}) for path in ("health", "/a b", "/\u8ba2", None)),
    *(json.dumps({"type": "HTTP", "headers": headers}) for headers in ("Host:localhost", "Connection:close", "a", "a:b|")),
    "{}",
]
SELECTORS = ["{}", "null", '{"type":"NONE"}', '{"type":"unknown"}', '{"type":"label"}', '{"type":"label","expression":""}']
VALUES = {
    "serviceName groupName group namespaceId tenant customNamespaceId clusterName dataId tag username role": NAMES,
    "enabled healthy ephemeral useInstancePort4Check": TRUTHS,
    "weight port checkPort protectThreshold": NUMBERS,
    "content type appName desc config_tags configTags namespaceName namespaceShowName namespaceDesc password newPassword": TEXTS,
    "metadata": MAPS,
    "healthChecker": CHECKERS,
    "selector": SELECTORS,
    "ip": [" 127.0.0.1", "localhost", "::1", "[::1]", "127.0.0.1:1"],
    "consistencyType": ["persist", "EPHEMERAL", "other"],
    "instances": ["[]", '[{"ip":"127.0.0.1","port":"1"}]', '[{"ip":"127.0.0.1"}]', "null"],
    "entry": ["serverMode", "doubleWriteEnabled", "other"],
    "resource": ["*", "*:*", ":*", "n", "n:G", "n::*", "n:G:naming", "console/*"],
    "action": ["R", "wr", "r,w", "*"],
    "beat": ["{}", "null", *('{"ip":"127.0.0.1",' + rest + "}" for rest in ('"port":"1"', '"port":1,"cluster":null', '"port":1,"metadata":{"a":1}'))],
}
# Over gRPC, values have the types of JSON. Texts get those of VALUES.
JSON_VALUES: dict[type, list[Any]] = {
    bool: [False, "true", 1],
    int: [0, -1, 70000, 1.0, "1"],
    float: [0, -1, 70000, 0.001, "1"],
    dict: [{}, {"a": 1}, {"a": None}, {"": ""}, {"a": "t" * 2000}, {"preserved.heart.beat.interval": "20000"}, {"preserved.ip.delete.timeout": "x"}],
}
ODD = {name: values for names, values in VALUES.items() for name in names.split()}


class Write(NamedTuple):
    method: str
    path: str
    query: str
    # The paths of POSTs with the same parameters that create what the write needs, separated by spaces.
    after: str = ""


def writes(api: str) -> Iterator[Write]:
    root = "/v3/admin" if api == "v3" else f"/{api}"
    instance, service = f"{root}/ns/instance", f"{root}/ns/service"
    names = "namespaceId=n&groupName=G&serviceName=$"
    address = "ip=127.0.0.1&port=1&clusterName=DEFAULT&ephemeral=true"
    values = 'weight=1&enabled=true&healthy=true&metadata={"k":"v"}'
    settings = 'protectThreshold=0&metadata={"k":"v"}&selector={"type":"none"}'
    yield Write("POST", instance, f"{names}&{address}&{values}")
    yield Write("PUT", instance, f"serviceName=$&{address}&{values}", instance)
    yield Write("DELETE", instance, f"{names}&{address}", instance)
    partial = ("PUT", f"{instance}/partial") if api == "v3" else ("PATCH", instance)
    yield Write(*partial, f"serviceName=$&{address}&{values}", instance)
    for method in ("PUT", "DELETE"):
        yield Write(method, f"{instance}/metadata/batch", 'serviceName=$&consistencyType=ephemeral&instances=[]&metadata={"k":"v"}', service)
    yield Write("POST", service, f"{names}&{settings}")
    yield Write("PUT", service, f"serviceName=$&{settings}", service)
    yield Write("DELETE", service, "serviceName=$", service)
    check = 'clusterName=DEFAULT&checkPort=1&useInstancePort4Check=true&healthChecker={"type":"NONE"}&metadata={}'
    yield Write("PUT", f"{root}/ns/cluster", f"serviceName=$&{check}", service)
    yield Write("PUT", f"{root}/ns/{'ops' if api == 'v3' else 'operator'}/switches", "entry=pushEnabled&value=true")
    config, key, tags = {
        "v1": ("/v1/cs/configs", "tenant=n&group=G", "config_tags"),
        "v2": ("/v2/cs/config", "namespaceId=n&group=G", "configTags"),
        "v3": ("/v3/admin/cs/config", "namespaceId=n&groupName=G", "configTags"),
    }[api]
    yield Write("POST", config, f"{key}&dataId=$&content=c&type=text&appName=a&desc=d&{tags}=t&tag=")
    yield Write("DELETE", config, f"{key}&dataId=$&tag=")
    namespace, identity = {
        "v1": ("/v1/console/namespaces", "customNamespaceId"),
        "v2": ("/v2/console/namespace", "namespaceId"),
        "v3": ("/v3/admin/core/namespace", "namespaceId"),
    }[api]
    yield Write("POST", namespace, f"{identity}=$&namespaceName=$&namespaceDesc=d")
    yield Write("DELETE", namespace, "namespaceId=$")
    if api == "v1":
        yield Write("PUT", f"{instance}/beat", f"{names}&ip=127.0.0.1&port=1&clusterName=DEFAULT&beat=", instance)
    if api != "v2":
        user, role, permission = (f"/v1/auth/{kind}s" if api == "v1" else f"/v3/auth/{kind}" for kind in ("user", "role", "permission"))
        account = "username=$&password=p"
        yield Write("POST", user, account)
        yield Write("PUT", user, f"{account}&newPassword=q", user)
        yield Write("DELETE", user, "username=$")
        for method in ("POST", "DELETE"):
            yield Write(method, role, f"{account}&role=$", user)
            yield Write(method, permission, f"{account}&role=$&resource=n:*:*&action=r", f"{user} {role}")


def variations(usual: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields copies of a JSON object with one odd member each, after a label for it."""
    for name, value in usual.items():
        for odd in [None, *JSON_VALUES.get(type(value), ["", *ODD.get(name, [])])]:
            yield f"{name}={odd!r:.50}", usual | {name: odd}


def grpc_writes(version: str) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """Yields the type, a label and the body of each request."""
    service = {"namespace": "n", "groupName": "G", "serviceName": "$"}
    instance = {"ip": "127.0.0.1", "port": 1, "weight": 1.0, "healthy": True, "clusterName": "DEFAULT", "metadata": {}}
    kinds = {"InstanceRequest": True} | ({"PersistentInstanceRequest": False} if version >= "3" else {})
    for kind, is_ephemeral in kinds.items():
        usual = instance | {"ephemeral": is_ephemeral}
        for act in ("registerInstance", "deregisterInstance"):
            yield from ((kind, f"{act}\t{label}", odd | {"type": act, "instance": usual}) for label, odd in variations(service))
            yield from ((kind, f"{act}\t{label}", service | {"type": act, "instance": odd}) for label, odd in variations(usual))
    for label, odd in variations(instance | {"ephemeral": True}):
        yield "BatchInstanceRequest", f"\t{label}", service | {"type": "batchRegisterInstance", "instances": [odd]}
    key = {"tenant": "n", "group": "G", "dataId": "$"}
    yield from (("ConfigPublishRequest", f"\t{label}", odd) for label, odd in variations(key | {"content": "c", "casMd5": "", "additionMap": {}}))
    yield from (("ConfigRemoveRequest", f"\t{label}", odd) for label, odd in variations(key))


def grpc_refusals(port: int, version: str, login: dict[str, str]) -> dict[str, str | None]:
    """Each refusal begins with the type of its answer, by which clients decide whether they report or repeat it."""
    found: dict[str, str | None] = {}
    with contextlib.closing(Connection(port, login)) as connection:
        for kind, label, body in grpc_writes(version):
            response, answer = connection.call(kind, json.loads(json.dumps(body).replace("$", f"g{len(found)}")))
            found[f"gRPC {kind} {label}"] = None if answer["resultCode"] == 200 else f"{response} {answer.get('message')!s:.160}"
    return found


def refusal(port: int, method: str, path: str, form: dict[str, str]) -> str | None:
    """Sends a request, and returns the answer unless it is a success."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(method, f"/nacos{path}?{urlencode(form)}")
        try:
            answer = connection.getresponse()
        except http.client.BadStatusLine as error:
            # Nacos 1.4 sends some of its error codes as the status.
            return str(error)
        text = answer.read().decode(errors="replace").strip()
    is_success = answer.status == 200 and text != "false" and '"data":false' not in text
    return None if is_success else f"{answer.status} {text[:160]}"


def refusals(port: int, version: str, login: dict[str, str]) -> dict[str, str | None]:
    """Returns the refusal of each generated request, by its route and its odd parameter."""
    found: dict[str, str | None] = {}
    for write in (write for api in APIS[version] for write in writes(api)):
        usual = dict(parse_qsl(write.query, keep_blank_values=True))
        for name in usual:
            for value in ["", *ODD.get(name, [])]:
                form = {key: text.replace("$", f"x{len(found)}") for key, text in (usual | {name: value}).items()}
                for path in write.after.split():
                    identity = {key: text for key, text in form.items() if ODD.get(key) == NAMES or key in ("ip", "port")}
                    refusal(port, "POST", path, usual | identity | login)
                found[f"{write.method} {write.path}\t{name}={value[:50]!r}"] = refusal(port, write.method, write.path, form | login)
    return found | (grpc_refusals(port, version, login) if version >= "2" else {})


def log_in(port: int) -> dict[str, str]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request("POST", f"/nacos/v1/auth/login?username=nacos&password={servers.ADMIN_PASSWORD}")
        return {"accessToken": json.load(connection.getresponse())["accessToken"]}


def print_by_parameter(answers: dict[str, str]) -> None:
    by_parameter = defaultdict(list)
    for request, answer in answers.items():
        route, parameter = request.split("\t")
        by_parameter[parameter].append((route, answer))
    for parameter, cases in sorted(by_parameter.items()):
        print(f"{parameter} in {', '.join(route for route, _ in cases)}\n    {cases[0][1]}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("version", choices=APIS)
    parser.add_argument("--answers", type=Path, help="keeps the answers of Nacos in this file, so that the next run does not start it")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of muster")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        answers = options.answers or Path(folder, "answers.json")
        if not answers.exists():
            with servers.nacos(options.version, False, Path(folder, "nacos")) as port:
                answers.write_text(json.dumps(refusals(port, options.version, {})))
        of_nacos = json.loads(answers.read_text())
        # Only an administrator changes accounts at muster.
        with servers.muster(options.program.resolve(), True, Path(folder, "muster"), options.set) as port:
            of_muster = refusals(port, options.version, log_in(port))
    stricter = {request: answer for request, answer in of_muster.items() if answer and not of_nacos[request]}
    print_by_parameter(stricter)
    print(f"only Nacos accepts {len(stricter)} of {len(of_muster)} requests")
    of_both = {request: answer for request, answer in of_muster.items() if answer and of_nacos[request] and request.startswith("gRPC")}
    other_type = {request: f"{answer}; Nacos: {of_nacos[request]}" for request, answer in of_both.items() if answer.split()[0] != of_nacos[request].split()[0]}
    print_by_parameter(other_type)
    print(f"{len(other_type)} of {len(of_both)} refusals of both over gRPC have another type")


if __name__ == "__main__":
    main()
