#!/usr/bin/env python3
"""Links a Nacos 2.2 with unusual names, permissions and health checks. The plan must name all that the link does not copy."""

import argparse
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "testkit"))
from programs import CACHE, PASSWORD, USER
from sides import Registries, Side
from testkit import eventually

NAMESPACE, SERVICE = "\u5f00\u53d1.team", "team/a@@\u8ba2\u5355 Service"
SETTING = "naming.relaxed_names"
REFUSED = ("@@long: muster refuses 127.0.0.1:1", "type MYSQL is not supported", "G/.: muster refuses", "a+ r is not copied")


def fill(sides: Registries) -> None:
    nacos = sides.nacos
    nacos.instance("POST", SERVICE, 1, namespaceId=NAMESPACE)
    nacos.instance("POST", f"{SERVICE} db", 1, namespaceId=NAMESPACE, ephemeral=False)
    nacos.publish("a", "relaxed", tenant=NAMESPACE)
    nacos.publish(".", "1")
    nacos.instance("POST", "long", 1, ephemeral=False, metadata={"k": "v" * 5_000})
    for name, checker in (("hosted", {"type": "HTTP", "path": "/", "headers": "Host:shop"}), ("mysql", {"type": "MYSQL"})):
        nacos.instance("POST", name, 1, ephemeral=False, healthy=False)
        nacos.call("PUT", "/v1/ns/cluster", serviceName=name, clusterName="DEFAULT", checkPort=1, useInstancePort4Check=True, healthChecker=checker)
    sides.account("POST", "user", username=USER, password=PASSWORD)
    sides.account("POST", "role", username=USER, role="apps")
    for resource in ("dev:*", ":*:config/(orders|stock)*", ":*:config/a+"):
        sides.account("POST", "permission", role="apps", resource=resource, action="r")


def check_permissions(sides: Registries) -> None:
    """Both sides give the same answers."""
    for port in (sides.nacos.port, sides.muster.port):
        user = Side(port)
        user.token = user.log_in(USER, PASSWORD)
        for tenant, name, status in (("dev", "x", 404), ("dev2", "x", 403), ("", "orders.yml", 404), ("", "stock", 404), ("", "x", 403)):
            assert user.send("GET", "/v1/cs/configs", tenant=tenant, group="G", dataId=name).status == status, (port, tenant, name)


def play(sides: Registries) -> None:
    fill(sides)
    plan = sides.migrate("plan", *sides.source())
    assert all(words in plan for words in REFUSED) and plan.count(SETTING) == 3 and "hosted" not in plan, plan
    sides.migrate("start", *sides.source())
    assert "Host:shop" in sides.muster.call("GET", "/v1/ns/service", serviceName="hosted")
    assert sides.muster.listed("hosted") and not sides.muster.listed("mysql")
    check_permissions(sides)
    print("ok  the plan names what is refused, and the rest is copied", flush=True)

    (node,) = sides.nodes
    node.kill()
    node.command.append(f"--set={SETTING}=true")
    node.start()
    node.wait()
    assert SETTING not in sides.migrate("plan", *sides.source())
    sides.muster.instance("POST", SERVICE, 2, namespaceId=NAMESPACE)
    sides.muster.instance("POST", f"{SERVICE} db", 2, namespaceId=NAMESPACE, ephemeral=False)
    sides.muster.publish("b", "relaxed", tenant=NAMESPACE)

    def has_all(side: Side) -> bool:
        lists = [set(side.listed(name, NAMESPACE)) for name in (SERVICE, f"{SERVICE} db")]
        contents = [side.send("GET", "/v1/cs/configs", tenant=NAMESPACE, group="G", dataId=name).text for name in "ab"]
        return lists == [{1, 2}] * 2 and contents == ["relaxed"] * 2

    eventually("both sides have all", lambda: has_all(sides.muster) and has_all(sides.nacos), 120, 2)
    print("ok  with the setting, relaxed names are copied in both directions")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("muster", type=Path, help="the program")
    program = parser.parse_args().muster.resolve()
    folder = CACHE / "migration/odd-data"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"the logs are in {folder}", flush=True)
    with ExitStack() as stack:
        play(Registries(program, "2.2.4", 1, folder, stack, None))


if __name__ == "__main__":
    main()
