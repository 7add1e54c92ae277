t/command/%: LDADD = $(LIBS_COMMAND) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += t/command/test_doc
endif

SCRIPT_TESTS += t/command/every_row.py \
	t/command/confirm.py \
	t/command/pool_policy.py \
	t/command/sync_always.py
