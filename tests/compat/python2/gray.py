"""Gray versions, with a plain client on the first node and one with a label on the second."""

import asyncio
import hashlib
import json
import os
import urllib.parse
import urllib.request

from nodes import GROUP, NODES, RUN, settings
from report import eventually
from v2.nacos import NacosConfigService

ID = f"gray-python-{RUN}"


async def call(method: str, path: str = "", **query: str) -> bytes:
    if "COMPAT_USER" in os.environ:
        query.update(username=os.environ["COMPAT_USER"], password=os.environ["COMPAT_PASSWORD"])
    parameters = urllib.parse.urlencode({"dataId": ID, "group": GROUP, **query})
    request = urllib.request.Request(f"http://{NODES[0]}/nacos/v1/cs/configs{path}?{parameters}", method=method)
    return await asyncio.to_thread(lambda: urllib.request.urlopen(request, timeout=20).read())


async def copies() -> dict[str, str]:
    return json.loads(await call("GET", "/listener"))["lisentersGroupkeyStatus"]


async def listen(node: str, lane: str) -> list[str]:
    config = settings(node)
    config.app_conn_labels = {"lane": lane}
    client = await NacosConfigService.create_config_service(config)
    contents: list[str] = []

    async def called(_tenant: str, _data_id: str, _group: str, content: str) -> None:
        contents.append(content)

    await client.add_listener(ID, GROUP, called)
    return contents


async def told(contents: list[str], texts: str) -> None:
    await eventually(texts, 20, lambda: " ".join(contents) == texts)


async def play() -> None:
    plain, blue = await listen(NODES[0], "plain"), await listen(NODES[1], "blue")
    await call("POST", content="main")
    await told(plain, "main")
    await told(blue, "main")
    await call("POST", content="tagged", tag="other")
    await call("POST", content="gray", grayName="blue", grayRuleExp="lane=blue")
    await told(blue, "main gray")
    await call("POST", content="beta", betaIps=",".join(await copies()))
    await told(plain, "main beta")
    await told(blue, "main gray beta")
    await call("DELETE", beta="true")
    await told(blue, "main gray beta gray")
    await call("DELETE", grayName="blue")
    await told(plain, "main beta main")
    await told(blue, "main gray beta gray main")

    async def known() -> bool:
        return set((await copies()).values()) == {hashlib.md5(b"main").hexdigest()}

    await eventually("the node knows that both have it", 20, known)
