#!/usr/bin/python3
"""doc/security.md and users.md: the secure cluster starts, admits its users and refuses everyone else."""

import runner
from runner import testlib

SETUP = "Set up a secure cluster"


def refusals(page):
    page.shell("! ringctl -s 10.0.0.1 --ca=certs/ca.pem get user:42")
    page.shell("! ringctl -s 10.0.0.1 --user=ops.login get user:42")
    page.shell("! ringctl -s 10.0.0.1 -S ringcached.secret status")
    assert "rejected the --cert" in page.shell(
        "! ringctl -s 10.0.0.1 -S ringcached.secret --ca=certs/ca.pem --cert=clients/app.pem --key=clients/app.key failover b")
    page.shell('echo "app:$(cat app.password)" >app.login')
    assert "permission denied" in page.shell(
        "! ringctl -s 10.0.0.1 --ca=certs/ca.pem --user=app.login set other:1 x")
    page.shell("! curl -fsS --cacert certs/ca.pem https://10.0.0.1:9150/v1/cache/user:42")


def through_stunnel(page):
    (page.machines.home / "stunnel.conf").write_text("foreground = quiet\n" + page.text("Log in", 2))
    page.background("stunnel stunnel.conf")
    page.machines.wait_for_port(runner.DESK, "127.0.0.1")
    assert page.shell("ringctl --user=ops.login get user:42").strip() == "Ada"


def manage_users(page):
    """The user that the page adds can log in with its certificate, without a reload."""
    page.run("Users and ACLs")
    store = ("ringctl -s 10.0.0.3 --ca=certs/ca.pem --cert=clients/worker.pem --key=clients/worker.key"
             " set queue:1 x || true")
    testlib.wait_for(lambda: "STORED" in page.shell(store), "the new user")
    assert "audit: app at " in page.machines.log(1)
    page.run("Revoke a certificate")
    testlib.wait_for(lambda: "rejected the --cert" in page.shell(store), "the revocation")


def renew(page):
    page.run("Renew a certificate")
    served = "openssl s_client -connect 10.0.0.3:11211 2>/dev/null | openssl x509"
    wanted = page.shell("openssl x509 -in certs/c.pem")
    testlib.wait_for(lambda: page.shell(served) == wanted, "the renewed certificate")


def wait_for_voters(page):
    metrics = runner.Page(page.machines, "doc/monitoring.md")
    testlib.wait_for(lambda: metrics.run("Dashboard, metrics and probes", 1).split()[1] == "3", "three voters")


def replace_a_node(page):
    page.machines.stop(2)
    pool_client = page.text("Stay logged in after a reconnect", 1)
    page.python(pool_client + "for n in range(20): cache.get(f'user:{n}')\nassert len(pool.hasher.nodes) == 2")
    runner.Page(page.machines, "doc/membership.md").run("Add a node", 0, 3)
    runner.Page(page.machines, "doc/recovery.md").run("Replace a failed node", 0, 1)
    names = [node.split("=")[0] for node in page.shell("ringctl nodes list").split(",")]
    assert sorted(names) == ["a", "c", "d"], names
    assert page.shell("ringctl -s 10.0.0.4 get user:42").strip() == "Ada"


runner.require("/usr/bin/python3 -c 'import pymemcache'", "pymemcache")
runner.require("command -v stunnel && redis-cli --version", "stunnel or redis-cli")
with runner.page("doc/security.md", "doc/users.md") as opened:
    for number in 1, 2, 3, 4:  # Small nodes save time.
        (opened.machines.etc(number) / "default" / "ringcached").write_text('OPTIONS="-t 2 -m 64"\n')
    opened.run(SETUP, 0, 2)
    opened.take(SETUP, 2, 3)  # production.py runs the step for Redis.
    opened.run(SETUP, 3)
    wait_for_voters(opened)
    opened.shell("ringctl hotkeys; ringctl bigkeys; ringctl backup secure.rcb")
    opened.shell("mv ~/.config ~/remembered")  # The next checks give their own credentials.
    opened.run("Log in", 0, 2)
    opened.run("Stay logged in after a reconnect")
    refusals(opened)
    through_stunnel(opened)
    renew(opened)
    manage_users(opened)
    opened.shell("mv ~/remembered ~/.config")
    replace_a_node(opened)
