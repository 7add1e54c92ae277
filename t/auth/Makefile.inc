CRITERION_UNIT += t/auth/test_users
