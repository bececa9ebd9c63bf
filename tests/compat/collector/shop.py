"""A service with SkyWalking's agent, which passes each request on: `shop.py PORT NEXT_PORT`. The agent reads its settings from `SW_*`."""

import logging
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import requests
from skywalking import agent


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        # The agent sends this to the collector.
        logging.getLogger("shop").warning("passing on %s", self.path)
        answer = requests.get(f"http://127.0.0.1:{sys.argv[2]}{self.path}", timeout=60)
        self.send_response(answer.status_code)
        self.end_headers()


agent.start()
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
