noinst_LIBRARIES += server/settings/libsettings.a
server_settings_libsettings_a_SOURCES = \
	server/settings/flash_option.c server/settings/flash_option.h \
	server/settings/flash_pools.c server/settings/flash_pools.h \
	server/settings/notify_flags.c server/settings/notify_flags.h \
	server/settings/settings.c server/settings/settings.h \
	server/settings/peak_memory.c server/settings/peak_memory.h \
	server/settings/profile.c server/settings/profile.h \
	server/settings/redis_ports.c server/settings/redis_ports.h \
	server/settings/redis_tuning.c server/settings/redis_tuning.h server/settings/tbl/redis_tuning.h \
	server/settings/remote_option.c server/settings/remote_option.h \
	server/settings/sentinel_names.c server/settings/sentinel_names.h \
	server/settings/settings_check.c \
	server/settings/settings_error.h \
	server/settings/settings_store.c \
	server/settings/settings_values.c \
	server/settings/sharing.c server/settings/sharing.h \
	server/settings/tbl/settings.h
EXTRA_DIST += server/settings/README.md
