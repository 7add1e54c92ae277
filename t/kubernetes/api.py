"""t/kubernetes/api.py: calls the API server of node.sh. Polling with kubectl would take too much CPU time."""

import functools
import http.client
import json
import ssl
import threading
import time
from pathlib import Path

HOST = "10.244.0.1"
STATE = Path("/var/lib/node")
GROUPS = {
    "controllerrevisions": "apps", "deployments": "apps", "statefulsets": "apps", "cronjobs": "batch", "jobs": "batch",
    "endpointslices": "discovery.k8s.io", "networkpolicies": "networking.k8s.io", "poddisruptionbudgets": "policy",
    "rolebindings": "rbac.authorization.k8s.io", "roles": "rbac.authorization.k8s.io",
    "mutatingwebhookconfigurations": "admissionregistration.k8s.io", "storageclasses": "storage.k8s.io",
    "validatingadmissionpolicies": "admissionregistration.k8s.io", "validatingadmissionpolicybindings": "admissionregistration.k8s.io",
}
IDLE_SECONDS = 30  # the server closes an idle connection after 90 s

_kept = threading.local()


@functools.cache
def _credentials():
    return ssl.create_default_context(cafile=STATE / "cert.pem"), (STATE / "token").read_text().strip()


def _take_connection(context):
    """This thread's previous connection if possible, because a handshake costs more than a request."""
    connection, _kept.connection = getattr(_kept, "connection", None), None
    if connection and time.monotonic() - _kept.since < IDLE_SECONDS:
        return connection
    return http.client.HTTPSConnection(HOST, 6443, timeout=60, context=context)


def path(kind, namespace=None, name=None):
    """KIND is plural, in lower case."""
    parts = ["/apis/%s/v1" % GROUPS[kind] if kind in GROUPS else "/api/v1"]
    if namespace:
        parts += ["namespaces", namespace]
    return "/".join([*parts, kind, name] if name else [*parts, kind])


def call(method, target, body=None, tolerate=()):
    """Returns the reply, or None for one of the HTTP statuses in TOLERATE."""
    context, token = _credentials()
    headers = {"Authorization": "Bearer " + token, "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    connection = _take_connection(context)
    connection.request(method, target, None if body is None else json.dumps(body), headers)
    reply = connection.getresponse()
    text = reply.read().decode()
    _kept.connection, _kept.since = connection, time.monotonic()
    if reply.status in tolerate:
        return None
    assert reply.status < 300, "%s %s: status %d: %s" % (method, target, reply.status, text)
    return json.loads(text)
