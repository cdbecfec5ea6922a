#!/usr/bin/env python3
"""A service to start from whose things Leasehold leases: here passwords in a dictionary.

Put your own accounts, keys or machines in their place, and both dictionaries into a database, since
they must outlive a restart. docs/engines/webhook.md says what a service is called with and must keep to.

    WEBHOOK_SECRET=<the role's secret> examples/webhook-python/receiver.py
"""
import hashlib
import hmac
import json
import os
import secrets
import ssl
import sys
import threading
import time
import traceback
from datetime import datetime, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

SECRET = os.environ.get("WEBHOOK_SECRET", "").encode()
ACCOUNTS = {}  # by external name; the code that checks a password should also refuse it after its end
THINGS = {}  # by external name: a lock, so that calls for other names are not blocked, and the highest fencing index seen


class Thing:
    def __init__(self):
        self.lock, self.fence = threading.Lock(), 0


def new_password():
    """Stands for your own work, which may take its time, and may fail."""
    return secrets.token_urlsafe()


def genuine(secret: bytes, header: str, body: bytes, now: float) -> bool:
    try:
        parts = dict(part.split("=", 1) for part in header.split(","))
        wanted = hmac.new(secret, parts["t"].encode() + b"." + body, hashlib.sha256).hexdigest()
        return hmac.compare_digest(wanted.encode(), parts["v1"].encode()) and abs(now - int(parts["t"])) < 300
    except (KeyError, ValueError):
        return False


def act(call):
    """Does what a call asks for, and returns status and answer. Here your own work begins."""
    if call["action"] == "inventory":
        return 200, page(call)
    thing = THINGS.setdefault(call["external_name"], Thing())
    with thing.lock:
        return act_on(thing, call["external_name"], call)


def act_on(thing, name, call):
    action = call["action"]
    if call["fencing_index"] < thing.fence:
        return 409, {}  # from a node that is no longer the leader, or an issue that arrives after its own revoke
    thing.fence = call["fencing_index"]
    account = ACCOUNTS.get(name)
    if action == "issue":  # again if the response was lost: the same account with a new password
        created = account["created"] if account else datetime.now(timezone.utc).isoformat()
        ACCOUNTS[name] = {"created": created, "password": new_password(), "end": call["expire_time"]}
        return 200, {"data": {"login": name, "password": ACCOUNTS[name]["password"]}}
    if account is None:
        return 410, {}  # already revoked, or never created
    if action == "renew":
        ACCOUNTS[name] = {**account, "end": call["expire_time"]}
    elif action == "revoke":
        del ACCOUNTS[name]
    else:
        return 400, {}
    return 200, {}


def page(call):
    """One page of what there is, in the order of the names."""
    accounts = dict(ACCOUNTS)  # a copy, because other calls may change it
    names = sorted(n for n in accounts if n.startswith(call["mark"] + "-") and n > call["after"])
    shown = [(name, accounts[name]) for name in names[: call["limit"]]]
    items = [{"external_name": name, "created": a["created"], "end": a["end"]} for name, a in shown]
    return {"items": items, "more": len(names) > len(items)}


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = 60  # seconds without a byte
    wbufsize = -1  # the response is sent in one piece

    def do_POST(self):
        body = self.rfile.read(min(int(self.headers.get("Content-Length") or 0), 1 << 20))
        status, answer = 401, {"error": "the signature is wrong or old"}
        if genuine(SECRET, self.headers.get("X-Leasehold-Signature") or "", body, time.time()):
            try:
                status, answer = act(json.loads(body))
            except Exception:  # a response nevertheless, so that the lease's error refers to the log
                traceback.print_exc()
                status, answer = 500, {"error": "a fault of the service: see its log"}
        text = json.dumps(answer).encode()
        self.send_response(status)
        if status == 401:  # a part of the body may be unread
            self.send_header("Connection", "close")
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


def main():
    if len(SECRET) < 16:
        sys.exit("WEBHOOK_SECRET is shorter than 16 bytes: set it to the secret of the role")
    host, port = os.environ.get("WEBHOOK_LISTEN", "127.0.0.1:8700").rsplit(":", 1)
    server = ThreadingHTTPServer((host, int(port)), Receiver)
    if "WEBHOOK_CERT" in os.environ:  # plain http is accepted only on loopback
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(os.environ["WEBHOOK_CERT"], os.environ.get("WEBHOOK_KEY"))
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    print("listening on %s:%d" % server.server_address[:2], file=sys.stderr)
    server.serve_forever()


if __name__ == "__main__":
    main()
