server_resp_libresp_a_SOURCES += \
	server/resp/script/admit.c \
	server/resp/script/cache.c server/resp/script/cache.h \
	server/resp/script/cluster.c \
	server/resp/script/convoy.c \
	server/resp/script/eval.c \
	server/resp/script/reach.c \
	server/resp/script/script.h \
	server/resp/script/source.c server/resp/script/source.h \
	server/resp/script/vm.h
if HAVE_LUA
server_resp_libresp_a_SOURCES += \
	server/resp/script/lua/api.c \
	server/resp/script/lua/convert.c \
	server/resp/script/lua/fields.c \
	server/resp/script/lua/heap.c \
	server/resp/script/lua/impl.h \
	server/resp/script/lua/json.c \
	server/resp/script/lua/library.c \
	server/resp/script/lua/msgpack.c \
	server/resp/script/lua/pattern.c \
	server/resp/script/lua/sandbox.c \
	server/resp/script/lua/strings.c \
	server/resp/script/lua/struct.c \
	server/resp/script/lua/vm.c
else
server_resp_libresp_a_SOURCES += server/resp/script/without_lua.c
endif
EXTRA_DIST += server/resp/script/README.md
