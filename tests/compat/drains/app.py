"""A caller with Nacos's client 1.x for Python, whose `subscribe` polls every 7 s. ../migration/programs.py describes its output."""

import sys
import threading
import time

import nacos
from nacos.listener import SubscribeListener


def look(client: nacos.NacosClient, service: str) -> None:
    while True:
        known = dict(client.subscribed_local_manager.get_local_instances(service) or {})
        print("list", service, *(it.instance["port"] for it in known.values()), flush=True)
        time.sleep(0.2)


def main() -> None:
    client = nacos.NacosClient(sys.argv[2], logDir="log")
    for line in sys.stdin:
        service = line.split()[1]
        client.subscribe(SubscribeListener(lambda *_: None, "none"), service_name=service)
        # Before the thread prints, or the two lines could mix.
        print("done", flush=True)
        threading.Thread(target=look, args=(client, service), daemon=True).start()


main()
