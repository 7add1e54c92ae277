"""t/house/test_rules.py: each house rule finds the mistake that it is for, and nothing in a tree without."""

import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).parent
GOOD = {
    "base/slice.h": "/* base/slice.h: a slice. */\nint slice;\n",
    "slab/store.h": '/* slab/store.h: the store. */\n#include "base/slice.h"\n',
    "slab/look.h": '/* slab/look.h: the fast path. */\n#include "slab/item.h"\n',
    "slab/item.h": '/* slab/item.h: an item. */\n#include "slab/store.h"\n',
    "proto/parse.c": '/* proto/parse.c */\n#include "base/slice.h"\n\nint x; /* time(NULL) */\n',
    "server/core/worker.h": '#include <time.h>\n#include "slab/store.h"\n\nlong now = 0;\n',
    "t/slab/test_item.c": '#include "slab/item.h"\n#include "t/lib/unit.h"\n',
    "cluster/agreement/map.h": '#include "base/slice.h"\n',
    "auth/users.h": '#include "base/slice.h"\n',
    "net/resolve.h": '#include <netdb.h>\n#include "auth/users.h"\n',
    "server/command/steps.h": '#include "server/stats/sink.h"\n#include "net/resolve.h"\n',
    "server/stats/sink.h": '#include "server/core/worker.h"\n',
    "server/resp/plan/plan.h": "\n",
    "ringctl/usage.h": "\n",
    "ringctl/aof/aof.h": "\n",
    **{f"server/resp/{n}.h": "\n" for n in range(35)},
    "slab/README.md": "# slab\n",
    "proto/README.md": "# proto\n",
    "server/core/README.md": "# core\n",
    "t/lib/unit.h": "\n",
    "script/go": "mktemp -d /tmp/ringcache-XXXXXX\n",
}
LONG = "int\nlong_one(void)\n{\n" + "\tx();\n" * 78 + "}\n"
SHORT = "int\nshort_one(void)\n{\n" + "\tx();\n" * 77 + "}\n"

TABLE = "\tstatic const int rows[] = {\n" + "\t    1,\n" * 90 + "\t};\n"

