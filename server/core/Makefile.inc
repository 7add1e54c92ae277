noinst_LIBRARIES += server/core/libcore.a
server_core_libcore_a_SOURCES = \
	server/core/accept.c server/core/accept.h \
	server/core/actions.c server/core/actions.h server/core/tbl/actions.h \
	server/core/address.c server/core/address.h \
	server/core/alarm.c server/core/alarm.h \
	server/core/barrier.c server/core/barrier.h \
	server/core/clock.c server/core/clock.h \
	server/core/commit.c server/core/commit.h \
	server/core/compat.h \
	server/core/conn.c server/core/conn.h \
	server/core/conn_io.h \
	server/core/container.c server/core/container.h \
	server/core/client_share.c server/core/client_share.h \
	server/core/counters.c server/core/counters.h \
	server/core/dismiss.c server/core/dismiss.h \
	server/core/durable.h server/core/shortcut.h server/core/switches.c \
	server/core/endpoint.c server/core/endpoint.h \
	server/core/errand.c server/core/errand.h \
	server/core/finish.c server/core/finish.h \
	server/core/health.c server/core/health.h \
	server/core/busy.c server/core/busy.h \
	server/core/hotkeys.c server/core/hotkeys.h \
	server/core/idle.c server/core/idle.h \
	server/core/input_budget.c server/core/input_budget.h \
	server/core/io.h \
	server/core/latency.c server/core/latency.h \
	server/core/lease.h \
	server/core/listen.c server/core/listen.h \
	server/core/load_gate.h \
	server/core/logins.c server/core/logins.h \
	server/core/logins_audit.c \
	server/core/logins_conn.c server/core/logins_list.c \
	server/core/logins_impl.h \
	server/core/logins_sasl.c server/core/logins_sasl.h \
	server/core/objects.h \
	server/core/outq.c server/core/outq.h \
	server/core/outq_edit.c server/core/outq_edit.h \
	server/core/outq_slot.c \
	server/core/pool.c server/core/pool.h server/core/pool_keep.h \
	server/core/protected.c server/core/protected.h \
	server/core/protocol.h \
	server/core/region_hooks.h \
	server/core/report.c server/core/report.h \
	server/core/segment.h \
	server/core/server.c server/core/server.h \
	server/core/slow.c server/core/slow.h \
	server/core/stale_rdb.c server/core/stale_rdb.h \
	server/core/test_flash.h \
	server/core/tls_conn.c server/core/tls_conn.h \
	server/core/tune.c server/core/tune.h \
	server/core/user_changes.c server/core/user_changes.h \
	server/core/worker.c server/core/worker.h \
	server/core/workers.c \
	server/core/yield.c server/core/yield.h \
	server/core/tbl/counters.h \
	server/core/tbl/durable_rules.h \
	server/core/tbl/health.h \
	server/core/tbl/latencies.h \
	server/core/tbl/shortcuts.h \
	server/core/tbl/slow_places.h
EXTRA_DIST += server/core/README.md
