server_resp_libresp_a_SOURCES += \
	server/resp/acl/acl.h \
	server/resp/acl/acl_change.c \
	server/resp/acl/acl_dryrun.c \
	server/resp/acl/acl_log.c \
	server/resp/acl/acl_rules.c \
	server/resp/acl/acl_users.c \
	server/resp/acl/check.c \
	server/resp/acl/key_specs.c server/resp/acl/key_specs.h \
	server/resp/acl/local_change.c server/resp/acl/local_change.h \
	server/resp/acl/local_users.c server/resp/acl/local_users.h \
	server/resp/acl/renames.c server/resp/acl/renames.h \
	server/resp/acl/rights.c
EXTRA_DIST += server/resp/acl/README.md
