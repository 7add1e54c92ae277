t/base/%: LDADD = $(LIBS_BASE) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/base/test_lock \
	t/base/test_log \
	t/base/test_number \
	t/base/test_quantity \
	t/base/test_slice \
	t/base/test_text_file
THREAD_TESTS += t/base/test_lock
endif
CRITERION_UNIT += \
	t/base/test_config_file \
	t/base/test_confine \
	t/base/test_file_watch \
	t/base/test_glob \
	t/base/test_host_port \
	t/base/test_lcs \
	t/base/test_long_options
CRITERION_UNIT += t/base/test_buffer
