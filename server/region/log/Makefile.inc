server_region_libregion_a_SOURCES += \
	server/region/log/cursor.c \
	server/region/log/handover.c \
	server/region/log/impl.h \
	server/region/log/log.c server/region/log/log.h \
	server/region/log/news.h \
	server/region/log/observe.c \
	server/region/log/saved.c \
	server/region/log/shares.c \
	server/region/log/starts.c
EXTRA_DIST += server/region/log/README.md
