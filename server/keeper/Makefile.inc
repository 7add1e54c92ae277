noinst_LIBRARIES += server/keeper/libkeeper.a
server_keeper_libkeeper_a_SOURCES = \
	server/keeper/disk.c server/keeper/disk.h \
	server/keeper/etcd.c server/keeper/etcd.h \
	server/keeper/etcd_http.c server/keeper/etcd_http.h \
	server/keeper/etcd_json.c server/keeper/etcd_json.h \
	server/keeper/etcd_login.c server/keeper/etcd_login.h \
	server/keeper/etcd_member.c server/keeper/etcd_member.h \
	server/keeper/etcd_tls.c server/keeper/etcd_tls.h \
	server/keeper/etcd_url.c server/keeper/etcd_url.h \
	server/keeper/guards.c \
	server/keeper/impl.h \
	server/keeper/keeper.c server/keeper/keeper.h \
	server/keeper/pace.c \
	server/keeper/page.h \
	server/keeper/parent.c \
	server/keeper/peers.c \
	server/keeper/process.c \
	server/keeper/registry.c \
	server/keeper/seal.c server/keeper/seal.h \
	server/keeper/state_dir.c server/keeper/state_dir.h \
	server/keeper/vote_file.c server/keeper/vote_file.h
EXTRA_DIST += server/keeper/README.md
