CRITERION_UNIT += t/main/test_login_request
if HAVE_CMOCKA
UNIT += \
	t/main/test_auth \
	t/main/test_maintenance \
	t/main/test_options
THREAD_TESTS += t/main/test_maintenance
endif