# rule, the file that is added, its text, a piece of the finding (None: there must be none); one that is not about that file bears its place
CASES = [
    ("durable", "server/txn/option.c", "bool b = s->durable;\n", "without a rule"),
    ("durable", "server/resp/flag.c", "bool b = topology_is_durable(t);\n", "without a rule"),
    ("durable", "server/membership/ok.c", "bool b = s->durable;\n", None),
    ("durable", "server/core/tbl/durable_rules.h", "DURABLE_RULE(IDLE, OPTION, harm)\n", "the code reads no flag"),
    ("rows", "server/resp/few.c", "{\nf(OP_RESP_A, OP_RESP_B, OP_RESP_C, OP_RESP_D, OP_RESP_A);\n}\n", None),
    ("rows", "server/resp/many.c", "{\nf(OP_RESP_A, OP_RESP_B, OP_RESP_C);\ng(OP_RESP_D, OP_RESP_E);\n}\n", "lists 5 Redis commands"),
    ("rows", "server/command/macro.c", "#define ONE(symbol) [OP_RESP_##symbol] = true,\n", "with a macro"),
    ("rows", "proto/resp/table.c", "int accepts_any_row;\n", "must fail with"),
    ("shortcuts", "server/resp/skip.c", "bool b = SHORTCUT_IS_OFF(SKIP);\n", "SKIP has no row"),
    *(("shortcuts", "server/core/tbl/shortcuts.h", 'SHORTCUT(IDLE, "GET", "resp/none.py")\n', f"IDLE has no {what}")
      for what in ("switch", "workload", "test", "run of")),
    ("shortcuts", "server/resp/ok.c", "/* SHORTCUT_IS_OFF(SKIP) */\n", None),
    ("layers", "server/exec/ok.c", '#include "server/core/worker.h"\n#include "slab/store.h"\n', None),
    ("layers", "server/exec/impl.h", '#include "server/core/worker.h"\n', None),
    ("layers", "server/resp/types/list/pop.c", '#include "server/resp/plan/plan.h"\n', "must not know its path"),
    ("layers", "server/resp/types/slices.c", '#include "server/resp/plan/plan.h"\n', None),
    ("layers", "server/txn/access.c", "write_reserve_access = 1;\n", "bypasses server/command/write_scope.h"),
    ("layers", "server/txn/claim.c", "outer = store_claim_enter(st, c);\n", "bypasses server/command/write_scope.h"),
    ("layers", "server/txn/asks.c", "bool b = write_reserve_access == 1;\n", None),
    ("layers", "server/resp/room.c", "bool b = traits & TRAIT_TIDIES;\n", "bypasses room_need_add"),
    ("layers", "server/loose.c", '#include "slab/store.h"\n', "stands in no room"),
    ("layers", "server/new/x.c", '#include "slab/store.h"\n', "stands in no room"),
    ("layers", "slab/high.c", '#include "server/core/worker.h"\n', "slab must not know core"),
    ("layers", "base/up.c", '#include "slab/store.h"\n', "base must not know slab"),
    ("layers", "cluster/up.c", '#include "cluster/agreement/map.h"\n', "cluster must not know agreement"),
    ("layers", "t/cluster/test_x.c", '#include "cluster/agreement/map.h"\n', "cluster must not know agreement"),
    ("layers", "t/agreement/test_x.c", '#include "net/resolve.h"\n', "agreement must not know net"),
    ("layers", "cluster/agreement/io.c", "#include <sys/socket.h>\n", "must not use sys/socket.h"),
    ("layers", "base/who.c", '#include "auth/users.h"\n', "base must not know auth"),
    ("layers", "net/up.c", '#include "server/core/worker.h"\n', "net must not know core"),
    ("layers", "ringctl/commands/ok.c", '#include "auth/users.h"\n#include "net/resolve.h"\n', None),
    ("layers", "server/stats/up.c", '#include "server/command/steps.h"\n', "stats must not know command"),
    ("layers", "server/exec/down.c", '#include "server/command/steps.h"\n', None),
    ("layers", "server/forward/text.c", "int p = PROTOCOL_TEXT;\n", "names a protocol"),
    ("layers", "server/replicate/reply.c", '#include "proto/reply.h"\n', "belongs to one protocol"),
    ("layers", "slab/side.c", '#include "proto/parse.h"\n', 'there is no "proto/parse.h"'),
    ("layers", "proto/side.c", '#include "slab/store.h"\n', "proto must not know slab"),
    ("layers", "server/core/deep.c", '#include "slab/item.h"\n', "inner header of slab"),
    ("layers", "server/exec/read_loop.h", '#include "slab/look.h"\n', None),
    ("layers", "server/exec/admin.c", '#include "slab/look.h"\n', "is for the fast path"),
    ("layers", "slab/short.c", '#include "item.h"\n', "not written from the top"),
    ("layers", "slab/lib.c", '#include "t/lib/unit.h"\n', "is for tests"),
    ("layers", "t/proto/test_x.c", '#include "slab/store.h"\n', "proto must not know slab"),
    ("layers", "proto/net.c", "#include <sys/socket.h>\n", "must not use sys/socket.h"),
    ("layers", "proto/mt.c", "#include <pthread.h>\n", "must not use pthread.h"),
    ("layers", "slab/now.c", "long t = time(NULL);\n", "must not read or wait for a clock"),
    ("layers", "slab/later.c", "uint32_t exptime(int x);\n", None),
    ("layers", "ringctl/point.c", "int p = ring_hash_key(k, key);\n", "bypasses cluster/topology.h"),
    ("layers", "cluster/point.c", "int p = ring_hash_key(k, key);\n", None),
    ("layers", "server/journal/saver.c", "int more = store_walk(st, &at, f, j);\n", "bypasses items/scan.h"),
    ("layers", "server/resp/walk.c", "LIST_FOREACH(f, &c->forwards, entry)\n", "bypasses order_newest"),
    ("layers", "server/grant/x.c", "char *v = store_view_value(st, view);\n", "bypasses items/record.h"),
    ("layers", "server/replicate/x.c", "void *f = structure_apply_part;\n", "bypasses items/loader.h"),
    ("layers", "server/txn/x.c", '#include "server/warm/warm.h"\n', "bypasses server/command/fetch.h"),
    ("layers", "items/up.c", '#include "server/core/worker.h"\n', "items must not know core"),
    ("layers", "ringctl/main.c", '#include "ringctl/aof/aof.h"\n#include "ringctl/usage.h"\n', None),
    ("layers", "ringctl/fleet.c", '#include "ringctl/usage.h"\n', "is not below shared"),
    ("layers", "ringctl/import/up.c", '#include "ringctl/aof/aof.h"\n', "is not below import"),
    ("layers", "ringctl/export/side.c", '#include "ringctl/aof/aof.h"\n', "is not below export"),
    ("copies", "ringctl/resp_session.c", 'ask("AUTH");\n', None),
    ("copies", "ringctl/x.c", 'ask("AUTH");\n', "use ringctl/resp_session.c"),
    ("copies", "ringctl/x.c", r'printf("$%zu\r\n", n);', "use proto/resp/encode.h"),
    ("copies", "auth/x.c", "static bool\nis_quote(char c)\n", "use base/slice.h"),
    ("sizes", "server/resp/more.h", "\n", "server/resp:1: 36 sources and headers"),
    ("sizes", "slab/ok.c", SHORT, None),
    ("sizes", "slab/long.c", LONG, "long_one has 81 lines"),
    ("sizes", "t/slab/long.c", LONG, "long_one has 81 lines"),
    ("sizes", "slab/table.c", SHORT.replace("{\n\tx();\n\tx();\n", "{\n" + TABLE, 1), None),
    ("sizes", "slab/table.c", LONG.replace("{\n", "{\n" + TABLE, 1), "long_one has 83 lines"),
    ("sizes", "slab/huge.c", "int x;\n" * 801, "801 lines"),
    ("sizes", "slab/full.c", "int x;\n" * 800, None),
    ("sizes", "server/core/long.c", SHORT.replace("short_one", "room_one"), "room_one has 80 lines, 60 are the most"),
    ("sizes", "server/core/huge.c", "int x;\n" * 701, "701 lines, 700 are the most"),
    ("sizes", "server/exec/x.c", "int x;\n", "server/exec:1: has no README.md"),
    ("sizes", "cluster/agreement/x.c", "int x;\n", "cluster/agreement:1: has no README.md"),
    ("sizes", "ringctl/commands/x.c", "int x;\n", "ringctl:1: has no README.md"),
    ("asserts", "slab/ok.c", "\tASSERT(x > 0);\n", None),
    ("asserts", "slab/pointer.c", "\tASSERT(c->link != NULL);\n", "only says a pointer"),
    ("lint", "t/slab/new.py", "import os\n", "F401"),
    ("lint", "t/house/house.py", "import os\n", None),
    ("lint", "script/new", "#!/bin/sh\nrm $1\n", "SC2086"),
    ("lint", "bench/new", "#!/usr/bin/python3\ndef f(x):\n    return x\n", "missing a type annotation"),
    ("lint", "server/http/dashboard/x.js", "window.x ||= 1;\nmissing();\n", "x.js:2: 'missing' is not defined"),
    ("links", "contrib/x.yml", "description: Follow the steps in gone.md.\n", "there is no page gone.md"),
    ("links", "doc/x.md", "[rooms](../server/core/README.md#core)\n", None),
    ("links", "doc/x.md", "[rooms](server/core/README.md)\n", "there is no server/core/README.md"),
    ("links", "doc/x.md", "[rooms](../server/core/README.md#rooms)\n", "has no heading #rooms"),
    ("clusters", "t/x/ok.py", "import testcluster\nclass Node(testcluster.Node):\n", None),
    ("clusters", "t/x/one.py", "import testcluster\ntestlib.Node(port, options)\n", "starts a node itself"),
    ("clusters", "t/lib/lab.py", "lab.popen(1, testlib.node_command(PORT))\n", "starts a node itself"),
    ("clusters", "t/x/own.py", "class Nodes(testlib.Cluster):\n", "derive from testcluster.Nodes"),
    ("words", "slab/ok.c", 'f("see strcpy(3)"); my_strcpy(a);\n', None),
    ("words", "slab/copy.c", "x = strcpy (a, b);\n", "strcpy is banned"),
    ("words", "slab/later.c", "int x; /* TODO: more */\n", '"TODO": finish it'),
    ("words", "slab/now.c", "/* Linear for now. */\n", '"for now": finish it'),
    ("words", "doc/x.md", "run /home/me/ringcached\n", "a path of one machine"),
    ("words", "script/x", "cd /home/me/ringcache\n", "a path of one machine"),
    ("words", "slab/old.c", "// return 5;\n", "code in a comment"),
    ("wrappers", "t/slab/x.py", "def ctl():\n    subprocess.run([])\n", "starts a process"),
    ("wrappers", "t/slab/x.py", "def ctl():\n    run_ringctl()\n", None),
]


def run(rule, extra):
    with tempfile.TemporaryDirectory() as tree:
        for name, text in {**GOOD, **extra}.items():
            path = Path(tree) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        result = subprocess.run(
            [sys.executable, str(HERE / f"{rule}.py"), tree],
            capture_output=True,
            text=True,
            check=False,
        )
    return result.returncode, result.stdout + result.stderr


failures = 0
for rule, name, text, finding in CASES:
    status, output = run(rule, {name: text})
    if finding is None:
        good = status == 0
    else:
        place = "" if ":1: " in finding else f"{name}:"
        is_advice = any(line.startswith("advice: ") and finding in line for line in output.splitlines())
        good = status == (0 if is_advice else 1) and place in output and finding in output
    if not good:
        failures += 1
        print(f"{rule} on {name} ({finding}): status {status}\n{output}")
print(f"{len(CASES)} cases, {failures} failures")
sys.exit(1 if failures else 0)
