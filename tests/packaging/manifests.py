#!/usr/bin/env python3
"""Checks the YAML files and the systemd unit in deploy/. Needs PyYAML, helm, kubernetes-validate and systemd-analyze.

The chart must create the objects of kubernetes/muster.yaml, and all objects must fit the schemas of Kubernetes.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Hashable
from pathlib import Path
from typing import Any

import yaml

HERE = Path(__file__).resolve().parent
DEPLOY = HERE.parents[1] / "deploy"
CHART = DEPLOY / "helm/muster"
MANIFEST = DEPLOY / "kubernetes/muster.yaml"
UNIT = DEPLOY / "systemd/muster.service"
# Uses every option of the chart.
ALL_OPTIONS = """
nodes: 5
scaling: false
tlsSecret: muster-tls
storageKeySecret: muster-storage-key
backupClaim: backups
settings: { MUSTER_LOG__FORMAT: text, MUSTER_EPHEMERAL__INSTANCES_MAX: 1000000 }
resources: { requests: { cpu: 1, memory: 1Gi } }
access: OBSERVE
pod:
  imagePullSecrets: [{ name: registry }]
  securityContext: { runAsUser: 1000670000, runAsNonRoot: false, fsGroup: null }
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions: [{ key: fast, operator: Exists }] }] }
  volumes: [{ name: scratch, emptyDir: {} }]
