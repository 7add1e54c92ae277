server_resp_libresp_a_SOURCES += \
	server/resp/types/algebra/algebra.c \
	server/resp/types/algebra/algebra.h \
	server/resp/types/algebra/batch.c \
	server/resp/types/algebra/batch.h \
	server/resp/types/algebra/filter.c \
	server/resp/types/algebra/heap.c \
	server/resp/types/algebra/heap.h \
	server/resp/types/algebra/merge.c \
	server/resp/types/algebra/parse.c \
	server/resp/types/algebra/result.c \
	server/resp/types/algebra/sorter.c \
	server/resp/types/algebra/sorter.h \
	server/resp/types/algebra/source.c \
	server/resp/types/algebra/source.h \
	server/resp/types/algebra/store.c
EXTRA_DIST += server/resp/types/algebra/README.md
