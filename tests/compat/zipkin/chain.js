'use strict';

// The third service of a chain (src/Chain.java). It takes a traceparent, and sends the header b3 on: `chain.js SERVICE NEXT`. Prints its
// port. The collectors, muster and Zipkin, are at COMPAT_NODES and COMPAT_IP. COMPAT_USER and COMPAT_PASSWORD log in to the first.
// COMPAT_MODULES is the folder with the modules.

const http = require('node:http');
const path = require('node:path');
const from = name => require(path.join(process.env.COMPAT_MODULES, 'node_modules', name));
const { ROOT_CONTEXT, SpanKind, defaultTextMapGetter } = from('@opentelemetry/api');
const { W3CTraceContextPropagator } = from('@opentelemetry/core');
const { ZipkinExporter } = from('@opentelemetry/exporter-zipkin');
const { resourceFromAttributes } = from('@opentelemetry/resources');
const { TracerProvider, SimpleSpanProcessor } = from('@opentelemetry/sdk-trace');

const [service, next] = process.argv.slice(2);
const { COMPAT_USER: user, COMPAT_PASSWORD: password } = process.env;
const login = user ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : '';
const collectors = [login + process.env.COMPAT_NODES.split(',')[0], `${process.env.COMPAT_IP}:9411`];
const exporters = collectors.map(collector => new ZipkinExporter({ url: `http://${collector}/api/v2/spans` }));
const spanProcessors = exporters.map(exporter => new SimpleSpanProcessor({ exporter }));
const resource = resourceFromAttributes({ 'service.name': service });
const tracer = new TracerProvider({ resource, spanProcessors }).getTracer('compat');

const server = http.createServer(async (request, response) => {
  const context = new W3CTraceContextPropagator().extract(ROOT_CONTEXT, request.headers, defaultTextMapGetter);
  const span = tracer.startSpan('GET /', { kind: SpanKind.SERVER }, context);
  const { traceId, spanId } = span.spanContext();
  const answer = await fetch(next, { headers: { b3: `${traceId}-${spanId}-1` } });
  span.end();
  response.writeHead(answer.status).end();
});
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
