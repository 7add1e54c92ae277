server_region_libregion_a_SOURCES += \
	server/region/values/values.c server/region/values/values.h
EXTRA_DIST += server/region/values/README.md
