CRITERION_UNIT += t/auth/test_users
t_auth_test_users_LDFLAGS = $(WRAP_ALLOCATORS)
