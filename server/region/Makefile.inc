noinst_LIBRARIES += server/region/libregion.a
server_region_libregion_a_SOURCES = \
	server/region/clock.c server/region/clock.h \
	server/region/impl.h \
	server/region/stats.c server/region/stats.h \
	server/region/record.c server/region/record.h \
	server/region/region.c server/region/region.h \
	server/region/remote.c server/region/remote.h \
	server/region/restart/file.c server/region/restart/file.h \
	server/region/restart/resumed.c server/region/restart/resumed.h \
	server/region/restart/saved.c server/region/restart/saved.h \
	server/region/ring_times.c server/region/ring_times.h \
	server/region/rules.c server/region/rules.h \
	server/region/tbl/rules.h \
	server/region/tbl/stats.h \
	server/region/tbl/states.h
EXTRA_DIST += server/region/README.md server/region/restart/README.md
