"""What the tests with Redis libraries share."""

import contextlib
import importlib
import shutil
import subprocess

import client
import testlib

# The libraries retry nothing, so a pause of a node must not cause a failover or a read from a replica.
CLUSTER = ["-m", "64", "-t", "2", "--replicas=0", "--peer-timeout=60000"]

BULLMQ = ["bullmq@6.9.14", "ioredis@6.2.0"]
REDIS_PY = "7.4.0"


def need(module, package):
    try:
        return importlib.import_module(module)
    except ImportError:
        return testlib.skip("there is no " + package)


redis = need("redis", "python3-redis")


def connect(port, **options):
    if testlib.tls_context(port):
        options = {"ssl": True, "ssl_ca_certs": testlib.certificate(), **options}
    return redis.Redis("127.0.0.1", port, socket_timeout=testlib.PATIENCE, **options)


def run(library, *command):
    """Runs a test in another language. It exits with status 77 if its library is missing."""
    if not shutil.which(command[0]):
        testlib.skip("there is no " + command[0])
    is_download = "install" in command or "create" in command
    status = subprocess.run([str(word) for word in command], cwd=client.HERE, timeout=600 if is_download else testlib.PATIENCE, check=False).returncode
    if status == testlib.SKIPPED:
        testlib.skip("there is no " + library)
    assert status == 0, "%s ended with %d" % (command[1], status)


def install_redis_py(prefix, version):
    """Installs from conda-forge if micromamba is on PATH, or else from PyPI. Returns the directory for PYTHONPATH."""
    if shutil.which("micromamba"):
        run("micromamba", "micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", "python=3.11", "redis-py=" + version)
        return prefix + "/lib/python3.11/site-packages"
    run("pip", "pip3", "install", "--quiet", "--target", prefix, "redis==" + version, "async-timeout")
    return prefix


@contextlib.contextmanager
def reference(program):
    port, = testlib.free_ports(1)
    command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, preexec_fn=testlib.die_with_parent) as process:
        try:
            testlib.wait_for(lambda: testlib.listens(port), program)
            yield port
        finally:
            process.kill()


def run_applications(stories, description, grouped=()):
    """Runs each story with the ports of three nodes that allow scripts, or of the --reference server.
    The nodes group the databases in GROUPED."""
    arguments = testlib.arguments_of(description, reference="")
    if arguments.reference:
        with reference(arguments.reference) as port:
            testlib.tell(stories, arguments, lambda _: contextlib.nullcontext([port] * 3))
        return
    with testlib.Cluster(3, ["-m", "64", "-t", "2", "--peer-timeout=60000", "--failover=off", "--scripts", "-M"]) as cluster:
        cluster.wait_linked()
        for db in grouped:
            cluster.ringctl("databases", "group", str(db))
        testlib.tell(stories, arguments, lambda _: testlib.without_tls(*(node.port for node in cluster.nodes)))
