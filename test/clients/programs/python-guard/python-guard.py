"""A guard on Kong's PDK for Python, like that in ../go-guard."""
import os
import threading
import time

from kong_pdk.exception import PDKException

Schema = ({"key": {"type": "string"}},)
version = "1.0"
priority = 1000


class Plugin:
    def __init__(self, config):
        self.config = config

    def access(self, kong):
        if self.config["key"] == "broken":
            raise KeyError("before the first call")
        key = kong.request.get_header("x-key")
        task = kong.request.get_header("x-task")
        if task == "hang":
            print("python-guard hangs", flush=True)
            time.sleep(3600)
        if task == "exhaust":
            # No further thread gets a stack of this size.
            threading.stack_size(2**60)
        if task == "raise":
            raise ValueError("as asked")
        if task == "captures":
            captures = kong.request.get_uri_captures()
            return kong.response.exit(201, repr([captures["unnamed"].get(3), captures["named"]]))
        if task == "body":
            try:
                kong.request.get_body()
            except PDKException as error:
                return kong.response.exit(400, str(error))
        if task == "echo":
            seen = f"{kong.router.get_route()['name']} {kong.nginx.get_tls1_version_str()}"
            return kong.response.exit(201, kong.request.get_raw_body(), {"x-seen": seen})
        if key != self.config["key"]:
            return kong.response.exit(401, "no key")
        kong.service.request.set_header("x-pid", str(os.getpid()))
