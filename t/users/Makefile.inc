t/users/%: LDADD = $(LIBS_USERS) $(TEST_LIBS)

CRITERION_UNIT += t/users/test_record

SCRIPT_TESTS += t/users/cluster.py t/users/delivery.py t/users/standalone.py
EXTRA_DIST += t/users/failures.py t/users/logging_in.py t/users/queue_nodes.py
