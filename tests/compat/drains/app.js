'use strict';

// Twenty callers with Nacos's client for Node, each of which polls at random nodes. ../migration/programs.py describes the output.
// A line has the ports that any of them would call.

const readline = require('node:readline');

const [modules, , servers] = process.argv.slice(2);
const { NacosNamingClient } = require(require.resolve('nacos', { paths: [modules] }));
const logger = { debug() {}, info() {}, warn: console.error, error: console.error };

async function caller(service) {
  const client = new NacosNamingClient({ logger, serverList: servers.split(','), namespace: 'public' });
  client.on('error', console.error);
  client._hostReactor.on('error', console.error);
  await client.ready();
  await client.selectInstances(service);
  return client;
}

async function look(service) {
  const clients = await Promise.all(Array.from({ length: 20 }, () => caller(service)));
  setInterval(async () => {
    const lists = await Promise.all(clients.map(client => client.selectInstances(service)));
    console.log('list', service, ...[...new Set(lists.flat().map(instance => String(instance.port)))]);
  }, 200);
  console.log('done');
}

readline.createInterface({ input: process.stdin }).on('line', line => look(line.split(' ')[1]));
