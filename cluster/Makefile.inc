noinst_LIBRARIES += cluster/libcluster.a
cluster_libcluster_a_SOURCES = \
	cluster/arcs.h \
	cluster/durable_headroom.h \
	cluster/backup_reader.c cluster/backup_reader.h \
	cluster/changes.c cluster/changes.h \
	cluster/checksum.c cluster/checksum.h \
	cluster/compat_state.h \
	cluster/digest.c cluster/digest.h \
	cluster/flush_plan.c cluster/flush_plan.h \
	cluster/frame.c cluster/frame.h \
	cluster/handshake.c cluster/handshake.h \
	cluster/resync_meter.c cluster/resync_meter.h \
	cluster/history.c cluster/history.h \
	cluster/identity.h \
	cluster/holders.c cluster/holders.h \
	cluster/eviction_report.h \
	cluster/key_encode.c cluster/key_encode.h \
	cluster/layout.c cluster/layout.h \
	cluster/logfile.c cluster/logfile.h \
	cluster/md5_lanes.c cluster/md5_lanes.h \
	cluster/moves.c cluster/moves.h \
	cluster/near_wire.c cluster/near_wire.h \
	cluster/next_topology.c \
	cluster/node_list.c cluster/node_list.h \
	cluster/node_names.c cluster/node_names.h \
	cluster/object_digest.c cluster/object_digest.h \
	cluster/ordinal.c cluster/ordinal.h \
	cluster/pins.c cluster/pins.h \
	cluster/topology_layout.c \
	cluster/ranges.c cluster/ranges.h \
	cluster/ring.c cluster/ring.h \
	cluster/ring_hash.c \
	cluster/ring_impl.h \
	cluster/ring_kind.c \
	cluster/ring_points.c \
	cluster/secret_file.c cluster/secret_file.h \
	cluster/secrets.c cluster/secrets.h \
	cluster/sharding.c cluster/sharding.h \
	cluster/sidecar_secret.c cluster/sidecar_secret.h \
	cluster/slot.c cluster/slot.h \
	cluster/tombstone.c cluster/tombstone.h \
	cluster/topology.c cluster/topology.h \
	cluster/topology_impl.h \
	cluster/topology_query.c \
	cluster/tbl/frames.h \
	cluster/tbl/refusals.h \
	cluster/tbl/ring_kinds.h \
	cluster/tbl/ring_statuses.h \
	cluster/tbl/shardings.h \
	cluster/tbl/topology_statuses.h
cluster_libcluster_a_SOURCES += \
	cluster/health/capacity.c cluster/health/capacity.h \
	cluster/health/causes.c cluster/health/causes.h \
	cluster/health/exposure.c cluster/health/exposure.h \
	cluster/health/facts.c cluster/health/facts.h \
	cluster/health/failback_need.c cluster/health/failback_need.h \
	cluster/health/problems.c cluster/health/problems.h \
	cluster/health/remedy.c cluster/health/remedy.h \
	cluster/health/stop_check.c cluster/health/stop_check.h \
	cluster/health/stop_request.c cluster/health/stop_request.h \
	cluster/health/tbl/causes.h cluster/health/tbl/facts.h \
	cluster/usage/commands.c \
	cluster/usage/groups.c cluster/usage/groups.h \
	cluster/usage/memory.c \
	cluster/usage/usage.h
EXTRA_DIST += cluster/README.md cluster/health/README.md cluster/usage/README.md
