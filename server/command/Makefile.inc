noinst_LIBRARIES += server/command/libcommand.a
server_command_libcommand_a_SOURCES = \
	server/command/authorize.c server/command/authorize.h \
	server/command/await.c server/command/await.h \
	server/command/command.c server/command/command.h \
	server/command/delivery.c server/command/delivery.h \
	server/command/fetch.c server/command/fetch.h \
	server/command/flush.c server/command/flush.h \
	server/command/gate.c server/command/gate.h \
	server/command/room.c server/command/room.h \
	server/command/hold.c server/command/hold.h \
	server/command/keys.c server/command/keys.h \
	server/command/lifetime.c server/command/lifetime.h \
	server/command/missed.c server/command/missed.h \
	server/command/needs_value.c server/command/needs_value.h \
	server/command/outcome.c server/command/outcome.h \
	server/command/routes.h \
	server/command/write_scope.h \
	server/command/tbl/outcomes.h
EXTRA_DIST += server/command/README.md
