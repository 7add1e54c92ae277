server_region_libregion_a_SOURCES += \
	server/region/values/body.c server/region/values/body.h \
	server/region/values/copy.c server/region/values/copy.h \
	server/region/values/impl.h \
	server/region/values/parcel.c server/region/values/parcel.h \
	server/region/values/receiver.c \
	server/region/values/recent.c server/region/values/recent.h \
	server/region/values/saved.c \
	server/region/values/sender.c \
	server/region/values/values.c server/region/values/values.h
EXTRA_DIST += server/region/values/README.md
