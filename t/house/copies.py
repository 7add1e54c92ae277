"""t/house/copies.py: code that has a shared home is not written again elsewhere."""

import re

import house

SHIPPED = (*house.LAYERS, "ringctl")
# The beginnings of paths, what a copy looks like there, and the files that may have it. The first of those is the one to use.
COPIES = [
    (("ringctl/",), r'"AUTH"', ("ringctl/resp_session.c", "ringctl/upstream/redis_client.c")),
    (("ringctl/", "server/resp/blocking/conditions.c"), r'"(.*\\n)?[*$](%\w+|\d+)\\r|\bresp_write_(head|bulk)\b', ("proto/resp/encode.h",)),
    (("ringctl/",), r"has no password", ("ringctl/upstream/upstream.h", "ringctl/upstream/redis_client.c")),
    (("ringctl/",), r"^(put|set)_count\(json_t", ("ringctl/stats.c",)),
    (("server/keeper/",), r"\b(rename|fsync)\(", ("base/replace_file.h",)),
    (("server/resp/types/object/",), r"\bdump_write_length\(", ("proto/resp/rdb_writer.h",)),
    (("server/resp/",), r"^lack_memory\(", ("server/resp/program.h",)),
    (SHIPPED, r"^is_quote\(|^begins_with\(struct slice", ("base/slice.h",)),
    (SHIPPED, r"^(number_text|target_number)\(char", ("base/number.h",)),
    (SHIPPED, r"^position_of\(int64_t|^stream_(id_text|format_id)\(", ("proto/resp/number.h",)),
    (SHIPPED, r"^follows\(const struct quota_pool", ("slab/quota/quota_table.h",)),
]

for path in house.files(SHIPPED, {".c", ".h"}):
    text = (house.root / path).read_text(encoding="utf-8")
    for paths, pattern, homes in COPIES:
        if str(path).startswith(paths) and str(path) not in homes:
            for match in re.finditer(pattern, text, flags=re.M):
                house.find(path, text.count("\n", 0, match.start()) + 1, f"{match.group(0)}: use {homes[0]}")
house.finish()
