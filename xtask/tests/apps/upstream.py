"""The server that the apps call: upstream.py CERTIFICATE KEY. Prints its HTTP and HTTPS origins, and ends with its input."""

import gzip
import queue
import ssl
import sys
import threading
import time
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

# Seconds of silence. Far longer than any timeout that a case expects to fire.
LONG = 30

releases = queue.Queue()
overdue = queue.Queue()


class Upstream(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self, body, *headers, status=200):
        self.send_response(status)
        for header in (*headers, ("Content-Length", len(body)), ("Connection", "keep-alive")):
            self.send_header(*header)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def read_body(self):
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        parts = []
        while size := int(self.rfile.readline(), 16):
            parts.append(self.rfile.read(size + 2)[:-2])
        self.rfile.readline()
        return b"".join(parts)

    def do_GET(self):
        body, url = self.read_body(), urlsplit(self.path)
        match url.path.split("/")[1:]:
            case ["cookies"]:
                tea = "tea=1; Expires=Fri, 01 Jan 2038 00:00:00 GMT"
                self.respond(b"ok", ("Set-Cookie", tea), ("Set-Cookie", "cup=2"))
            case ["repeated"]:
                self.respond(b"ok", ("X-Tea", "green"), ("X-Tea", "black"))
            case ["header", name]:
                self.respond(" | ".join(self.headers.get_all(name, ["(absent)"])).encode("latin-1"))
            case ["framing"]:
                self.respond(self.headers.get("Transfer-Encoding", self.headers.get("Content-Length", "none")).encode())
            case ["agent"]:
                self.respond(b"sent" if "User-Agent" in self.headers else b"absent")
            case ["method"]:
                self.respond(self.command.encode())
            case ["gzip"] if "gzip" in self.headers.get("Accept-Encoding", ""):
                self.respond(gzip.compress(b"plain", mtime=0), ("Content-Encoding", "gzip"))
            case ["deflate", form]:
                packed = zlib.compress(b"plain")
                self.respond({"zlib": packed, "raw": packed[2:-4], "empty": b""}[form], ("Content-Encoding", "deflate"))
            case ["moved"]:
                self.respond(b"moved", ("Location", "/plain"), status=302)
            case ["redirect", status]:
                self.respond(b"moved", ("Location", parse_qs(url.query)["to"][0]), status=int(status))
            case ["loop"]:
                self.respond(b"moved", ("Location", "/loop"), status=302)
            case ["big"]:
                self.respond(b"x" * 5_000_000)
            case ["count"]:
                self.respond(b"%d" % len(body))
            case ["echo"]:
                self.respond(body, ("Content-Type", self.headers.get("Content-Type", "none/none")))
            case ["empty"]:
                self.respond(b"", status=204)
            case ["file", app, name]:
                self.respond((Path(__file__).parent / app / name).read_bytes())
            case ["slow"]:
                time.sleep(LONG)
                self.respond(b"late")
            case ["stall"]:
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nfirst")
                time.sleep(LONG)
                self.wfile.write(b"late")
            case ["held"]:
                try:
                    releases.get(timeout=LONG / 2)
                    self.respond(b"released")
                except queue.Empty:
                    overdue.put(None)
                    self.respond(b"overdue")
            case ["release"] if overdue.empty():
                releases.put(None)
                self.respond(b"early")
            case ["release"]:
                overdue.get()
                self.respond(b"all at the end")
            case ["unclaimed"]:
                self.respond(b"%d" % releases.qsize())
            case _:
                self.respond(b"plain")

    do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = do_HEAD = do_GET

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, request, client_address):
        # Many cases hang up on purpose.
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)


plain, secure = Server(("127.0.0.1", 0), Upstream), Server(("127.0.0.1", 0), Upstream)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(*sys.argv[1:])
secure.socket = tls.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
for server in plain, secure:
    threading.Thread(target=server.serve_forever, daemon=True).start()
print(f"http://127.0.0.1:{plain.server_port} https://127.0.0.1:{secure.server_port}", flush=True)
sys.stdin.read()
