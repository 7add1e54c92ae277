#!/usr/bin/python3
"""--warm-hash: real client libraries spread keys over three memcached servers, and Ringcache finds every one of them."""

import contextlib
import importlib
import shutil
import subprocess
import zlib

from oldpool import PATIENT, OldServer, expect, names, testlib, wait_stat
import twemproxy

COUNT = 200
# Each script gets a prefix and the addresses, and sets the keys <prefix>0 to <prefix>199.
PHP = """$c = new Memcached(); $c->setOption(Memcached::OPT_POLL_TIMEOUT, 60000); $c->setOption(Memcached::OPT_CONNECT_TIMEOUT, 60000);
foreach (array_slice($argv, 2) as $a) $c->addServer('127.0.0.1', (int)explode(':', $a)[1]);
for ($i = 0; $i < 200; $i++) $c->set($argv[1] . $i, 'x');"""
PERL = """$p = shift; $c = Cache::Memcached::Fast->new({servers => [@ARGV], io_timeout => 60, connect_timeout => 60});
$ok = $c->set("$p$_", 'x') for 0 .. 199;"""
RUBY = "p = ARGV.shift; Dalli.logger.level = 3; c = Dalli::Client.new(ARGV, socket_timeout: 60); 200.times { |i| c.set(p + i.to_s, 'x', 0, raw: true) }"
NUTCRACKER = "old:\n  listen: 127.0.0.1:%d\n  hash: fnv1a_64\n  distribution: ketama\n  timeout: 60000\n  servers:\n%s"


def library(module, make):
    def write(prefix, addresses):
        try:
            client = make(importlib.import_module(module), addresses)
        except ImportError:
            return False
        for n in range(COUNT):
            client.set(prefix + str(n), "x")
        return True
    return write


def pylibmc(**behaviors):
    return library("pylibmc", lambda m, addresses: m.Client(addresses, behaviors={"_poll_timeout": 60000, "connect_timeout": 60000, **behaviors}))


def program(command, probe, script):
    def write(prefix, addresses):
        if not shutil.which(command[0]) or subprocess.run([*command, probe], capture_output=True, check=False).returncode != 0:
            return False
        subprocess.run([*command, script, prefix, *addresses], check=True)
        return True
    return write


def nutcracker(prefix, addresses):
    if not twemproxy.nutcracker_path():
        return False
    port = testlib.free_ports(1)[0]
    servers = "".join("   - %s:1 n%d\n" % (address, n) for n, address in enumerate(addresses))
    with twemproxy.nutcracker(NUTCRACKER % (port, servers), [port]), testlib.Connection(port) as c:
        expect({c.set(key, b"x") for key in names(prefix.encode(), COUNT)}, {b"STORED\r\n"})
    return True


def gomemcache(prefix, addresses):
    """Debian has no such program, so this is the formula of ServerList.PickServer."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(testlib.Connection(int(address.split(":")[1]))) for address in addresses]
        for key in names(prefix.encode(), COUNT):
            clients[zlib.crc32(key) % len(clients)].set(key, b"x")
    return True


CLIENTS = (
    ("modula", pylibmc()),
    ("modula", program(["php", "-r"], "new Memcached();", PHP)),
    ("libmemcached", pylibmc(ketama_weighted=True)),
    ("ketama100", pylibmc(ketama=True)),
    ("python-memcached", library("memcache", lambda m, addresses: m.Client(addresses, socket_timeout=60))),
    ("pymemcache", library("pymemcache", lambda m, addresses: m.HashClient(addresses, default_noreply=False))),
    ("perl", program(["perl", "-MCache::Memcached::Fast", "-e"], "1", PERL)),
    ("dalli", program(["ruby", "-rdalli", "-e"], "1", RUBY)),
    ("twemproxy", nutcracker),
    ("gomemcache", gomemcache),
)


def main():
    with OldServer() as a, OldServer() as b, OldServer() as c:
        addresses = [old.address for old in (a, b, c)]
        for number, (hashing, write) in enumerate(CLIENTS):
            prefix = "client%d:" % number
            if not write(prefix, addresses):
                testlib.skip_part("the client of row %d is not installed" % number)
                continue
            servers = ["n%d=%s" % entry for entry in enumerate(addresses)] if hashing == "twemproxy" else addresses
            with testlib.ringcached(["--warm-from=" + ",".join(servers), "--warm-hash=" + hashing, "-t", "1", *PATIENT]) as cache:
                wait_stat([cache], "servers_warming", "3")
                reply = cache.connect().ask(b"get %s\r\n" % b" ".join(names(prefix.encode(), COUNT)), b"END\r\n")
                expect((hashing, reply.count(b"VALUE ")), (hashing, COUNT))


main()
