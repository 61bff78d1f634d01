"""Drives python-etcd3 or etcd3gw for the `clients` benchmark. benchmarks/clients/driver.mjs describes the protocol.

Both libraries take one endpoint, and leave it to the application to call `refresh` on a lease.
"""
import os
import sys
import threading

library, endpoint, _member, name = sys.argv[1:5]
value_bytes, ttl_seconds, timeout_seconds = map(int, sys.argv[5:])
host, port = endpoint.split(":")


def report(line):
    os.write(1, (" ".join(line.split()) + "\n").encode())


def describe(error):
    cause = error.__context__ or error
    if hasattr(cause, "details"):
        return f"{cause.code().name}: {cause.details()}"
    return f"{error!r} {getattr(error, 'detail_text', '')}"


def start_etcd3():
    import etcd3

    def on_response(response):
        if isinstance(response, Exception):
            report(f"ended watch: {describe(response)}")
            # The library's thread has no watch left, and would spin for as long as the member is down.
            threading.Event().wait()
        for event in response.events:
            report(f"event {event.value.decode()}")

    client = etcd3.client(host, int(port), timeout=timeout_seconds)
    client.add_watch_callback("events", on_response)
    return client, lambda lease: lease.refresh()[0].TTL


def start_etcd3gw():
    import etcd3gw
    import etcd3gw.watch

    def report_end():
        # The library does not tell its user that a watch has ended.
        watcher._executor.shutdown(wait=True)
        report("ended watch: silently")

    client = etcd3gw.Etcd3Client(host, int(port), timeout=timeout_seconds, api_path="/v3/")
    watcher = etcd3gw.watch.Watcher(client, "events", lambda event: report(f"event {event['kv']['value'].decode()}"))
    threading.Thread(target=report_end, daemon=True).start()
    return client, lambda lease: lease.refresh()


def call(command):
    try:
        if command == "put":
            client.put(f"{name}/value", "v" * value_bytes)
        elif command == "get":
            client.get(f"{name}/value")
        elif refresh(lease) <= 0:
            report("note renew: the lease has expired")
        report("ok")
    except Exception as error:
        report(f"failed {command}: {describe(error)}")


client, refresh = {"etcd3": start_etcd3, "etcd3gw": start_etcd3gw}[library]()
lease = client.lease(ttl_seconds)
client.put(f"{name}/lease", "held", lease=lease)
report("ready")
for line in sys.stdin:
    threading.Thread(target=call, args=[line.strip()], daemon=True).start()
os._exit(0)
