"""Configurations, with one client on the first node and one on the second."""

import asyncio
import hashlib
import time

from v2.nacos import ConfigParam, NacosConfigService

import gray
from nodes import GROUP, NODES, RUN, settings
from report import check, eventually, run, since

ID = "compat-python-%s" % RUN


async def play():
    one = await NacosConfigService.create_config_service(settings(NODES[0]))
    other = await NacosConfigService.create_config_service(settings(NODES[1]))

    async def read(client):
        return await client.get_config(ConfigParam(data_id=ID, group=GROUP))

    async def publish(client, text, seen=""):
        return await client.publish_config(ConfigParam(data_id=ID, group=GROUP, content=text, cas_md5=seen))

    async def reads(client, text):
        async def same():
            return (await read(client) or "") == text

        await eventually(text, 20, same)

    async def publishes():
        check(not await read(one), "there is one already")
        check(await publish(one, "text: grün"), "not published")
        await reads(other, "text: grün")

    async def listens():
        told = []

        async def called(tenant, data_id, group, content):
            told.append(content)

        await other.add_listener(ID, GROUP, called)
        await asyncio.sleep(1)
        start = time.monotonic()
        check(await publish(one, "text: red"), "not published")
        await eventually("the listener is called", 20, lambda: "text: red" in told)
        return since(start), "published on another node, until the listener was called"

    async def compares():
        def md5(text):
            return hashlib.md5(text.encode()).hexdigest()

        try:
            late = await publish(one, "late", md5("text: grün"))
        except Exception:
            late = False
        check(not late, "replaced what it had not seen")
        check(await publish(other, "text: blue", md5("text: red")), "did not replace what it had seen")
        await reads(one, "text: blue")

    async def removes():
        check(await one.remove_config(ConfigParam(data_id=ID, group=GROUP)), "not removed")
        await reads(other, "")

    await run("config_publish", publishes())
    await run("config_listen", listens())
    await run("config_compare", compares())
    await run("config_remove", removes())
    await run("config_gray", gray.play())
