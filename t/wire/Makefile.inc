if HAVE_LIBMEMCACHED
UNIT += t/wire/test_libmemcached
endif

SCRIPT_TESTS += \
	t/wire/admin.py \
	t/wire/behaviours.py \
	t/wire/memccapable.py \
	t/wire/stats.py \
	t/wire/stats_lines.py

EXTRA_DIST += \
	t/wire/behaviours.txt \
	t/wire/stats_lines.txt

t_wire_test_libmemcached_CPPFLAGS = $(AM_CPPFLAGS) $(LIBMEMCACHED_CFLAGS)
t_wire_test_libmemcached_LDADD = $(LIBMEMCACHED_LIBS) $(TEST_LIBS)
