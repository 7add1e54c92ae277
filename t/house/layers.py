"""t/house/layers.py: nothing points up, and what is a layer's own stays in it.

base <- slab, proto <- cluster <- cluster/agreement <- auth, net <- server; the rooms of server use each other in the order of house.ROOMS, from the bottom up. Inner
headers stay in their folder: those that FACES does not name, and each impl.h. Includes are written from the top; slab, items, proto and
cluster know no socket and read no clock, proto knows no thread. slab/look.h, the store's face for the fast path, is for the files
of FAST alone: all others take slab/store.h. BYPASSES keeps callers from going around the module that does a job for all.
The parts of ringctl use each other in the order of house.RINGCTL."""

import re
from pathlib import Path

import house

BELOW = {"base", "slab", "items", "proto", "cluster", "agreement", "auth", "net"}
MAY = {
    "base": {"base"},
    "slab": {"base", "slab"},
    "items": {"base", "slab", "items"},
    "proto": {"base", "proto"},
    "cluster": {"base", "slab", "proto", "cluster"},
    "agreement": {"base", "slab", "proto", "cluster", "agreement"},
    "auth": {"base", "auth"},
    "net": {"base", "cluster", "auth", "net"},
    "ringctl": {"base", "proto", "cluster", "agreement", "auth", "net", "ringctl"},
    "bench": BELOW | set(house.ROOMS) | {"bench"},
}
MAY |= {room: BELOW | set(house.ROOMS[: i + 1]) for i, room in enumerate(house.ROOMS)}
FACES = {
    "slab": {f"slab/{name}.h"
             for name in ("store", "crew", "flush", "hidden", "look", "database_scan", "item_limit", "sharing", "structure", "structure_skip", "quota", "quota/quota_table",
                          "compress/compressor", "flash/stubs", "headroom/free_space", "headroom/memory_ceiling", "headroom/overdraft", "headroom/write_reserve",
                          "locks/holds", "locks/keylock", "locks/loan", "moment/moment",
                          "sampling/census", "strings/string_edit", "strings/string_move")},
    "replicate": {f"server/replicate/{name}.h"
                  for name in ("admission", "attach", "custody", "handover", "notes", "position_table", "prefetch", "refill", "replicate", "shortfall",
                               "progress", "prospect", "reserve", "restate", "wait", "wait_disk", "wait_failback", "waiver", "wins", "written_pools")},
}
FAST = {"slab/look.h": {"server/exec/read_loop.h", "server/forward/route.c"}}
# Only the server's own code can replay a journal, encode its structures, read a HyperLogLog, and parse a table of pools.
BORROWED = {"ringctl/backup/journal_source.c": {"items/record.h", "items/scan.h", "server/journal/aside.h", "server/resp/types/object/object.h"},
            "ringctl/backup/parts.c": {"server/resp/types/object/object.h"},
            "ringctl/backup/past/node_log.h": {"server/journal/timeline/timeline.h"},
            "ringctl/commands/forecast.h": {"slab/quota/quota_table.h"},
            "ringctl/completion.c": {"server/main/tbl/overrides.h", "server/settings/tbl/settings.h"},
            "ringctl/upstream/fingerprint.c": {"server/resp/hll/hll.h"},
            "ringctl/restore/footprint.c": {"server/resp/types/object/object.h"}}
SOCKETS = r"(sys/socket|sys/epoll|netinet/.*|arpa/.*|netdb|event2/.*|event|liburing)\.h"
NOT_FOR = {
    "slab": SOCKETS,
    "proto": SOCKETS + r"|pthread\.h|threads\.h|urcu.*|base/lock\.h",
    "items": SOCKETS + r"|pthread\.h|threads\.h",
    "cluster": SOCKETS,
}
# These directories serve every protocol through its table (server/core/protocol.h).
NEUTRAL = {"link", "replicate", "forward", "txn", "stats"}
FRONT_END = r"server/exec/.*|proto/(reply|classic|meta|binary|rest|text|plain_read)\.h"
OF_A_PROTOCOL = re.compile(r"\b(PROTOCOL_(?!FIRST)|SURFACE_|OP_(?!COUNT))[A-Z]")
CLOCKS = re.compile(r"\b(clock_gettime|clock_read_ns|monotonic_[mun]s|gettimeofday|time|clock_nanosleep|nanosleep|usleep)\s*\(")
# The beginnings of paths, the names that those files must not use, and what they use instead.
BYPASSES = [
    (("server/", "ringctl/"), r"ring_hash_\w+|ring_key_is_tagged|ring_keys_are_grouped|ring_place|topology_ring", "cluster/topology.h"),
    (("server/replicate/mark.c", "server/membership/", "server/journal/saver.c", "server/journal/replay", "server/exec/backup.c",
      "ringctl/"),
     "store_walk|store_scan", "items/scan.h"),
    (("server/journal/", "server/replicate/", "server/grant/", "server/exec/backup.c", "server/exec/export.c", "ringctl/"),
     "store_view_value|store_view_read|structure_view_entries|structure_export|structure_edits_shift", "items/record.h"),
    (("server/journal/", "server/replicate/"),
     r"store_alloc|store_offer|store_put|store_restore|string_edit_restore|structure_import|structure_apply\w*|structure_draft_(new|link)",
     "items/loader.h"),
    (("ringctl/backup/", "ringctl/commands/", "ringctl/export/", "ringctl/import/", "ringctl/restore/", "ringctl/upstream/"),
     "channel_send|channel_receive", "ringctl/session.h"),
    (("server/resp/", "server/txn/", "server/forward/locked.c"),
     r"store_claim_enter|change_group_enter|store_clock_hold|write_reserve_access(?= =$| = )", "server/command/write_scope.h"),
    (("server/resp/", "server/txn/", "server/forward/"), "TRAIT_TIDIES|only_tidies", "room_need_add of server/command/room.h"),
    (("server/",), "capture_group|journal_current_group", "items/group.h"),
]
# These parts of server/resp implement commands, and do not know on which path those run. slices.c starts a plan for a long command.
COMMANDS = tuple(f"server/resp/{part}/" for part in ("strings", "keys", "bits", "hll", "types"))
PATHS = ("server/resp/plan/", "server/resp/convoy/")
STARTS_PLANS = "server/resp/types/slices.c"
# On a standalone server, this list has no requests. A request's own connection, as in f->conn, is in a cluster.
WALKS_REQUESTS = re.compile(r"LIST_(FIRST|FOREACH)\((\w+, )?&\w+->forwards\b")
INCLUDE = re.compile(r'\s*#\s*include\s+(["<])([^">]+)[">]')