storage: { size: 20Gi, class: fast }
serviceMonitor: { enabled: true, labels: { release: prometheus, app: other }, endpoint: { interval: 15s, port: http } }
"""
# Uses the options for access from outside, for further files, and for an installation without a person.
MORE_OPTIONS = """
image: registry.example:5000/muster:old
imageTag: new
scaling: false
adminSecret: muster-admin
generateSecrets: true
pods: { mode: on, namespaces: [shop, bank] }
service: { type: NodePort, annotations: { a: b } }
ingress: { enabled: true, host: registry.example, className: nginx, heartbeats: true, tlsSecret: registry-tls }
settings: { MUSTER_DNS__LISTEN: "0.0.0.0:8600", MUSTER_EUREKA__LISTEN: "[::]:8761", MUSTER_COLLECTOR__GRPC_LISTEN: "0.0.0.0:11800" }
extraEnv: [{ name: MUSTER_LOG__FORMAT, value: text }]
extraVolumes: [{ name: ldap, secret: { secretName: ldap } }]
extraVolumeMounts: [{ name: ldap, mountPath: /etc/muster/ldap }]
podLabels: { team: platform, app: other }
podAnnotations: { prometheus.io/scrape: "false" }
resources: { limits: { memory: 128Mi } }
"""
NUMBERS = """
podLabels: &texts { day: 20261231, new: false }
podAnnotations: *texts
service: { annotations: *texts }
ingress: { enabled: true, host: registry.example, annotations: *texts }
serviceMonitor: { enabled: true, labels: *texts }
extraEnv: [{ name: DAY, value: 20261231 }]
"""
PROBES = """
tlsSecret: muster-tls
livenessProbe: { timeoutSeconds: 5 }
readinessProbe: { tcpSocket: { port: grpc } }
startupProbe: { failureThreshold: 60 }
"""


class StrictLoader(yaml.SafeLoader):
    """Refuses a repeated key, of which other readers silently keep one."""

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Hashable, object]:
        seen = set()
        for key, _ in node.value:
            if key.value in seen:
                sys.exit(f"the key {key.value} is repeated\n{key.start_mark}")
            seen.add(key.value)
        return super().construct_mapping(node, deep)


def objects(manifest):
    """Returns the objects by kind and name."""
    found = [item for item in yaml.load_all(manifest, StrictLoader) if item]
    return {(item["kind"], item["metadata"]["name"]): item for item in found}


def run(*command, text=None):
    """Returns the output of a command. If the command fails, prints the output and ends."""
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        sys.exit(f"{done.stdout}{' '.join(map(str, command))} failed")
    return done.stdout


def check_settings(manifest):
    """Checks that the nodes get the settings of `ALL_OPTIONS`. Helm 4 refuses two variables with the same name."""
    [node] = objects(manifest)["StatefulSet", "muster"]["spec"]["template"]["spec"]["containers"]
    settings = [(variable["name"], variable.get("value")) for variable in node["env"]]
    keys = dict.fromkeys(["MUSTER_STORAGE__KEY_FILE", "MUSTER_BACKUP__KEY_FILE"], "/etc/muster/storage/storage.key")
    for name, value in {"MUSTER_LOG__FORMAT": "text", "MUSTER_EPHEMERAL__INSTANCES_MAX": "1000000", **keys}.items():
        if [given for key, given in settings if key == name] != [value]:
            sys.exit(f"the chart does not set {name} to {value}: {settings}")


def check_pod(manifest: str) -> None:
    """Checks that the pods have both the fields of the chart and those of `ALL_OPTIONS`."""
    pod = objects(manifest)["StatefulSet", "muster"]["spec"]["template"]["spec"]
    found = (sorted(pod["affinity"]), [volume["name"] for volume in pod["volumes"]], pod["securityContext"])
    kept = {"fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": {"type": "RuntimeDefault"}}
    security = kept | {"runAsUser": 1000670000, "runAsNonRoot": False}
    if found != (["nodeAffinity", "podAntiAffinity"], ["cluster-key", "tls", "storage-key", "backups", "scratch"], security):
        sys.exit(f"the chart does not merge the value pod: {found}")


def reached_ports(found: dict[tuple[str, str], Any], service: str) -> set[str]:
    """Returns the ports of a node, such as 8848/TCP, that the Service leads to and that the NetworkPolicy allows."""
    numbers = {(port["name"], port.get("protocol", "TCP")): port["containerPort"] for port in node_of(found)["ports"]}

    def resolve(ports: list[Any], field: str) -> set[str]:
        targets = [(port[field], port.get("protocol", "TCP")) for port in ports]
        return {f"{numbers.get((target, protocol), target)}/{protocol}" for target, protocol in targets}

    served = resolve(found["Service", service]["spec"]["ports"], "targetPort")
    allowed = resolve(found["NetworkPolicy", "muster"]["spec"]["ingress"][0]["ports"], "port")
    return served & allowed


def check_more_options(manifest: str) -> None:
    """Checks the objects that the chart creates with `MORE_OPTIONS`."""
    found = objects(manifest)
    template = found["StatefulSet", "muster"]["spec"]["template"]
    [node] = template["spec"]["containers"]
    ports = found["Service", "muster"]["spec"]["ports"]
    values = [variable["value"] for variable in node["env"] if variable["name"].startswith(("MUSTER_LOG", "MUSTER_PODS"))]
    roles = [item["metadata"].get("namespace") for item in yaml.safe_load_all(manifest) if item and item["kind"] == "Role"]
    for got, expected in [
        (node["image"], "registry.example:5000/muster:new"),
        ([port["port"] for port in ports], [8848, 9848, 8600, 8600, 8761, 11800]),
        ([port["nodePort"] for port in ports[:2]], [30848, 31848]),
        (reached_ports(found, "muster"), {"8848/TCP", "9848/TCP", "8600/UDP", "8600/TCP", "8761/TCP", "11800/TCP"}),
        (reached_ports(found, "muster-resolver"), {"8600/UDP", "8600/TCP"}),
        (values, ["on", "shop,bank", "text"]),
        ([[it["name"] for it in listed] for listed in (node["volumeMounts"][1:], template["spec"]["volumes"])], [["cluster-key", "admin", "ldap"]] * 2),
        (template["metadata"]["labels"], {"app": "muster", "team": "platform"}),
        (template["metadata"]["annotations"]["prometheus.io/scrape"], "false"),
        (node["resources"], {"limits": {"memory": "128Mi"}}),
        (("ServiceAccount", template["spec"]["serviceAccountName"]) in found, True),
        (set(roles), {"shop", "bank", None}),
    ]:
        if got != expected:
            sys.exit(f"with more options, the chart creates {got} instead of {expected}")


def write_parent(folder: str, values: object) -> None:
    """Writes a chart with these values, which has muster's chart as a subchart."""
    shutil.copytree(CHART, Path(folder, "charts/muster"))
    dependency = {"name": "muster", "version": "*", "condition": "muster.enabled"}
    about = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    Path(folder, "Chart.yaml").write_text(yaml.safe_dump(about))
    Path(folder, "values.yaml").write_text(yaml.safe_dump(values))


def rendered(*options: str, values: str = "", chart: Path | str = CHART) -> dict[tuple[str, str], Any]:
    """Returns the objects of the release `muster`."""
    return objects(run("helm", "template", "muster", chart, *options, "--values", "-", text=values))


