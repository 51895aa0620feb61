"""A WASI 0.3 service for componentize-py that streams the request body back in upper case."""

from componentize_py_async_support import spawn
from componentize_py_types import Ok
from wit_world import (
    byte_stream,
    exports,
    result_option_wasi_http_types_fields_wasi_http_types_error_code_future,
    result_unit_wasi_http_types_error_code_future,
)
from wit_world.imports.wasi_http_types import Fields, Request, Response


class Handler(exports.Handler):
    async def handle(self, request):
        _, received = result_unit_wasi_http_types_error_code_future(lambda: Ok(None))
        _, trailers = result_option_wasi_http_types_fields_wasi_http_types_error_code_future(lambda: Ok(None))
        source, _ = Request.consume_body(request, received)
        writer, body = byte_stream()
        spawn(copy(source, writer))
        response, _ = Response.new(Fields(), body, trailers)
        return response


async def copy(source, writer):
    with source, writer:
        while not source.writer_dropped:
            await writer.write_all((await source.read(16384)).upper())
