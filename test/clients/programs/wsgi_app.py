"""A WSGI application. A GET gets the pieces of payload.ts, and an upload its length and its digest."""
from hashlib import sha256
from urllib.parse import parse_qsl


def application(environ, start_response):
    start_response("200 OK", [])
    if environ["REQUEST_METHOD"] == "GET":
        query = dict(parse_qsl(environ["QUERY_STRING"]))
        size = int(query["bytes"])
        return ((b"%d " % i * size)[:size] for i in range(int(query["count"])))
    data = environ["wsgi.input"].read()
    return [f"{len(data)} bytes, {sha256(data).hexdigest()}".encode()]
