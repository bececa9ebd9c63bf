'use strict';

// The last service of the chain, with SkyWalking's agent: `bank.js PORT`. The agent reads its settings from SW_*.

// The agent has no setting for its 20 s between heartbeats.
const every = setInterval;
globalThis.setInterval = (run, ms) => every(run, Math.min(ms, 1000));
require('skywalking-backend-js').default.start();

require('node:http')
  .createServer((request, response) => response.writeHead(request.url === '/fail' ? 500 : 200).end())
  .listen(Number(process.argv[2]), '127.0.0.1');
