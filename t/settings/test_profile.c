/* t/settings/test_profile.c: the memory limit of --profile=redis, and the cgroup files behind it. */
#include <criterion/criterion.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/machine.h"
#include "server/settings/peak_memory.h"
#include "server/settings/profile.h"

#define MIB (UINT64_C(1) << 20)

static char root[] = "/tmp/ringcache-XXXXXX";

static void
make_root(void)
{
	cr_assert_not_null(mkdtemp(root));
}

static int
remove_one(const char *path, const struct stat *info, int type, struct FTW *walk)
{
	(void)info;
	(void)type;
	(void)walk;
	return remove(path);
}

static void
remove_root(void)
{
	(void)nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void
put(const char *name, const char *text)
{
	char path[PATH_MAX];
	FILE *f;

	(void)snprintf(path, sizeof(path), "%s%s", root, name);
	for (char *p = path + strlen(root); (p = strchr(p + 1, '/')) != NULL; *p = '/') {
		*p = '\0';
		(void)mkdir(path, 0700);
	}
	f = fopen(path, "we");
	cr_assert_not_null(f);
	cr_assert_geq(fputs(text, f), 0);
	cr_assert_eq(fclose(f), 0);
}

TestSuite(cgroup, .init = make_root, .fini = remove_root);

Test(cgroup, version_2_takes_the_lowest_limit_of_all_ancestors)
{
	cr_assert_eq(machine_cgroup_memory(root), UINT64_MAX);
	put("/proc/self/cgroup", "0::/slice/unit\n");
	put("/sys/fs/cgroup/slice/unit/memory.max", "max\n");
	put("/sys/fs/cgroup/slice/other/memory.max", "1\n");
	cr_assert_eq(machine_cgroup_memory(root), UINT64_MAX);
	put("/sys/fs/cgroup/slice/memory.max", "3000\n");
	cr_assert_eq(machine_cgroup_memory(root), 3000);
	put("/sys/fs/cgroup/slice/unit/memory.high", "2000\n");
	cr_assert_eq(machine_cgroup_memory(root), 2000);
}

Test(cgroup, a_cpu_quota_is_rounded_up_to_cores)
{
	put("/proc/self/cgroup", "0::/slice/unit\n");
	put("/sys/fs/cgroup/slice/unit/cpu.max", "max 100000\n");
	cr_assert_eq(machine_cgroup_cores(root), UINT64_MAX);
	put("/sys/fs/cgroup/slice/cpu.max", "125000 50000\n");
	cr_assert_eq(machine_cgroup_cores(root), 3);
	put("/proc/self/cgroup", "4:cpu,cpuacct:/\n");
	put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
	cr_assert_eq(machine_cgroup_cores(root), UINT64_MAX);
	put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
	cr_assert_eq(machine_cgroup_cores(root), 1);
}

Test(cgroup, version_1_in_a_container_that_sees_the_name_of_the_host)
{
	put("/proc/self/cgroup", "nonsense\n5:cpu:/a\n4:blkio,memory:/docker/a:b\n0::/\n");
	put("/sys/fs/cgroup/memory/a/memory.limit_in_bytes", "1\n");
	put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "5000\n");
	cr_assert_eq(machine_cgroup_memory(root), 5000);
	put("/sys/fs/cgroup/memory/docker/a:b/memory.limit_in_bytes", "4000\n");
	cr_assert_eq(machine_cgroup_memory(root), 4000);
}

static uint64_t
limit_for(uint64_t memory)
{
	struct settings s;

	settings_init(&s);
	profile_apply(&s, memory, false);
	return s.memory_limit;
}

Test(profile, the_memory_limits_are_those_of_the_manual)
{
	cr_assert_eq(limit_for(512 * MIB), 320 * MIB);
	cr_assert_eq(limit_for(4096 * MIB), 2560 * MIB);
	cr_assert_eq(limit_for(65536 * MIB), 40960 * MIB);
	cr_assert_eq(limit_for(65530 * MIB), 40960 * MIB);
	cr_assert_eq(limit_for(0), 8 * MIB);
}

Test(profile, the_journals_buffer_grows_with_the_workers_if_the_memory_allows)
{
	static const unsigned rows[][3] = {{15, 8192, 32}, {16, 1023, 32}, {16, 1024, 64},
	    {31, 8192, 64}, {32, 2047, 64}, {32, 2048, 128}, {64, 8192, 128}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct settings s = {.threads = rows[i][0], .memory_limit = rows[i][1] * MIB};

		cr_assert_eq(peak_memory_journal(&s), rows[i][2] * MIB);
		s.durable = true;
		cr_assert_eq(peak_memory_journal(&s), 32 * MIB);
	}
}

Test(profile, a_full_durable_node_leaves_a_quarter_of_the_memory)
{
	for (uint64_t memory = 128 * MIB; memory < MIB * MIB; memory += memory / 7) {
		char text[] = "x";
		struct settings s;

		settings_init(&s);
		s.peers = s.data_dir = text;
		profile_apply(&s, memory, false);
		s.replication_backlog = settings_backlog(&s);
		cr_assert_leq(peak_memory_of(&s, 0).steady, memory - memory / 4);
		cr_assert_geq(peak_memory_of(&s, 0).steady, memory / 2);
		cr_assert_leq(s.item_size_max, s.memory_limit / 2);
	}
}

Test(profile, a_node_at_its_default_ceiling_leaves_an_eighth_of_the_memory)
{
	for (uint64_t memory = 512 * MIB; memory < MIB * MIB; memory += memory / 7) {
		for (unsigned part = 2; part <= 32; part *= 4) {
			char text[] = "x";
			struct settings s;
			uint64_t ceiling;

			settings_init(&s);
			s.peers = s.data_dir = text;
			s.memory_limit = memory / part;
			s.replication_backlog = settings_backlog(&s) / 2;
			ceiling = peak_memory_ceiling(&s, memory);
			cr_assert_geq(ceiling, s.memory_limit);
			cr_assert_geq(ceiling, memory < 16384 * MIB ? memory / 2 : 8192 * MIB);
			cr_assert_leq(peak_memory_of(&s, ceiling).at_ceiling, memory - memory / 8);
			cr_assert_eq(peak_memory_ceiling(&s, s.memory_limit), s.memory_limit);
		}
	}
}

Test(profile, a_standalone_server_takes_all_that_fits_its_container)
{
	for (uint64_t memory = 64 * MIB; memory < MIB * MIB; memory += memory / 7) {
		char text[] = "x";
		struct settings s;

		settings_init(&s);
		s.data_dir = text;
		profile_apply(&s, memory, true);
		cr_assert_leq(peak_memory_needed(&s, 0, s.memory_limit, true), memory);
		cr_assert_gt(peak_memory_needed(&s, 0, s.memory_limit + MIB, true), memory);
		cr_assert_geq(s.memory_limit, peak_memory_fit(&s, memory, false));
		s.peers = text;
		cr_assert_eq(peak_memory_fit(&s, memory, true), peak_memory_fit(&s, memory, false));
	}
}

/* With a lower default, a full server could not load its journal after the upgrade. */
Test(profile, no_default_is_below_that_of_0_5_0)
{
	static const unsigned rows[][2] = {
	    {64, 8}, {128, 36}, {256, 112}, {512, 256}, {4096, 2304}, {65536, 36864}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct settings s;

		settings_init(&s);
		cr_assert_geq(peak_memory_fit(&s, rows[i][0] * MIB, true), rows[i][1] * MIB);
		cr_assert_geq(peak_memory_fit(&s, rows[i][0] * MIB, false), rows[i][1] * MIB);
	}
}
