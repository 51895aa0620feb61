"""Prints the webhook requests that it receives. It runs outside numax: `python3 receiver.py`."""

from http.server import BaseHTTPRequestHandler, HTTPServer


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        self.log_message("%s", body.decode(errors="replace"))
        self.send_response(204)
        self.end_headers()


if __name__ == "__main__":
    print("Listening on http://127.0.0.1:8099")
    HTTPServer(("127.0.0.1", 8099), Receiver).serve_forever()
