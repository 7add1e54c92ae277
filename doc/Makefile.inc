# Documents for users keep their folders, so that their links work where they are installed. README is installed without the lines that
# lead to documents about the code.
nobase_dist_doc_DATA = \
	LICENSE \
	bench/README.md \
	doc/README.md \
	doc/backup.md \
	doc/changes.md \
	doc/client-failover.md \
	doc/cluster.md \
	doc/configuration.md \
	doc/cores.svg \
	doc/cpu-time.svg \
	doc/dashboard.png \
	doc/durable.md \
	doc/dev/formats.md \
	doc/dev/memcached.md \
	doc/dev/statistics-and-json.md \
	doc/flash.md \
	doc/from-redis.md \
	doc/guarantees.md \
	doc/hot-keys.md \
	doc/how-it-works.md \
	doc/import.md \
	doc/install.md \
	doc/kubernetes.md \
	doc/limits.md \
	doc/membership.md \
	doc/memory.md \
	doc/migration.md \
	doc/monitoring.md \
	doc/older-releases.md \
	doc/options.md \
	doc/persistence.md \
	doc/placement.md \
	doc/pools.md \
	doc/production.md \
	doc/protocol.md \
	doc/proxies.md \
	doc/queues.md \
	doc/recipes.md \
	doc/recovery.md \
	doc/redis-cluster.md \
	doc/redis-commands.md \
	doc/redis-profile.md \
	doc/redis-differences.md \
	doc/redis.md \
	doc/regions.md \
	doc/sasl.md \
	doc/security.md \
	doc/start-cache.md \
	doc/start-queue.md \
	doc/start-redis.md \
	doc/transactions.md \
	doc/troubleshooting.md \
	doc/upgrading.md \
	doc/users.md
doc_DATA = doc/installed/README.md
EXTRA_DIST += README.md doc/decisions.md doc/dev/README.md doc/dev/architecture.md doc/dev/extending.md doc/dev/fault-search.md \
	doc/dev/layers.md doc/dev/paths.md doc/dev/releasing.md doc/dev/testing.md doc/dev/writing-tests.md
CLEANFILES += doc/installed/README.md
doc/installed/README.md: README.md
	@$(MKDIR_P) doc/installed
	$(AM_V_GEN)$(SED) '/(doc\/dev\//d' $(srcdir)/README.md >$@

dist_man_MANS = doc/ringbench.1 doc/ringcached.1 doc/ringctl.1

# Rewrites the manual pages and options.md from the tables of settings, options and commands.
manual: t/cli/print_manual t/cli/print_ringbench_manual t/cli/print_ringctl_manual
	./t/cli/print_manual > $(srcdir)/doc/ringcached.1
	./t/cli/print_ringbench_manual > $(srcdir)/doc/ringbench.1
	./t/cli/print_ringctl_manual > $(srcdir)/doc/ringctl.1
	$(srcdir)/t/cli/options_page.py --write
.PHONY: manual
