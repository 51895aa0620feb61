import contextlib
import io
import unittest
from types import SimpleNamespace

import numax
import numax.test

START = {"type": "http.response.start", "status": 200}


def get(handler, target="/"):
    with contextlib.redirect_stderr(io.StringIO()) as log:
        return numax.test.Node(SimpleNamespace(http=handler)).http("GET", target), log.getvalue()


class Errors(unittest.TestCase):
    def test_a_refused_call_is_logged_with_its_stack(self):
        def handler(_):
            numax.Register("r").set(bytes(2 << 20))

        response, log = get(handler)
        self.assertEqual((response.status, response.text()), (500, "internal error\n"))
        self.assertRegex(log, r"(?s)in handler.*Invalid: invalid: .*value")

    def test_a_deliberate_refusal_is_not_logged(self):
        def handler(_):
            raise numax.HttpError(404)

        self.assertEqual(get(handler)[1], "")


class Wsgi(unittest.TestCase):
    def test_the_environment_has_the_client_and_the_bytes_of_the_target(self):
        def app(environ, start_response):
            start_response("200 OK", [])
            return [" ".join(environ[name] for name in ("REMOTE_ADDR", "PATH_INFO", "QUERY_STRING")).encode("latin-1")]

        self.assertEqual(get(numax.wsgi(app), "/é/%C3%A9?q=€%20")[0].text(), "127.0.0.1 /é/é q=€%20")

    def test_a_generator_is_read_on_demand_and_closed(self):
        events = []

        def app(environ, start_response):
            start_response("201 Created", [])(b"written ")
            try:
                yield b"one"
                events.append("resumed")
            finally:
                events.append("closed")

        response = numax.wsgi(app)(numax.Request("GET", "/"))
        self.assertEqual((response.status, events), (201, []))
        response._close()
        self.assertEqual(events, ["closed"])
        self.assertEqual(get(numax.wsgi(app))[0].text(), "written one")

    def test_a_complete_body_is_closed_after_the_response(self):
        events = []

        class Body(list):
            def close(self):
                events.append("closed")

        def app(environ, start_response):
            start_response("200 OK", [])
            return Body([b"tea"])

        response = numax.wsgi(app)(numax.Request("GET", "/"))
        self.assertEqual((response.body, events), (b"tea", []))
        response._close()
        self.assertEqual(events, ["closed"])

    def test_an_error_before_the_first_chunk_is_a_500(self):
        def app(environ, start_response):
            start_response("200 OK", [])
            yield b""
            raise ValueError

        self.assertEqual(get(numax.wsgi(app))[0].status, 500)


class Asgi(unittest.TestCase):
    def serve(self, app, adapter=numax.asgi):
        server = adapter(app)
        self.addCleanup(server._loop.close)
        return server

    def test_an_app_without_a_lifespan_runs_through_either_adapter(self):
        async def app(scope, receive, send):
            assert scope["type"] == "http"
            await send(START)
            await send({"type": "http.response.body", "body": b"tea"})

        for adapter in (numax.asgi, numax.wsgi):
            self.assertEqual(get(self.serve(app, adapter))[0].text(), "tea")

    def test_the_scope_has_the_client_and_the_target(self):
        scopes = []

        async def app(scope, receive, send):
            scopes.append([scope[name] for name in ("client", "path", "raw_path", "query_string")])
            await send(START)
            await send({"type": "http.response.body"})

        self.assertEqual(get(self.serve(app), "/é/%C3%A9?q=€%20&a[]=+")[1], "")
        self.assertEqual(scopes, [[("127.0.0.1", 0), "/é/é", "/é/%C3%A9".encode(), b"q=%E2%82%AC%20&a[]=+"]])

    def test_a_lifespan_that_crashes_is_logged(self):
        for starts in (False, True):

            async def app(scope, receive, send, starts=starts):
                await receive()
                if scope["type"] == "lifespan":
                    if starts:
                        await send({"type": "lifespan.startup.complete"})
                    raise ValueError("no kettle")
                await send(START)
                await send({"type": "http.response.body"})

            response, log = get(self.serve(app))
            self.assertEqual((response.status, log.count("ValueError: no kettle")), (200, 1))

    def test_an_abandoned_stream_is_cancelled(self):
        events = []

        async def app(scope, receive, send):
            assert scope["type"] == "http"
            await send(START)
            try:
                while True:
                    await send({"type": "http.response.body", "body": b"tea", "more_body": True})
            finally:
                events.append("ended")

        self.serve(app)(numax.Request("GET", "/"))._close()
        self.assertEqual(events, ["ended"])

    def test_a_failed_start_and_a_missing_response_are_logged(self):
        async def failing(scope, receive, send):
            await send({"type": "lifespan.startup.failed", "message": "no kettle"})

        async def silent(scope, receive, send):
            pass

        for app, message in [(failing, "no kettle"), (silent, "returned where http.response.start was expected")]:
            response, log = get(self.serve(app))
            self.assertEqual(response.status, 500)
            self.assertIn(message, log)


class Forms(unittest.TestCase):
    def test_a_multipart_form_has_its_text_fields_and_must_be_complete(self):
        part = b"--b\r\nContent-Disposition: form-data; "
        body = part + b'name="a;b"\r\n\r\nx\r\n\r\ny\r\n' + part + b'name="f"; filename=""\r\n\r\nz\r\n--b--\r\n'
        headers = [("Content-Type", 'multipart/form-data; boundary="b"')]
        self.assertEqual(numax.Request("POST", "/", headers, [body]).form, {"a;b": "x\r\n\r\ny"})
        self.assertRaises(numax.HttpError, lambda: numax.Request("POST", "/", headers, [body[:-9]]).form)
