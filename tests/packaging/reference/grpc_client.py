"""Nacos's client for Python, which uses gRPC: `grpc_client.py SERVER USER PASSWORD`. It registers at `billing`, and prints what is pushed."""

import asyncio
import sys

from v2.nacos import (
    ClientConfigBuilder,
    GRPCConfig,
    Instance,
    NacosConfigService,
    NacosNamingService,
    RegisterInstanceParam,
    SubscribeServiceParam,
)


async def show_instances(instances: list[Instance]) -> None:
    print("ports", sorted(instance.port for instance in instances), flush=True)


async def show_content(_namespace: str, _group: str, _id: str, content: str) -> None:
    print("content", content, flush=True)


async def main(server: str, user: str, password: str) -> None:
    builder = ClientConfigBuilder().server_address(server).username(user).password(password).log_dir("python-log").cache_dir("python-cache")
    settings = builder.grpc_config(GRPCConfig(grpc_timeout=60_000)).build()
    configs = await NacosConfigService.create_config_service(settings)
    await configs.add_listener("billing.yaml", "DEFAULT_GROUP", show_content)
    naming = await NacosNamingService.create_naming_service(settings)
    await naming.subscribe(SubscribeServiceParam(service_name="billing", subscribe_callback=show_instances))
    await naming.register_instance(RegisterInstanceParam(service_name="billing", ip="127.0.0.1", port=1, cluster_name="DEFAULT"))
    await asyncio.Event().wait()


asyncio.run(main(*sys.argv[1:]))
