"""The rest of a team's back end in Python, as far as signatures need it."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer

from signature import changed, is_signed


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        self.reply(200 if is_signed(self.headers, body) else 401)

    def do_PUT(self) -> None:
        changed({"conversation": self.path.split("/")[2]})
        self.reply(200)

    def reply(self, status: int) -> None:
        self.send_response(status)
        self.end_headers()


host, port = os.environ["LISTEN"].split(":")
HTTPServer((host, int(port)), Handler).serve_forever()
