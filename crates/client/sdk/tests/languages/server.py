"""The service of languages.rs for Python. Prints its port."""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote, urlsplit


class Users(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self):
        url = urlsplit(self.path)
        name = unquote(url.path.removeprefix("/users").removeprefix("/"))
        body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        if name == "nobody":
            return self.send(404, "no such user")
        if self.command == "GET":
            user = {"name": name, "tags": parse_qs(url.query).get("tag", [])}
        elif self.command == "POST":
            user = json.loads(body)
        elif self.command == "PUT":
            form = parse_qs(body)
            user = {"name": form["name"][0], "tags": form.get("tags", [])}
        else:
            user = {}
        return self.send(200, json.dumps(user))

    do_GET = do_POST = do_PUT = do_DELETE = answer

    def send(self, status, text):
        body = text.encode()
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Writes no log."""


server = ThreadingHTTPServer(("127.0.0.1", 0), Users)
print(server.server_port, flush=True)
server.serve_forever()
