# The load generator's parts, apart from its main, for its tests.
noinst_LIBRARIES += bench/libbench.a
bench_libbench_a_CPPFLAGS = $(AM_CPPFLAGS) $(HIREDIS_CFLAGS) $(ZSTD_CFLAGS)
bench_libbench_a_SOURCES = \
	bench/binary.h \
	bench/conn.c bench/conn.h \
	bench/content.c bench/content.h \
	bench/dist.c bench/dist.h \
	bench/encode.c bench/encode.h \
	bench/histogram.c bench/histogram.h \
	bench/login.c bench/login.h \
	bench/loop.c bench/loop.h \
	bench/net.c bench/net.h \
	bench/options.c bench/options.h \
	bench/pattern.c bench/pattern.h \
	bench/primaries.c bench/primaries.h \
	bench/procstat.c bench/procstat.h \
	bench/random.h \
	bench/replay.c \
	bench/scan.c bench/scan.h \
	bench/shards.c bench/shards.h \
	bench/source.c bench/source.h \
	bench/tally.h \
	bench/tls.c bench/tls.h \
	bench/tbl/counters.h \
	bench/tbl/options.h \
	bench/trace.c bench/trace.h \
	bench/values.c bench/values.h \
	bench/wire.h \
	bench/zipf.c bench/zipf.h

LIBS_BENCH = bench/libbench.a $(LIBS_NET) $(LIBS_AUTH) $(HIREDIS_LIBS) $(ZSTD_LIBS) -lm

bin_PROGRAMS += ringbench
ringbench_SOURCES = bench/report.c bench/report.h bench/ringbench.c
ringbench_LDADD = $(LIBS_BENCH) $(JANSSON_LIBS)

# What any server could reach: finds line ends, answers constants.
noinst_PROGRAMS += bench/floor
bench_floor_SOURCES = \
	bench/binary.h \
	bench/floor.c bench/floor.h \
	bench/floor_answer.c \
	bench/floor_epoll.c \
	bench/floor_node.c bench/floor_node.h \
	bench/floor_start.c \
	bench/floor_uring.c
bench_floor_LDADD = bench/libbench.a net/libnet.a $(LIBS_AUTH) $(LIBURING_LIBS)

# What the store makes of a trace, without server and sockets.
noinst_PROGRAMS += bench/simulate
bench_simulate_SOURCES = bench/simulate.c
bench_simulate_LDADD = bench/libbench.a $(LIBS_SLAB) $(ZSTD_LIBS) -lm

# Workloads on several cores. bench/sharing builds the simulated ones, which need --enable-sanitize=thread.
noinst_LIBRARIES += bench/cores/librig.a
bench_cores_librig_a_SOURCES = \
	bench/cores/rig.c bench/cores/rig.h \
	bench/cores/workloads.c bench/cores/workloads.h
noinst_PROGRAMS += bench/cores/real
bench_cores_real_SOURCES = bench/cores/real.c
bench_cores_real_LDADD = bench/cores/librig.a $(LIBS_SERVER)
bench_cores_simulated_SOURCES = \
	bench/cores/model.h \
	bench/cores/prefetch.h \
	bench/cores/record.c \
	bench/cores/replay.c \
	t/bench/simulated.c
bench_cores_simulated_LDADD = bench/cores/librig.a $(LIBS_SERVER)
bench_cores_simulated_LDFLAGS = -pthread -Wl,--wrap=memcpy,--wrap=memmove
bench/cores/simulated$(EXEEXT) $(bench_cores_simulated_OBJECTS): private RC_SAN_CFLAGS =

EXTRA_DIST += \
	bench/README.md \
	bench/all \
	bench/availability.py \
	bench/benchlib.py \
	bench/blocking \
	bench/capacity \
	bench/chart \
	bench/cluster \
	bench/clusters.py \
	bench/compare \
	bench/connections \
	bench/corpus.py \
	bench/cost.py \
	bench/density \
	bench/failover \
	bench/commands bench/command_workloads.py bench/tbl/commands.txt bench/tbl/unequal.txt \
	bench/flash bench/flash_nodes.py \
	bench/growth \
	bench/recovery \
	bench/tracking \
	bench/hitratio \
	bench/hotkeys \
	bench/instructions \
	bench/joining.py \
	bench/large \
	bench/write_first.py \
	bench/persistence \
	bench/persistent.py \
	bench/profiles.py \
	bench/redis bench/jobs.py bench/bullmq_load.js \
	bench/regions bench/region_cost.py bench/region_setup.py \
	bench/setups.py \
	bench/sharing bench/simulated_cores.py \
	bench/sharding \
	bench/shortcuts \
	bench/slot_client.py bench/slot_clusters.py bench/slot_cost.py \
	bench/strings \
	bench/structures \
	bench/memory bench/footprint.py bench/sweep.py \
	bench/scaling
