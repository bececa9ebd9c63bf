// An application with Nacos's client for Node. run.py describes its commands and its output.
'use strict';

// Programs with the same port here share one client for configurations.
process.env.NODE_CLUSTER_CLIENT_PORT = 7000 + Number(process.argv[3]);

const readline = require('node:readline');
const { NacosConfigClient, NacosNamingClient } = require('nacos');

const fail = error => console.log('error', error.message);

async function main(servers, port) {
  const logger = { debug() {}, info() {}, warn: console.error, error: console.error };
  const naming = new NacosNamingClient({ logger, serverList: servers, namespace: 'public' });
  naming.on('error', fail);
  await naming.ready();
  await naming.registerInstance('shop', { ip: '127.0.0.1', port });
  const configs = new NacosConfigClient({ serverAddr: servers, cacheDir: 'cache' });
  configs.on('error', fail);
  configs.subscribe({ dataId: 'color', group: 'G' }, content => console.log('value color', content));

  const look = async () => {
    await naming.getAllInstances('shop', 'DEFAULT_GROUP', '', false);
    const instances = await naming.getAllInstances('shop', 'DEFAULT_GROUP', '', true);
    console.log('list shop', ...instances.map(instance => instance.port));
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    if (line === 'call') setInterval(() => look().catch(fail), 200);
    console.log('done');
  }
  process.exit(0);
}

main(process.argv[2], Number(process.argv[3]));
