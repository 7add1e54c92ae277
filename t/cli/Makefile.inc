# The command line and the life of the process, with the real program.

SCRIPT_TESTS += \
	t/cli/options_page.py \
	t/cli/test_asked_logins.py \
	t/cli/test_audit.py \
	t/cli/test_auth.py \
	t/cli/test_password_file.py \
	t/cli/test_config.py \
	t/cli/test_config_cluster.py \
	t/cli/test_flags.py \
	t/cli/test_install_config.sh \
	t/cli/test_lifecycle.py \
	t/cli/test_limits.py \
	t/cli/test_listen.py \
	t/cli/test_loading.py \
	t/cli/test_manual.sh \
	t/cli/test_redis_cluster_profile.py \
	t/cli/test_redis_arguments.py \
	t/cli/test_redis_conf.py \
	t/cli/test_redis_conf_samples.py \
	t/cli/test_redis_data.py \
	t/cli/test_replaced_dump.py \
	t/cli/test_full_first_load.py \
	t/cli/mistakes.py \
	t/cli/test_restart.py \
	t/cli/test_sasl.py \
	t/cli/test_script.py \
	t/cli/test_tmpfs.py \
	t/cli/test_users.py
THREAD_TESTS += \
	t/cli/test_auth.py \
	t/cli/test_lifecycle.py \
	t/cli/test_limits.py

check_PROGRAMS += t/cli/print_manual t/cli/print_ringbench_manual t/cli/print_ringctl_manual
t_cli_print_manual_SOURCES = t/cli/print_manual.c
t_cli_print_manual_LDADD = $(LIBS_SERVER)
t_cli_print_ringbench_manual_SOURCES = t/cli/print_ringbench_manual.c t/cli/roff.h
t_cli_print_ringctl_manual_SOURCES = t/cli/print_ringctl_manual.c t/cli/roff.h
