CRITERION_UNIT += t/auth/test_users t/auth/test_users_edit
t_auth_test_users_LDFLAGS = $(WRAP_ALLOCATORS)
