SCRIPT_TESTS += \
	t/ringctl/backup_cluster.py \
	t/ringctl/consistent.py \
	t/ringctl/backup_moment.py \
	t/ringctl/server_url.py \
	t/ringctl/users.py \
	t/ringctl/databases.py \
	t/ringctl/by_hand.py \
	t/ringctl/capacity.py \
	t/ringctl/memory.py \
	t/ringctl/impact.py \
	t/ringctl/import_faults.py \
	t/ringctl/import_rdb.py \
	t/ringctl/import_room.py \
	t/ringctl/init_hosts.py \
	t/ringctl/init_redis.py \
	t/ringctl/init_trust.py \
	t/ringctl/test_init.py \
	t/ringctl/promote.py \
	t/ringctl/scale.py \
	t/ringctl/restore_replace.py \
	t/ringctl/verify.py \
	t/ringctl/shutdown.py \
	t/ringctl/status.py \
	t/ringctl/stop.py \
	t/ringctl/until.py \
	t/ringctl/until_cuts.py \
	t/ringctl/until_history.py \
	t/ringctl/test_backup.py \
	t/ringctl/test_backup_directory.py \
	t/ringctl/test_completion.py \
	t/ringctl/test_export.py \
	t/ringctl/test_follow.py \
	t/ringctl/test_guesses.py \
	t/ringctl/test_import.py \
	t/ringctl/test_import_aof.py \
	t/ringctl/test_jobs.py \
	t/ringctl/test_replay_lag.py \
	t/ringctl/test_ringctl_config.py \
	t/ringctl/test_ringctl_output.py \
	t/ringctl/test_top.py
THREAD_TESTS += t/ringctl/test_jobs.py
EXTRA_DIST += t/ringctl/backups.py t/ringctl/version-1.rcb

CRITERION_UNIT += t/ringctl/test_replay_parts
t_ringctl_test_replay_parts_LDADD = $(LIBS_AOF) $(CRITERION_LIBS)
CRITERION_UNIT += t/ringctl/test_until_parser
t_ringctl_test_until_parser_LDADD = $(LIBS_IMPORT) $(CRITERION_LIBS)
CRITERION_UNIT += t/ringctl/test_rdb_file
t_ringctl_test_rdb_file_LDADD = $(LIBS_IMPORT) $(CRITERION_LIBS)

CRITERION_UNIT += t/ringctl/test_import_parsers
t_ringctl_test_import_parsers_LDADD = $(LIBS_IMPORT) $(CRITERION_LIBS)
