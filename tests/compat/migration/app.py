"""An application for the tests of the migration, with Nacos's client for Python. programs.py describes its commands and its output."""

import asyncio
import os
import sys

from v2.nacos import (
    ClientConfigBuilder,
    ListInstanceParam,
    NacosException,
    NacosNamingService,
    RegisterInstanceParam,
)


async def look(client: NacosNamingService, service: str) -> None:
    while True:
        try:
            instances = await client.list_instances(ListInstanceParam(service_name=service, healthy_only=True, subscribe=True))
            print("list", service, *(instance.port for instance in instances), flush=True)
        except NacosException as error:
            print("error", repr(error), flush=True)
        await asyncio.sleep(0.2)


async def main() -> None:
    settings = ClientConfigBuilder().server_address(sys.argv[2]).log_dir("log").cache_dir("cache").load_cache_at_start(False)
    settings = settings.username(os.environ["COMPAT_USER"]).password(os.environ["COMPAT_PASSWORD"])
    client = await NacosNamingService.create_naming_service(settings.build())
    looking = []
    while words := (await asyncio.to_thread(sys.stdin.readline)).split():
        if words[0] == "register":
            await client.register_instance(RegisterInstanceParam(service_name=words[1], ip="127.0.0.1", port=int(words[2])))
        else:
            looking.append(asyncio.create_task(look(client, words[1])))
        print("done", flush=True)
    os._exit(0)


asyncio.run(main())
