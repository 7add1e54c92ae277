server_region_libregion_a_SOURCES += \
	server/region/stream/stream.c server/region/stream/stream.h
EXTRA_DIST += server/region/stream/README.md
