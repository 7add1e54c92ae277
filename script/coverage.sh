# shellcheck shell=bash disable=SC2154
# script/coverage.sh: the step coverage. Uses the functions and variables of script/test.

# Turns the counters of t/lib/coverage.c into .gcda files, and these into build/coverage/report.
coverage_report() (
	cd build/coverage || exit
	root=$(sed -n 's/^abs_top_srcdir = //p' Makefile)
	read -ra directories <<<"${COVERAGE_ONLY:-.}"
	find . -name '*.gcda' -delete
	while read -r file; do
		COVERAGE_DUMP=$file "${file%.*.counters}" || exit
	done < <(find . -name '*.counters')
	rm -rf report && mkdir report || exit
	# gcov derives some counts from others, so a kill can leave a count of -1, which gcovr cannot parse.
	gcovr --root "$root" --object-directory "$PWD" --exclude "$root/(t|build)/" --gcov-ignore-parse-errors \
		--exclude-lines-by-pattern '\s*ASSERT\(' --csv report/files.csv --txt report/missing.txt \
		--html-details report/index.html --html-title Ringcache "${directories[@]}"
)
export -f coverage_report

# Adds up gcovr's rows. A directory includes its subdirectories.
coverage_by_directory() {
	printf '%-32s %22s %22s\n' directory lines branches
	awk -F, '
		function add(name) { for (c = 2; c <= 6; c++) sum[name, c] += $c; names[name] }
		function share(name, c) {
			return sprintf("%d/%d %5.1f%%", sum[name, c + 1], sum[name, c], sum[name, c] ? 100 * sum[name, c + 1] / sum[name, c] : 100)
		}
		NR > 1 { add("total"); for (path = $1; sub("/[^/]*$", "", path);) add(path) }
		END { for (name in names) printf "%-32s %22s %22s\n", name, share(name, 2), share(name, 5) }
	' build/coverage/report/files.csv | sort
}

# Failed tests do not prevent the report. The script of t/lib/coverage.ld requires GNU ld.
step_coverage() {
	run build-coverage "$step_limit" build_tree build/coverage "${common[@]}" --enable-coverage CFLAGS=-O0 || return
	find build/coverage -name '*.counters' -delete
	TEST_LIMIT=${TEST_LIMIT:-1800} tests check-coverage build/coverage check-coverage ${only[0]:+"COVERED=${only[*]}"} &&
		run coverage-report "$step_limit" coverage_report || return
	coverage_by_directory | tee build/coverage/report/directories.txt
	echo "every line: build/coverage/report/index.html"
}
