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
from typing import NamedTuple
from urllib.parse import parse_qsl, urlencode

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
import servers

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
    "serviceName groupName group namespaceId tenant customNamespaceId clusterName dataId tag": NAMES,
    "enabled healthy ephemeral useInstancePort4Check": TRUTHS,
    "weight port checkPort protectThreshold": NUMBERS,
    "content type appName desc config_tags configTags namespaceName namespaceShowName namespaceDesc": TEXTS,
    "metadata": MAPS,
    "healthChecker": CHECKERS,
    "selector": SELECTORS,
    "ip": [" 127.0.0.1", "localhost", "::1", "[::1]", "127.0.0.1:1"],
    "consistencyType": ["persist", "EPHEMERAL", "other"],
    "instances": ["[]", '[{"ip":"127.0.0.1","port":"1"}]', '[{"ip":"127.0.0.1"}]', "null"],
    "entry": ["serverMode", "doubleWriteEnabled", "other"],
}


class Write(NamedTuple):
    method: str
    path: str
    query: str
    # The path of a POST with the same parameters that creates what the write needs.
    after: str | None = None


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


def refusals(port: int, version: str) -> dict[str, str | None]:
    """Returns the refusal of each generated request, by its route and its odd parameter."""
    odd = {name: values for names, values in VALUES.items() for name in names.split()}
    found: dict[str, str | None] = {}
    for write in (write for api in APIS[version] for write in writes(api)):
        usual = dict(parse_qsl(write.query, keep_blank_values=True))
        for name in usual:
            for value in ["", *odd.get(name, [])]:
                form = {key: text.replace("$", f"x{len(found)}") for key, text in (usual | {name: value}).items()}
                if write.after:
                    identity = {key: text for key, text in form.items() if odd.get(key) == NAMES or key in ("ip", "port")}
                    refusal(port, "POST", write.after, usual | identity)
                found[f"{write.method} {write.path}\t{name}={value[:50]!r}"] = refusal(port, write.method, write.path, form)
    return found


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
                answers.write_text(json.dumps(refusals(port, options.version)))
        of_nacos = json.loads(answers.read_text())
        with servers.muster(options.program.resolve(), False, Path(folder, "muster"), options.set) as port:
            of_muster = refusals(port, options.version)
    stricter = {request: answer for request, answer in of_muster.items() if answer and not of_nacos[request]}
    by_parameter = defaultdict(list)
    for request, answer in stricter.items():
        route, parameter = request.split("\t")
        by_parameter[parameter].append((route, answer))
    for parameter, cases in sorted(by_parameter.items()):
        print(f"{parameter} in {', '.join(route for route, _ in cases)}\n    {cases[0][1]}")
    print(f"only Nacos accepts {len(stricter)} of {len(of_muster)} requests")


if __name__ == "__main__":
    main()
