noinst_LIBRARIES += server/main/libmain.a
server_main_libmain_a_SOURCES = \
	server/main/certificate.c server/main/certificate.h \
	server/main/compression.c \
	server/main/compression.h \
	server/main/configuration.c server/main/configuration.h \
	server/main/daemon.c server/main/daemon.h \
	server/main/exposure.c server/main/exposure.h \
	server/main/ignored.c server/main/ignored.h \
	server/main/help.c server/main/tbl/help_groups.h \
	server/main/login_request.c server/main/login_request.h \
	server/main/maintenance.c server/main/maintenance.h \
	server/main/named_option.c server/main/named_option.h \
	server/main/options.c server/main/options.h \
	server/main/override_rules.c server/main/override_rules.h server/main/tbl/overrides.h \
	server/main/redis_conf/arguments.c server/main/redis_conf/arguments.h \
	server/main/redis_conf/defaults.c \
	server/main/redis_conf/image_login.c \
	server/main/redis_conf/impl.h \
	server/main/redis_conf/read.c \
	server/main/redis_conf/redis_conf.h \
	server/main/redis_conf/tbl/directives.h \
	server/main/redis_conf/translate.c \
	server/main/redis_data/choose.c server/main/redis_data/choose.h \
	server/main/redis_data/importer.c server/main/redis_data/importer.h \
	server/main/redis_data/replaced.c server/main/redis_data/replaced.h \
	server/main/redis_data/state.c server/main/redis_data/state.h \
	server/main/sources.c server/main/sources.h \
	server/main/stray.c server/main/stray.h \
	server/main/value.c server/main/value.h
EXTRA_DIST += server/main/README.md server/main/redis_conf/README.md server/main/redis_data/README.md

bin_PROGRAMS += ringcached
ringcached_SOURCES = \
	server/main/load_report.c server/main/load_report.h \
	server/main/main.c \
	server/main/process.h \
	server/main/process_check.c \
	server/main/process_cluster.c \
	server/main/process_dumps.c \
	server/main/process_flash.c \
	server/main/process_journal.c \
	server/main/process_limits.c \
	server/main/process_loading.c \
	server/main/process_log.c \
	server/main/process_overrides.c \
	server/main/process_pools.c \
	server/main/process_redis_data.c \
	server/main/process_reload.c \
	server/main/process_serve.c \
	server/main/process_socket.c \
	server/main/process_store.c \
	server/main/process_region.c \
	server/main/process_warm.c
ringcached_LDADD = $(LIBS_SERVER)