def pod_of(found: dict[tuple[str, str], Any], kind: str = "StatefulSet", name: str = "muster") -> Any:
    return found[kind, name]["spec"]["template"]["spec"]


def node_of(found: dict[tuple[str, str], Any]) -> Any:
    return pod_of(found)["containers"][0]


def expect(what: str, got: object, expected: object) -> None:
    if got != expected:
        sys.exit(f"{what}: the chart creates {got} instead of {expected}")


def check_ambient_mode() -> None:
    """Checks that all pods can reach the port through which Istio's ambient mode tunnels."""
    rules = rendered()["NetworkPolicy", "muster"]["spec"]["ingress"]
    open_ports = [port for rule in rules if "from" not in rule for port in rule["ports"]]
    expect("the port 15008 is open", {"port": 15008, "protocol": "TCP"} in open_ports, True)


def check_users() -> None:
    """Checks that neither nodes nor jobs name a user where the cluster assigns one."""

    def ids(found: dict[tuple[str, str], Any]) -> dict[str, object]:
        node, job = pod_of(found)["securityContext"], pod_of(found, "Job", "muster-secrets")["securityContext"]
        return {
            "node user": node.get("runAsUser"),
            "node group": node.get("fsGroup"),
            "job user": job.get("runAsUser"),
            "job group": job.get("fsGroup"),
        }

    fixed = {"node user": 8848, "node group": 8848, "job user": 8848, "job group": None}
    assigned = dict.fromkeys(fixed)
    with_job, on_openshift = "--set=generateSecrets=true", "--api-versions=security.openshift.io/v1"
    expect("the default ids", ids(rendered(with_job)), fixed)
    expect("the ids on OpenShift", ids(rendered(with_job, on_openshift)), assigned)
    expect("fixed ids on OpenShift", ids(rendered(with_job, on_openshift, "--set=fixedUser=true")), fixed)
    home = {"name": "HOME", "value": "/var/lib/muster"}
    expect("an assigned user has a home", home in node_of(rendered(on_openshift))["env"], True)
    for values in [{"fixedUser": False}, {"pod": {"securityContext": {"runAsUser": "null", "fsGroup": "null"}}}]:
        with tempfile.TemporaryDirectory() as parent:
            write_parent(parent, {"muster": {"fullnameOverride": "muster", "generateSecrets": True, **values}})
            expect(f"the ids with {values} in a parent chart", ids(rendered(chart=parent)), assigned)


def check_numbers() -> None:
    """Checks that numbers and booleans become texts where Kubernetes needs those. Helm gives flags and files different types."""
    for tag in ["20261231", "20261231235959", "0"]:
        expect("the image of a flag", node_of(rendered(f"--set=imageTag={tag}"))["image"], f"muster:{tag}")
        expect("the image of a file", node_of(rendered(values=f"imageTag: {tag}"))["image"], f"muster:{tag}")
    # YAML has lost the spelling of these tags.
    for tag in ["1.10", "1234e56"]:
        done = subprocess.run(["helm", "template", CHART, "--values=-"], input=f"imageTag: {tag}", capture_output=True, text=True)
        expect(f"the tag {tag} is refused", done.returncode != 0 and "imageTag" in done.stderr, True)
    found = rendered(values=NUMBERS)
    pod = found["StatefulSet", "muster"]["spec"]["template"]["metadata"]
    service, ingress, monitor = (found[kind, "muster"]["metadata"] for kind in ("Service", "Ingress", "ServiceMonitor"))
    for texts in [pod["labels"], pod["annotations"], service["annotations"], ingress["annotations"], monitor["labels"]]:
        expect("labels and annotations", (texts["day"], texts["new"]), ("20261231", "false"))
    expect("a variable", node_of(found)["env"][-1], {"name": "DAY", "value": "20261231"})


def check_heartbeats() -> None:
    """Checks that only its own value adds the Ingress for heartbeats. Several controllers use the class `nginx`."""
    ingress = "--set=ingress.enabled=true,ingress.host=registry.example,ingress."
    for value, is_added in [("className=nginx", False), ("heartbeats=null", False), ("heartbeats=true", True)]:
        expect(f"the Ingress for heartbeats with {value}", ("Ingress", "muster-heartbeats") in rendered(ingress + value), is_added)


