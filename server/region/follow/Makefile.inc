server_region_libregion_a_SOURCES += \
	server/region/follow/apply.c \
	server/region/follow/checkpoints.c \
	server/region/follow/copies.c \
	server/region/follow/flushes.c \
	server/region/follow/follow.c server/region/follow/follow.h \
	server/region/follow/inflow.c server/region/follow/inflow.h \
	server/region/follow/news.c server/region/follow/news.h \
	server/region/follow/ranges.c \
	server/region/follow/replicas.c \
	server/region/follow/saved.c \
	server/region/follow/state.h
EXTRA_DIST += server/region/follow/README.md
