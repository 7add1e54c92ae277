noinst_LIBRARIES += auth/libauth.a
auth_libauth_a_SOURCES = \
	auth/absent.c auth/absent.h \
	auth/acl.c auth/acl.h \
	auth/acl_file.c auth/acl_file.h \
	auth/acl_selector.c auth/acl_selector.h \
	auth/audit.c auth/audit.h \
	auth/audited_keys.c auth/audited_keys.h \
	auth/auth_sasl.c auth/auth_sasl.h \
	auth/denials.c auth/denials.h \
	auth/failed_logins.c auth/failed_logins.h \
	auth/image_variables.c auth/image_variables.h \
	auth/login_cache.c auth/login_cache.h \
	auth/login_file.c auth/login_file.h \
	auth/password.c auth/password.h \
	auth/password_file.c auth/password_file.h \
	auth/sasl_config.c auth/sasl_config.h \
	auth/sasl_database.c auth/sasl_database.h \
	auth/selector.c auth/selector.h \
	auth/setuser.c auth/setuser.h \
	auth/user_rules.c auth/user_rules.h \
	auth/users.c auth/users.h \
	auth/users_edit.c auth/users_edit.h \
	auth/users_text.c \
	auth/tbl/groups.h
EXTRA_DIST += auth/README.md