def layer_of(parts):
    """The folder that holds a file; a room of server is one of its own, and so is cluster/agreement."""
    if tuple(parts[:2]) == ("cluster", "agreement"):
        return "agreement"
    return parts[1] if parts[0] == "server" and len(parts) > 2 else parts[0]


def user_of(path):
    """A test of a layer may use what the layer may, and its inner headers. Tests of rooms may use all rooms: they play whole nodes."""
    parts = path.parts
    if parts[0] != "t":
        return layer_of(parts)
    return parts[1] if len(parts) > 2 and parts[1] in BELOW else None


def check_quoted(path, number, name):
    user = user_of(path)
    parts = name.split("/")
    target = layer_of(parts)
    if name == "config.h":
        return
    if "/" not in name or parts[0] not in house.CODE:
        house.find(path, number, f'"{name}" is not written from the top')
    elif not (house.root / name).exists():
        house.find(path, number, f'there is no "{name}"')
    elif target == "t" and path.parts[0] != "t":
        house.find(path, number, f'"{name}" is for tests')
    elif target == "t" or user is None or name in BORROWED.get(str(path), ()):
        return
    elif target not in MAY[user]:
        house.find(path, number, f'{user} must not know {target} ("{name}")')
    elif target == "ringctl" and not house.ringctl_may_use(path, Path(name)):
        house.find(path, number, f'"{name}" is not below {house.ringctl_part(path)} in house.RINGCTL')
    elif target != user and (name not in FACES.get(target, {name}) or parts[-1] == "impl.h"):
        house.find(path, number, f'"{name}" is an inner header of {target}')
    elif target != user and name in FAST and str(path) not in FAST[name]:
        house.find(path, number, f'"{name}" is for the fast path')


for path in house.files(house.CODE, {".c", ".h"}):
    own = path.parts[0]
    if own == "server" and layer_of(path.parts) not in house.ROOMS:
        house.find(path, 1, "stands in no room of server")
        continue
    is_neutral = own == "server" and layer_of(path.parts) in NEUTRAL
    for number, line in house.lines(path):
        match = INCLUDE.match(line)
        if not match:
            continue
        quote, name = match.groups()
        if quote == '"':
            check_quoted(path, number, name)
        if own in NOT_FOR and re.fullmatch(NOT_FOR[own], name):
            house.find(path, number, f"{own} must not use {name}")
        if is_neutral and re.fullmatch(FRONT_END, name):
            house.find(path, number, f'"{name}" belongs to one protocol')
        if str(path).startswith(COMMANDS) and name.startswith(PATHS) and str(path) != STARTS_PLANS:
            house.find(path, number, f'a command must not know its path ("{name}")')
        if name == "server/warm/warm.h" and own == "server" and layer_of(path.parts) in ("forward", "txn", "resp"):
            house.find(path, number, f'"{name}" bypasses server/command/fetch.h')
    for number, line in house.code_lines(path) if is_neutral else ():
        if OF_A_PROTOCOL.search(line):
            house.find(path, number, "names a protocol or one of its commands")
    for paths, names, instead in BYPASSES:
        for number, line in house.code_lines(path) if str(path).startswith(paths) else ():
            if match := re.search(rf"\b({names})\b", line):
                house.find(path, number, f"{match.group(1)} bypasses {instead}")
    for number, line in house.code_lines(path) if path.parts[0] == "server" and str(path) != "server/forward/order.h" else ():
        if WALKS_REQUESTS.search(line):
            house.find(path, number, "bypasses order_newest of server/forward/order.h")
    if own in NOT_FOR:
        for number, line in house.code_lines(path):
            if CLOCKS.search(line):
                house.find(path, number, f"{own} must not read or wait for a clock")
house.finish()
