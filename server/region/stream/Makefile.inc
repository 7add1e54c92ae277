server_region_libregion_a_SOURCES += \
	server/region/stream/feed.c \
	server/region/stream/follower.h \
	server/region/stream/places.c \
	server/region/stream/reader.c \
	server/region/stream/sender.c \
	server/region/stream/socket.c server/region/stream/socket.h \
	server/region/stream/source.h \
	server/region/stream/stream.c server/region/stream/stream.h \
	server/region/stream/tap.c \
	server/region/stream/thread.c \
	server/region/stream/diagnosis.c server/region/stream/diagnosis.h \
	server/region/stream/wire.c server/region/stream/wire.h
EXTRA_DIST += server/region/stream/README.md
