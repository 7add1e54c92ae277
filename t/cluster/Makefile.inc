t/cluster/%: LDADD = $(LIBS_CLUSTER) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/cluster/test_changes \
	t/cluster/test_digest \
	t/cluster/test_flush_plan \
	t/cluster/test_frame \
	t/cluster/test_handshake \
	t/cluster/test_history \
	t/cluster/test_moves \
	t/cluster/test_node_list \
	t/cluster/test_resync_meter \
	t/cluster/test_ring \
	t/cluster/test_ring_moves \
	t/cluster/test_secret_file \
	t/cluster/test_secrets \
	t/cluster/test_tombstone \
	t/cluster/test_topology
if HAVE_LIBMEMCACHED
UNIT += t/cluster/test_ring_libmemcached
endif
endif

CRITERION_UNIT += t/cluster/test_backup_reader t/cluster/test_key_encode t/cluster/test_md5_lanes \
	t/cluster/test_ranges t/cluster/test_slot t/cluster/test_usage
CRITERION_UNIT += t/cluster/test_checksum t/cluster/test_pins t/cluster/test_problems
t_cluster_test_usage_LDADD = $(LIBS_CLUSTER) $(LIBS_PROTO) $(JANSSON_LIBS) $(CRITERION_LIBS) -lm
SCRIPT_TESTS += t/cluster/nutcracker.py t/cluster/slots.py t/cluster/slots_restart.py

CRITERION_UNIT += t/cluster/test_stop_check t/cluster/test_failback_need

EXTRA_DIST += t/cluster/nodes.h

check_PROGRAMS += t/cluster/owners
t_cluster_owners_LDADD = $(LIBS_CLUSTER)

t_cluster_test_ring_libmemcached_CPPFLAGS = $(AM_CPPFLAGS) $(LIBMEMCACHED_CFLAGS)
t_cluster_test_ring_libmemcached_LDADD = $(LIBS_CLUSTER) $(LIBMEMCACHED_LIBS) $(TEST_LIBS)
