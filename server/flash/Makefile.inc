noinst_LIBRARIES += server/flash/libflash.a
server_flash_libflash_a_SOURCES = \
	server/flash/cleaner.c \
	server/flash/eager.c \
	server/flash/file.c \
	server/flash/flash.c server/flash/flash.h \
	server/flash/impl.h \
	server/flash/loads.c server/flash/loads.h \
	server/flash/peeks.c \
	server/flash/places.c \
	server/flash/reader.c \
	server/flash/state.c \
	server/flash/values.c \
	server/flash/writer.c
EXTRA_DIST += server/flash/README.md
