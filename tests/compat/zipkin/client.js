'use strict';

// Node's clients for Zipkin send spans to the collector of a node: `client.js steps`. Settings come in the environment: COMPAT_NODES,
// COMPAT_RUN, COMPAT_VERSION, and the folder with the modules in COMPAT_MODULES.

const path = require('node:path');
const { check, eventually, run } = require('../node/report');
const modules = path.join(process.env.COMPAT_MODULES, 'node_modules');
const from = name => require(path.join(modules, name));
const { Annotation, BatchRecorder, ExplicitContext, Tracer, jsonEncoder } = from('zipkin');
const { HttpLogger } = from('zipkin-transport-http');
const { ROOT_CONTEXT, SpanKind, trace } = from('@opentelemetry/api');
const { ZipkinExporter } = from('@opentelemetry/exporter-zipkin');
const { resourceFromAttributes } = from('@opentelemetry/resources');
const { TracerProvider, SimpleSpanProcessor } = from('@opentelemetry/sdk-trace');

const { COMPAT_USER: user, COMPAT_PASSWORD: password, COMPAT_RUN: word } = process.env;
const node = process.env.COMPAT_NODES.split(',')[0];
const installed = from('zipkin/package.json').version;
check(installed === process.env.COMPAT_VERSION, `the client installed is ${installed}`);

const login = user ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : '';
const headers = user ? { Authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}` } : {};
const service = name => `compat-node-${name}-${word}`;

async function ask(query) {
  const answer = await fetch(`http://${node}/api/v2/${query}`, { headers });
  return answer.ok ? answer.json() : [];
}

/** Waits until the trace has spans of both services, and one of them has called the other once. */
async function collected(id, parent, child) {
  await eventually(`spans of ${parent} and ${child}`, 10000, async () => {
    const names = (await ask(`trace/${id}`)).map(span => span.localEndpoint.serviceName);
    return [parent, child].every(name => names.includes(service(name)));
  });
  const links = (await ask('dependencies')).filter(link => link.parent === service(parent) && link.child === service(child));
  check(links.length === 1 && links[0].callCount === 1, `links ${JSON.stringify(links)}`);
}

/** A tracer of the library `zipkin`. */
function tracer(name) {
  const logger = new HttpLogger({ endpoint: `http://${node}/api/v2/spans`, jsonEncoder: jsonEncoder.JSON_V2, httpInterval: 100, headers });
  const recorder = new BatchRecorder({ logger });
  return new Tracer({ ctxImpl: new ExplicitContext(), localServiceName: service(name), recorder });
}

/** A tracer of OpenTelemetry, which takes the login from the address. */
function provider(name) {
  const exporter = new ZipkinExporter({ url: `http://${login}${node}/api/v2/spans` });
  const resource = resourceFromAttributes({ 'service.name': service(name) });
  return new TracerProvider({ resource, spanProcessors: [new SimpleSpanProcessor({ exporter })] });
}

async function steps() {
  await run('zipkin', async () => {
    const [client, server] = [tracer('shop'), tracer('bank')];
    const id = client.createRootId();
    const record = (own, ownId, ...annotations) =>
      own.scoped(() => {
        own.setId(ownId);
        own.recordServiceName(own.localEndpoint.serviceName);
        for (const annotation of annotations) own.recordAnnotation(annotation);
      });
    // The server joins the span of the client.
    record(client, id, new Annotation.Rpc('GET'), new Annotation.ClientSend());
    record(server, server.join(id), new Annotation.Rpc('GET'), new Annotation.ServerRecv(), new Annotation.ServerSend());
    record(client, id, new Annotation.ClientRecv());
    await collected(id.traceId, 'shop', 'bank');
  });
  await run('opentelemetry', async () => {
    const client = provider('cart').getTracer('compat').startSpan('GET', { kind: SpanKind.CLIENT });
    const context = trace.setSpan(ROOT_CONTEXT, client);
    provider('stock').getTracer('compat').startSpan('GET /stock', { kind: SpanKind.SERVER }, context).end();
    client.end();
    await collected(client.spanContext().traceId, 'cart', 'stock');
    return from('@opentelemetry/exporter-zipkin/package.json').version;
  });
}

({ steps })[process.argv[2]]().then(
  () => process.exit(0),
  error => {
    console.error(error);
    process.exit(1);
  },
);
