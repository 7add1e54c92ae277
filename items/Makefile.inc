noinst_LIBRARIES += items/libitems.a
items_libitems_a_SOURCES = \
	items/group.c items/group.h \
	items/key_list.h \
	items/loader.c items/loader.h \
	items/record.c items/record.h \
	items/scan.c items/scan.h
EXTRA_DIST += items/README.md
