"""The application of test/clients/go/application on Python's etcd3, with one writer.

    application.py SECRET NAME WATCHED LEASE_SECONDS
"""

import json
import os
import sys
import threading
import time
from pathlib import Path

import etcd3
import grpc

FAILURES = (etcd3.Etcd3Exception, grpc.RpcError)


def connect(secret: Path):
    return etcd3.client(
        host=(secret / "host").read_text(),
        port=(secret / "port").read_text(),
        ca_cert=secret / "ca.crt",
        cert_cert=secret / "tls.crt",
        cert_key=secret / "tls.key",
        timeout=5,
        grpc_options=[
            ("grpc.keepalive_time_ms", 10_000),
            ("grpc.keepalive_timeout_ms", 3_000),
            ("grpc.http2.ping_timeout_ms", 3_000),
            ("grpc.http2.max_pings_without_data", 0),
            ("grpc.max_reconnect_backoff_ms", 2_000),
        ],
    )


def follow(client, key, revision):
    """Yields the changes after that revision. This client does not resume a watch by itself."""
    while True:
        try:
            events, _ = client.watch(key, start_revision=revision + 1)
            for event in events:
                revision = event.mod_revision
                yield event
        except etcd3.exceptions.RevisionCompactedError:
            raise
        except (etcd3.Etcd3Exception, grpc.RpcError):
            time.sleep(0.1)


def note(kind, **fields):
    entry = {"kind": kind, "atMs": time.time_ns() // 1_000_000, **fields}
    os.write(1, f"{json.dumps(entry)}\n".encode())


def write(client, name):
    while True:
        try:
            header = client.put(f"/app/data/{name}", "value").header
            note("wrote", writer=0, member=f"{header.member_id:x}")
        except FAILURES as error:
            cause = error.__context__ or error
            note("failed", error=f"put: {cause.details():.160}")
        time.sleep(0.02)


def watch(client, key):
    for event in follow(client, key, client.get_response(key).header.revision):
        note("event", version=event.version)


def hold_lock(client, name, ttl):
    lease = client.lease(ttl)
    assert client.put_if_not_exists(f"/app/locks/{name}/{lease.id:x}", "", lease)
    renewed = time.monotonic()
    while time.monotonic() < renewed + ttl:
        try:
            if lease.refresh()[0].TTL <= 0:
                break
            renewed = time.monotonic()
            note("locked")
            time.sleep(ttl / 3)
        except FAILURES:
            time.sleep(0.1)
    note("lock-lost")


if __name__ == "__main__":
    _, secret, name, watched, ttl = sys.argv
    client = connect(Path(secret))
    threading.Thread(target=watch, args=(client, watched), daemon=True).start()
    threading.Thread(target=hold_lock, args=(client, name, int(ttl)), daemon=True).start()
    write(client, name)