def check_probes() -> None:
    """Checks that values change single fields of a probe, replace its handler, add a probe and remove one."""
    node = node_of(rendered(values=PROBES))
    live = {"httpGet": {"path": "/health/live", "port": "http", "scheme": "HTTPS"}, "periodSeconds": 5, "failureThreshold": 6}
    expect("the liveness probe", node["livenessProbe"], live | {"timeoutSeconds": 5})
    expect("the startup probe", node["startupProbe"], live | {"failureThreshold": 60})
    expect("the readiness probe", node["readinessProbe"], {"tcpSocket": {"port": "grpc"}, "periodSeconds": 2})
    node = node_of(rendered("--set=livenessProbe.enabled=false"))
    expect("the probes", [key for key in node if key.endswith("Probe")], ["readinessProbe"])


def check_ip_versions() -> None:
    """Runs the start script with a fake muster. kubernetes.py runs it with real nodes."""
    own = "--set=settings.MUSTER_LISTEN=192.0.2.7:8848"
    for options, addresses, expected in [
        ([], "192.0.2.7", "0.0.0.0:8848"),
        ([], "2001:db8::7", "[::]:8848"),
        ([], "192.0.2.7,2001:db8::7", "[::]:8848"),
        ([own], "192.0.2.7,2001:db8::7", "192.0.2.7:8848"),
    ]:
        node = node_of(rendered(*options))
        variables = {variable["name"]: variable.get("value", "") for variable in node["env"]}
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "muster").write_text('#!/bin/sh\necho "$MUSTER_LISTEN"\n')
            Path(folder, "muster").chmod(0o755)
            variables |= {"PATH": f"{folder}:{os.environ['PATH']}", "HOSTNAME": "muster-0", "MUSTER_MEMBERS": "1@a:1", "NODE_ADDRESSES": addresses}
            listen = subprocess.check_output(node["command"] + node["args"], env=variables, text=True)
        expect(f"the listener of a pod at {addresses}", listen.strip(), expected)
    service = rendered("--set=service.ipFamilyPolicy=PreferDualStack,service.ipFamilies={IPv6,IPv4}")["Service", "muster"]["spec"]
    expect("the Service", (service["ipFamilyPolicy"], service["ipFamilies"]), ("PreferDualStack", ["IPv6", "IPv4"]))


def check_subchart() -> None:
    """Checks that a parent can switch the chart off, and that neither names nor selectors are those of the parent's release."""
    with tempfile.TemporaryDirectory() as parent:
        write_parent(parent, {})
        for value, name in [("enabled=true", "shop-muster"), ("fullnameOverride=shop", "shop"), ("enabled=false", None)]:
            expected = objects(run("helm", "template", name, CHART)) if name else {}
            if objects(run("helm", "template", "shop", parent, "--set", f"muster.{value}")) != expected:
                sys.exit(f"with {value}, the subchart does not create the objects of the release {name}")


# Times out in the middle of its answer as often as $FAILURES says, and then answers with $SCALE.
FAKE_CURL = """
cat > /dev/null
echo >> "$MUSTER_DATA_DIR/requests"
[ "$(wc -l < "$MUSTER_DATA_DIR/requests")" -gt "$FAILURES" ] || { echo "$SCALE" | head -n 2; exit 28; }
echo "$SCALE"
"""


def check_scaling(manifest):
    """Runs the scripts of the pods with a fake curl and a fake muster. Only a pod above the new number of replicas may leave."""
    [node] = objects(manifest)["StatefulSet", "muster"]["spec"]["template"]["spec"]["containers"]
    with tempfile.TemporaryDirectory() as folder:
        programs = {"curl": FAKE_CURL, "sleep": "", "muster": 'echo "$@" "$MUSTER_JOIN" "$MUSTER_MEMBERS"'}
        for name, script in programs.items():
            Path(folder, name).write_text(f"#!/bin/sh\n{script}\n")
            Path(folder, name).chmod(0o755)

        def run_in(pod, command, **variables):
            variables |= {"PATH": f"{folder}:{os.environ['PATH']}", "HOSTNAME": pod, "MUSTER_DATA_DIR": folder}
            return subprocess.run(command, env=variables, capture_output=True, text=True)

        for pod, spec, failures, leaves, status in [
            ("muster-2", {"replicas": 3}, 0, False, 0),
            ("muster-3", {"replicas": 3}, 0, True, 0),
            ("muster-4", {}, 0, False, 0),
            ("muster-3", {"replicas": 3}, 2, True, 0),
            ("muster-3", {"replicas": 3}, 3, False, 1),
        ]:
            scale = json.dumps({"kind": "Scale", "spec": spec, "status": {"replicas": 5}}, indent=2)
            hook = run_in(pod, node["lifecycle"]["preStop"]["exec"]["command"], SCALE=scale, FAILURES=str(failures))
            leave = Path(folder, "leave")
            if (leave.exists(), hook.returncode) != (leaves, status):
                sys.exit(f"with {spec} and {failures} failed requests, {pod} leaves: {leave.exists()}; its hook exits with {hook.returncode}")
            leave.unlink(missing_ok=True)
            Path(folder, "requests").unlink()
        started = run_in("muster-3", node["command"] + node["args"], MUSTER_MEMBERS="1@a:1,2@b:1", NODE_NAMESPACE="shop").stdout
        if started != "server --id 4 true 1@a:1,2@b:1,4@muster-3.muster-peers.shop.svc:8848\n":
            sys.exit(f"muster-3 starts muster {started}")
        refused = run_in("muster-1", node["command"] + node["args"], MUSTER_MEMBERS="1@a:1", NODE_NAMESPACE="shop")
        expect("a second pod beside a list of one member", (refused.returncode, refused.stdout), (1, ""))


