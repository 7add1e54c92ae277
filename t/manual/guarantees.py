#!/usr/bin/python3
"""doc/guarantees.md: replicated writes survive a partition, and the minority refuses writes."""

import json

import runner
from runner import testlib

with runner.page("doc/guarantees.md") as page:
    machines = page.machines
    runner.start_cluster(page)
    with machines.connect(1) as client:
        page.converse("Replication", client)
    primary = page.shell("ringctl -s 10.0.0.1 --json ring order:7")
    minority = 1 + "abc".index(json.loads(primary)["owner"])
    majority = [number for number in (1, 2, 3) if number != minority]
    machines.lab.partition([minority], majority)

    def append(number):
        with machines.connect(number) as client:
            return client.ask(b"append order:7 0 0 1\r\n!\r\n")
    testlib.wait_for(lambda: append(majority[0]) == b"STORED\r\n", "a write on the side with quorum")
    assert b"no node can answer" in append(minority)
    machines.lab.heal()
    page.shell("ringctl -s 10.0.0.1 wait")
    for host in ("10.0.0.1", "10.0.0.2", "10.0.0.3"):
        assert page.shell(f"ringctl -s {host} get order:7").strip() == "paid!"
        assert page.shell(f"ringctl -s {host} get order:8").strip() == "paid"
