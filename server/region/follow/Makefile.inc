server_region_libregion_a_SOURCES += \
	server/region/follow/follow.c server/region/follow/follow.h
EXTRA_DIST += server/region/follow/README.md
