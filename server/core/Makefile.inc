noinst_LIBRARIES += server/core/libcore.a
server_core_libcore_a_SOURCES = \
	server/core/accept.c server/core/accept.h \
	server/core/address.c server/core/address.h \
	server/core/clock.c server/core/clock.h \
	server/core/commit.c server/core/commit.h \
	server/core/compat.h \
	server/core/conn.c server/core/conn.h \
	server/core/conn_io.h \
	server/core/counters.c server/core/counters.h \
	server/core/endpoint.c server/core/endpoint.h \
	server/core/errand.c server/core/errand.h \
	server/core/health.c server/core/health.h \
	server/core/hotkeys.c server/core/hotkeys.h \
	server/core/idle.c server/core/idle.h \
	server/core/input_budget.c server/core/input_budget.h \
	server/core/io.h \
	server/core/io_choose.c \
	server/core/io_event.c \
	server/core/latency.c server/core/latency.h \
	server/core/lease.h \
	server/core/listen.c server/core/listen.h \
	server/core/logins.c server/core/logins.h \
	server/core/logins_audit.c \
	server/core/logins_conn.c \
	server/core/logins_impl.h \
	server/core/notify_flags.c server/core/notify_flags.h \
	server/core/outq.c server/core/outq.h \
	server/core/outq_slot.c \
	server/core/pool.c server/core/pool.h \
	server/core/protocol.h \
	server/core/report.c server/core/report.h \
	server/core/segment.h \
	server/core/server.c server/core/server.h \
	server/core/settings.c server/core/settings.h \
	server/core/settings_check.c \
	server/core/settings_error.h \
	server/core/settings_values.c \
	server/core/slow.c server/core/slow.h \
	server/core/tls.c server/core/tls.h \
	server/core/tls_conn.c server/core/tls_conn.h \
	server/core/tls_describe.c \
	server/core/tls_options.c server/core/tls_options.h \
	server/core/tls_trust.c server/core/tls_trust.h \
	server/core/tune.c server/core/tune.h \
	server/core/user_changes.c server/core/user_changes.h \
	server/core/worker.c server/core/worker.h \
	server/core/tbl/counters.h \
	server/core/tbl/health.h \
	server/core/tbl/latencies.h \
	server/core/tbl/settings.h \
	server/core/tbl/slow_places.h
EXTRA_DIST += server/core/README.md

if HAVE_LIBURING
server_core_libcore_a_SOURCES += \
	server/core/io_uring.c \
	server/core/uring_ring.c server/core/uring_ring.h
endif
