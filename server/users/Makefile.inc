noinst_LIBRARIES += server/users/libusers.a
server_users_libusers_a_SOURCES = \
	server/users/commands.c \
	server/users/file.c \
	server/users/impl.h \
	server/users/lease.c \
	server/users/peers.c \
	server/users/propose.c \
	server/users/record.c server/users/record.h \
	server/users/sidecars.c \
	server/users/texts.c \
	server/users/users.c server/users/users.h
EXTRA_DIST += server/users/README.md
