#!/usr/bin/python3
"""If an item was stored with the meta flag b, mg with k returns its key in base64, also from a cached copy."""

import paths
import table

(SAMPLE,) = (sample for sample in table.SAMPLES if sample.name == "base64")

with paths.Nodes([paths.this_build()] * 3) as cluster, paths.sidecar_of(cluster, paths.this_build()) as sidecar, table.Client(sidecar) as client:
    client.run(SAMPLE, SAMPLE.writes)
    found = paths.from_copy(client, SAMPLE, table.meta, client, SAMPLE, SAMPLE.key)
    table.expect(SAMPLE, "the base64 mark", found["is_base64"], True)
