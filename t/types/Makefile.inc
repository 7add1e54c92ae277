t/types/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

CRITERION_UNIT += t/types/test_list
SCRIPT_TESTS += t/types/blocking.py
SCRIPT_TESTS += t/types/full_queues.py

SCRIPT_TESTS += t/types/geo.py t/types/hll.py
CRITERION_UNIT += t/types/test_vector_loops

CRITERION_UNIT += t/types/test_members
SCRIPT_TESTS += t/types/field_expiry.py
EXTRA_DIST += t/resp/diff_field_expiry.py
CRITERION_UNIT += t/types/test_replies

CRITERION_UNIT += t/types/test_stream
SCRIPT_TESTS += t/types/memory.py
SCRIPT_TESTS += t/types/objects.py
SCRIPT_TESTS += t/types/stream_diff.py
CRITERION_UNIT += t/types/test_zset
