server_region_libregion_a_SOURCES += \
	server/region/log/log.c server/region/log/log.h
EXTRA_DIST += server/region/log/README.md
