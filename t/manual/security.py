#!/usr/bin/python3
"""doc/security.md and users.md: one server and the secure cluster admit their users, and refuse everyone else."""

import re

import runner
from forms import FULL
from runner import testlib

ADMIN = "ringcache-cluster/admin"
APP = "ringcache-cluster/app"
STRANGER = "ringctl -F /dev/null -s 10.0.0.1"


def served(page, address):
    return page.shell(f"sleep 0.1; openssl s_client -connect {address} 2>/dev/null | sed -n '/BEGIN CERT/,/END CERT/p'")


def password_and_tls(page):
    page.run("Require a password")
    page.shell("! ringctl -F /dev/null get greeting")
    page.run("Turn on TLS")
    assert page.shell("ringctl get greeting").strip() == "hello"
    page.shell("! ringctl -F /dev/null -W /etc/ringcache/password get greeting")
    page.run("Renew the certificates", 0, 1)
    page.shell("systemctl reload ringcached")
    wanted = page.shell("openssl x509 -in ringcache-ca/server.pem")
    testlib.wait_for(lambda: served(page, "127.0.0.1:11211") == wanted, "the renewed certificate")


def server_users(page):
    page.run("Turn on users")
    page.shell("! ringctl -F /dev/null set probe ok")
    page.run("Add or change a user", 0, 1)
    page.shell("cp app.password old.password")
    page.run("Rotate a password")
    assert "wrong password" in page.shell("! ringctl users check app <old.password")
    page.run("Log in", 0, 1)
    page.run("Use the ACL commands", 0, 1)
    page.run("Use the ACL commands", 2)
    page.run("Restore access", 0, 1)
    assert page.shell("ringctl users list | cut -d' ' -f1").split() == ["app", "ops"]


def refusals(page):
    page.shell(f"! {STRANGER} --ca={APP}/ca.pem get user:42")
    page.shell(f"! {STRANGER} --user={ADMIN}/ops.login get user:42")
    page.shell(f"! {STRANGER} -S {ADMIN}/secret status")
    assert "rejected the --cert" in page.shell(f"! {STRANGER} -S {ADMIN}/secret --ca={APP}/ca.pem --cert={APP}/app.pem failover b")
    page.shell(f"! curl -fsS --cacert {APP}/ca.pem https://10.0.0.1:9150/v1/cache/user:42")


def through_stunnel(page):
    (page.machines.home / "stunnel.conf").write_text("foreground = quiet\n" + page.text("Log in", 1))
    page.background("stunnel stunnel.conf")
    page.machines.wait_for_port(runner.DESK, "127.0.0.1")
    assert page.shell(f"ringctl -F /dev/null --user={ADMIN}/ops.login get user:42").strip() == "Ada"


def change_passwords(page):
    page.shell(f"cp {APP}/password old.password")
    assert "saved the new URL in" in page.run("Rotate a password")
    assert page.shell("cli PING") == "PONG\n"
    assert "wrong password" in page.shell(f"cmp app.password {APP}/password; ! ringctl users check app <old.password")
    page.shell(f"echo ops:forgotten > {ADMIN}/ops.login")
    page.run("Restore access", 1)


def change_certificates(page):
    """The nodes load the renewal and the revocation together, which saves a wait."""
    page.run("Add or change a user", 1)
    assert re.search(r"(?m)^worker +certificate +read,write +queue:$", page.shell("ringctl users list"))
    worker = f"{STRANGER} --ca={APP}/ca.pem --cert={ADMIN}/clients/worker.pem --key={ADMIN}/clients/worker.key"
    page.shell(f"{worker} set queue:1 x")
    assert "not permitted" in page.shell(f"! {worker} set other:1 x")
    assert "audit: worker at " in page.machines.log(1)
    page.run("Renew the certificates", 1)
    page.run("Revoke a certificate")
    wanted = page.shell("openssl x509 -in ringcache-cluster/c/node.pem")
    testlib.wait_for(lambda: "rejected the --cert" in page.shell(f"{worker} set queue:1 x && sleep 0.3 || true"), "the revocation")
    testlib.wait_for(lambda: served(page, "10.0.0.3:11211") == wanted, "the renewed certificate")


def without_init(page):
    title = "Set up TLS and users without init"
    page.run("Use a users file")
    page.run(title, 0, 1)
    (page.machines.home / "own.conf").write_text(f"peers a=10.0.0.1\nsecret {ADMIN}/secret\n" + page.text(title, 1))
    page.shell("ringcached -u root --config=own.conf --check-config", on=1)


def replace_a_node(page):
    page.machines.stop(2)
    pool_client = page.text("Stay logged in after a reconnect")
    page.python(pool_client + "for n in range(20): cache.get(f'user:{n}')\nassert len(pool.hasher.nodes) == 2")
    if not FULL:
        page.cannot_run("Replace a failed node", "membership.py adds and removes a node with the same commands")
        return
    page.run("Replace a failed node")
    names = [node.split("=")[0] for node in page.shell("ringctl nodes list").split(",")]
    assert sorted(names) == ["a", "c", "d"], names
    assert page.shell("ringctl -s 10.0.0.4 get user:42").strip() == "Ada"


runner.require("/usr/bin/python3 -c 'import pymemcache'", "pymemcache")
runner.require("command -v stunnel && redis-cli --version", "stunnel or redis-cli")
with runner.page("doc/security.md", "doc/users.md", "doc/recovery.md#Replace a failed node") as opened:
    for tasks in password_and_tls, server_users:
        with runner.one_server(opened) as server:
            tasks(server)
    runner.init_cluster(opened, "cache")
    opened.run("Set up a secure cluster", 3)
    opened.cannot_run("Trust the CA in applications", "t/ringctl/init_trust.py runs the lines of each language that is installed")
    opened.shell("ringctl hotkeys; ringctl bigkeys; ssh 10.0.0.1 ringctl -F /etc/ringcache/ringctl.conf backup secure.rcb")
    change_passwords(opened)
    opened.python("import ssl\n" + opened.text("Log in").replace(
        '("127.0.0.1", 11211)', f'("10.0.0.1", 11211), tls_context=ssl.create_default_context(cafile="{APP}/ca.pem")'))
    opened.run("Stay logged in after a reconnect")
    refusals(opened)
    through_stunnel(opened)
    change_certificates(opened)
    opened.run("Use the ACL commands", 1)
    without_init(opened)
    replace_a_node(opened)