def check_alerts():
    """Fails if no test lets an alert fire."""
    rules = yaml.safe_load((DEPLOY / "prometheus/rules.yaml").read_text())
    tests = yaml.safe_load((HERE / "alerts/rules_test.yaml").read_text())
    checks = [check for test in tests["tests"] for check in test["alert_rule_test"]]
    fired = {check["alertname"] for check in checks if check.get("exp_alerts")}
    alerts = {rule["alert"] for group in rules["groups"] for rule in group["rules"]}
    if untested := sorted(alerts - fired):
        sys.exit(f"rules_test.yaml does not test {', '.join(untested)}")
    slowly = (HERE / "alerts/rules_1m_test.yaml").read_text()
    if untested := sorted(alert for alert in alerts if f'alertname="{alert}"' not in slowly):
        sys.exit(f"rules_1m_test.yaml does not test {', '.join(untested)}")


def check_unit():
    """Fails if systemd does not understand a line of the unit."""
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", UNIT], stderr=subprocess.PIPE, text=True)
    # It also reports other units of this machine, and programs that are not installed here.
    if wrong := [line for line in done.stderr.splitlines() if UNIT.name in line and "is not executable" not in line]:
        sys.exit("\n".join(wrong))


def check_compose() -> None:
    services = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"].values()
    built = [service["image"] for service in services if "build" in service]
    expect("the images that compose.yaml builds", built, sorted({service["image"] for service in services}))


def main():
    if missing := [tool for tool in ("helm", "kubernetes-validate", "systemd-analyze") if not shutil.which(tool)]:
        sys.exit(f"not installed: {', '.join(missing)}; .ci/run installs them")
    check_compose()
    templates = CHART / "templates"
    for path in sorted([*DEPLOY.rglob("*.yaml"), *HERE.glob("alerts/*.yaml")]):
        if path.parent != templates:
            list(yaml.load_all(path.read_text(), StrictLoader))
    check_alerts()
    check_scaling(MANIFEST.read_text())
    manifests = [MANIFEST.read_text(), (DEPLOY / "proxies/ingress.yaml").read_text()]
    run("helm", "lint", "--strict", CHART)
    expected, created = objects(manifests[0]), objects(run("helm", "template", "muster", CHART))
    keys = sorted(expected.keys() | created.keys())
    different = [" ".join(key) for key in keys if expected.get(key) != created.get(key)]
    if different:
        sys.exit(f"the chart and {MANIFEST.name} differ: {', '.join(different)}")
    manifests.append(run("helm", "template", "muster", CHART, "--values", "-", text=ALL_OPTIONS))
    check_settings(manifests[-1])
    check_pod(manifests[-1])
    manifests.append(run("helm", "template", "muster", CHART, "--values", "-", text=MORE_OPTIONS))
    check_more_options(manifests[-1])
    check_subchart()
    check_ambient_mode()
    check_users()
    check_numbers()
    check_heartbeats()
    check_probes()
    check_ip_versions()
    manifests.append(run("helm", "template", "muster", CHART, "--values", "-", text=PROBES))
    for manifest in manifests:
        print(run("kubernetes-validate", "--strict", "-", text=manifest), end="")
    check_unit()


if __name__ == "__main__":
    main()
