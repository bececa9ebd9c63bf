"""The client of test_one_port.py: `client.py PORT AUTHORITY`. Without an authority it uses no TLS. It ends together with its input."""

import asyncio
import sys

from v2.nacos import (
    ClientConfigBuilder,
    GRPCConfig,
    Instance,
    NacosNamingService,
    RegisterInstanceParam,
    SubscribeServiceParam,
    TLSConfig,
)


async def show(instances: list[Instance]) -> None:
    print("ports", [instance.port for instance in instances], flush=True)


async def main(port: str, authority: str) -> None:
    builder = ClientConfigBuilder().server_address(f"127.0.0.1:{port}").log_dir("python-log").cache_dir("python-cache")
    builder = builder.grpc_config(GRPCConfig(port_offset=0, grpc_timeout=10_000))
    if authority:
        # This client needs a certificate of its own, whether the server asks for one or not.
        builder = builder.tls_config(TLSConfig(enabled=True, ca_file=authority, cert_file="tls.crt", key_file="tls.key"))
    client = await NacosNamingService.create_naming_service(builder.build())
    await client.subscribe(SubscribeServiceParam(service_name="shared", subscribe_callback=show))
    await client.register_instance(RegisterInstanceParam(service_name="shared", ip="127.0.0.1", port=3, cluster_name="DEFAULT"))
    await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(*sys.argv[1:]))
