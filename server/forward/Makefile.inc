noinst_LIBRARIES += server/forward/libforward.a
server_forward_libforward_a_SOURCES = \
	server/forward/answer.c server/forward/answer.h \
	server/forward/answer_keys.c \
	server/forward/ask.c \
	server/forward/cached.c server/forward/cached.h \
	server/forward/call_round.c server/forward/call_round.h \
	server/forward/command.c \
	server/forward/errors.c \
	server/forward/filled.c server/forward/filled.h \
	server/forward/flush.c \
	server/forward/marks.c server/forward/marks.h \
	server/forward/flush_gate.c server/forward/flush_gate.h \
	server/forward/flush_news.c server/forward/flush_news.h \
	server/forward/forward.h \
	server/forward/hold.c \
	server/forward/impl.h \
	server/forward/keys.c \
	server/forward/keyspace.c server/forward/keyspace.h \
	server/forward/scan_cursor.c server/forward/scan_cursor.h \
	server/forward/kinds.h \
	server/forward/loading.c server/forward/loading.h \
	server/forward/locked.c server/forward/locked.h \
	server/forward/look_ahead.c \
	server/forward/names.c \
	server/forward/order.c server/forward/order.h \
	server/forward/origin.c server/forward/origin.h \
	server/forward/pop_gate.c server/forward/pop_gate.h \
	server/forward/readers.c server/forward/readers.h \
	server/forward/relay.c \
	server/forward/remainder.c \
	server/forward/request.c server/forward/request.h \
	server/forward/route.c server/forward/route.h \
	server/forward/share.c server/forward/share.h \
	server/forward/shared_read.c server/forward/shared_read.h \
	server/forward/split.c \
	server/forward/survey.c server/forward/survey.h \
	server/forward/survey_round.c server/forward/survey_round.h \
	server/forward/sync.c server/forward/sync.h \
	server/forward/unavailable.c server/forward/unavailable.h \
	server/forward/fetching.c server/forward/fetching.h \
	server/forward/window.c \
	server/forward/worker.c
EXTRA_DIST += server/forward/README.md
