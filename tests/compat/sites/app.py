"""An application with Python's Eureka client or with dnspython: `app.py eureka|dns APPLICATION SERVER`.

../migration/programs.py describes its commands and its output. For each instance, the Eureka client also prints `value PORT DETAILS`.
"""

import asyncio
import json
import os
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

import dns.exception
import dns.message
import dns.query
from py_eureka_client.eureka_client import EurekaClient

KIND, NAME, SERVER = sys.argv[1:]


def say(*words: object) -> None:
    """Prints a line with one write, because several threads print."""
    os.write(sys.stdout.fileno(), f"{' '.join(map(str, words))}\n".encode())


def connect(**settings: object) -> EurekaClient:
    # The client also fetches changes in this interval.
    client = EurekaClient(eureka_server=f"http://{SERVER}/eureka", renewal_interval_in_secs=1, duration_in_secs=20, **settings)
    asyncio.run(client.start())
    return client


def register(service: str, port: int) -> EurekaClient:
    details = {"instance_id": NAME, "instance_host": "localhost", "status_page_url": "/about", "metadata": {"version": "7"}}
    return connect(app_name=service, instance_ip="127.0.0.1", instance_port=port, should_discover=False, **details)


def fetched(client: EurekaClient, service: str) -> list[int]:
    instances = client.applications.get_application(service).up_instances
    for it in instances:
        say("value", it.port.port, json.dumps({"id": it.instanceId, "host": it.hostName, "page": it.statusPageUrl} | it.metadata))
    return [it.port.port for it in instances]


def resolved(service: str) -> list[int]:
    ip, port = SERVER.split(":")
    response = dns.query.udp(dns.message.make_query(f"{service}.muster", "SRV"), ip, timeout=30, port=int(port))
    return [record.port for records in response.answer for record in records]


def look(find: Callable[[str], list[int]], service: str) -> None:
    while True:
        try:
            say("list", service, *find(service))
        except (OSError, dns.exception.DNSException) as error:
            say("error", repr(error))
        time.sleep(0.2)


def main() -> None:
    # The Eureka client applies a delta without a lock. No lookup may interrupt it between a removal and an addition.
    sys.setswitchinterval(10)
    find = resolved if KIND == "dns" else partial(fetched, connect(should_register=False))
    providers = {}
    for command, service, *ports in map(str.split, sys.stdin):
        if command == "register":
            providers[service] = register(service, int(ports[0]))
        elif command == "deregister":
            asyncio.run(providers.pop(service).stop())
        else:
            threading.Thread(target=look, args=(find, service), daemon=True).start()
        say("done")
    os._exit(0)


if __name__ == "__main__":
    main()
