"""t/kubernetes/mesh.py: injects a sidecar by the rules of Istio or Linkerd, which do not run here.

The mesh's default is an ordinary container. The sidecar runs until SIGTERM, and carries no traffic."""

import base64
import contextlib
import http.server
import json
import ssl
import threading

import api
from harness import IMAGE, wait_for

STOPPED = "the proxy has stopped"
PROXY = {"name": "proxy", "image": IMAGE, "command": ["sh", "-c", "trap 'echo %s; exit' TERM; sleep infinity & wait" % STOPPED]}
# Where a pod opts out, and the annotation with which it asks for a native sidecar.
RULES = {
    "istio": (("labels", "sidecar.istio.io/inject", "false"), "sidecar.istio.io/nativeSidecar"),
    "linkerd": (("annotations", "linkerd.io/inject", "disabled"), "config.linkerd.io/proxy-enable-native-sidecar"),
}


def has_proxy(pod):
    return any(container["name"] == PROXY["name"] for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", []))


def patch_for(pod, mesh):
    (field, key, value), native = RULES[mesh]
    if pod["metadata"].get(field, {}).get(key) == value:
        return []
    if pod["metadata"].get("annotations", {}).get(native) == "true":
        return [{"op": "add", "path": "/spec/initContainers", "value": [PROXY | {"restartPolicy": "Always"}, *pod["spec"].get("initContainers", [])]}]
    return [{"op": "add", "path": "/spec/containers/-", "value": PROXY}]


class Injector(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        patch = patch_for(request["object"], self.server.mesh)
        self.server.injected[request["object"]["metadata"].get("labels", {}).get("app.kubernetes.io/name")] = bool(patch)
        review["response"] = {"uid": request["uid"], "allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def injecting(space, mesh):
    """Puts the namespace into MESH. Yields a dictionary: whether the pods of each app.kubernetes.io/name got a sidecar."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(api.STATE / "cert.pem", api.STATE / "key.pem")
    with http.server.ThreadingHTTPServer((api.HOST, 0), Injector) as server:
        server.socket, server.mesh, server.injected = context.wrap_socket(server.socket, server_side=True), mesh, {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        api.call("POST", api.path("mutatingwebhookconfigurations"), {"metadata": {"name": space.name}, "webhooks": [{
            "name": "injector.example.org", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": "https://%s:%d/" % server.server_address, "caBundle": base64.b64encode((api.STATE / "cert.pem").read_bytes()).decode()},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": space.name}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]}]})
        try:
            trial = {"metadata": {"name": "trial"}, "spec": {"containers": [{"name": "trial", "image": IMAGE}]}}
            wait_for(lambda: has_proxy(api.call("POST", api.path("pods", space.name) + "?dryRun=All", trial)), "the injector")
            server.injected.clear()
            yield server.injected
        finally:
            api.call("DELETE", api.path("mutatingwebhookconfigurations", name=space.name))
            server.shutdown()
