"""Starts rotel, a collector for OpenTelemetry. It takes the spans of the nodes at port 4318 (tests/compat/src/main.rs), and sends them on to the
collector of a node. Settings come in the environment: COMPAT_NODES, COMPAT_IP, COMPAT_USER, COMPAT_PASSWORD.
"""

import json
import os
import sysconfig
import urllib.parse
import urllib.request

import rotel

AGENT = os.path.join(os.path.dirname(rotel.__file__), "rotel-agent")
NODE = "http://%s" % os.environ["COMPAT_NODES"].split(",")[0]
SETTINGS = {
    "ROTEL_OTLP_HTTP_ENDPOINT": "%s:4318" % os.environ["COMPAT_IP"],
    "ROTEL_OTLP_EXPORTER_ENDPOINT": NODE,
    "ROTEL_OTLP_EXPORTER_PROTOCOL": "http",
    # It needs Python's own library.
    "LD_LIBRARY_PATH": sysconfig.get_config_var("LIBDIR"),
}
if "COMPAT_USER" in os.environ:
    login = {"username": os.environ["COMPAT_USER"], "password": os.environ["COMPAT_PASSWORD"]}
    with urllib.request.urlopen(NODE + "/nacos/v1/auth/login", urllib.parse.urlencode(login).encode(), timeout=10) as answer:
        # A token, because rotel takes no headers with the = of Basic.
        SETTINGS["ROTEL_OTLP_EXPORTER_CUSTOM_HEADERS"] = "Authorization=Bearer " + json.load(answer)["accessToken"]
os.execve(AGENT, [AGENT, "start"], {**os.environ, **SETTINGS})
