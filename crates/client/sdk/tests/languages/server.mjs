// The service of languages.rs for Node.js. Prints its port.
import { createServer } from 'node:http';

function understood(request, url, body) {
  const name = decodeURIComponent(url.pathname.replace(/^\/users\/?/, ''));
  const form = new URLSearchParams(body);
  if (name === 'nobody') return null;
  switch (request.method) {
    case 'GET': return { name, tags: url.searchParams.getAll('tag') };
    case 'POST': return JSON.parse(body);
    case 'PUT': return { name: form.get('name'), tags: form.getAll('tags') };
    default: return {};
  }
}

const server = createServer(async (request, response) => {
  let body = '';
  request.setEncoding('utf8');
  for await (const chunk of request) body += chunk;
  const user = understood(request, new URL(request.url, 'http://localhost'), body);
  response.statusCode = user ? 200 : 404;
  response.end(user ? JSON.stringify(user) : 'no such user');
});
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
