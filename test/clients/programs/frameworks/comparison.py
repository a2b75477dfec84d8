"""Sends a request to a service directly and through the gateway, and prints both results as a line of JSON.

As a program, it takes the two base URLs, and a JSON list of keyword arguments for `requests.Request`.
"""
import json
import sys
from http.cookiejar import DefaultCookiePolicy

import requests

session = requests.Session()
session.trust_env = False
session.cookies.set_policy(DefaultCookiePolicy(allowed_domains=[]))


def compare(arguments, service, gateway, **facts):
    """`arguments["url"]` is a path. Both requests have the same bytes after their base URL."""
    request = session.prepare_request(requests.Request(**{**arguments, "url": service + arguments["url"]}))
    target = request.url.removeprefix(service)
    body = request.body.decode(errors="replace") if isinstance(request.body, bytes) else request.body
    sent = {"method": request.method, "target": target, "headers": dict(request.headers), "body": body}
    direct, proxied = (send(request, base + target) for base in (service, gateway))
    print(json.dumps({**facts, "request": sent, "direct": direct, "proxied": proxied}))


def send(request, url):
    request.url = url
    response = session.send(request, allow_redirects=False, timeout=60)
    is_forwarded = "X-Kong-Upstream-Latency" in response.headers
    return {"status": response.status_code, "body": response.text, "isForwarded": is_forwarded}


if __name__ == "__main__":
    service, gateway, listed = sys.argv[1:]
    for arguments in json.loads(listed):
        compare(arguments, service, gateway)
