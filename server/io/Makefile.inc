noinst_LIBRARIES += server/io/libio.a
server_io_libio_a_SOURCES = \
	server/io/coalesce.c server/io/coalesce.h \
	server/io/drivers.h \
	server/io/io_choose.c \
	server/io/io_event.c \
	server/io/read_link.c
EXTRA_DIST += server/io/README.md

if HAVE_LIBURING
server_io_libio_a_SOURCES += \
	server/io/io_uring.c \
	server/io/uring_ring.c server/io/uring_ring.h
endif
