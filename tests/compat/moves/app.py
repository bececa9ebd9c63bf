"""An application with Nacos's client 3.x for Python. run.py describes its commands and its output."""

import asyncio
import os
import sys

from v2.nacos import (
    ClientConfigBuilder,
    ListServiceParam,
    NacosConfigService,
    NacosException,
    NacosNamingService,
    RegisterInstanceParam,
)


async def call(naming: NacosNamingService) -> None:
    while True:
        try:
            await naming.list_services(ListServiceParam())
        except NacosException as error:
            print("error", repr(error), flush=True)
        await asyncio.sleep(0.2)


async def changed(_namespace: str, _group: str, _data_id: str, content: str) -> None:
    print("value color", content, flush=True)


async def main() -> None:
    settings = ClientConfigBuilder().server_address(sys.argv[1]).log_dir("log").cache_dir("cache").load_cache_at_start(False).build()
    naming = await NacosNamingService.create_naming_service(settings)
    await naming.register_instance(RegisterInstanceParam(service_name="shop", ip="127.0.0.1", port=int(sys.argv[2])))
    configs = await NacosConfigService.create_config_service(settings)
    await configs.add_listener("color", "G", changed)
    calling = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        if line.strip() == "call":
            calling.append(asyncio.create_task(call(naming)))
        print("done", flush=True)
    os._exit(0)


asyncio.run(main())
