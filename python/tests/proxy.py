"""A reverse proxy under a sub-path, which records requests and can hold or answer them."""

import http.client
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.path = self.path.removeprefix("/status")
        self.server.requests.append(self)
        with suppress(OSError):
            status, body = self.server.intercept(self) or self.forward()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def forward(self):
        with closing(http.client.HTTPConnection(self.server.target.removeprefix("http://"))) as connection:
            connection.request(self.command, self.path, self.body, dict(self.headers))
            response = connection.getresponse()
            return response.status, response.read()

    def log_message(self, *args):
        pass

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = serve


class Proxy(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, target=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.target = target
        self.url = f"http://127.0.0.1:{self.server_port}/status/"
        self.requests = []
        self.intercept = lambda request: None  # or a status and a body

    def hold(self, suffix):
        """Holds the requests whose path ends so, until the returned event is set."""
        release = threading.Event()

        def intercept(request):
            if request.path.endswith(suffix):
                release.wait()

        self.intercept = intercept
        return release

    def disconnect(self):
        self.intercept = lambda request: (502, b"")

    def reconnect(self):
        self.intercept = lambda request: None

    def seen(self, suffix):
        return [request for request in self.requests if request.path.endswith(suffix)]

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *error):
        self.shutdown()
        self.server_close()
