/* t/lib/trap_reports.c: reports the findings of UBSan in a build whose checks trap.
 *
 * A failed check executes an illegal instruction. With this option, AddressSanitizer prints the
 * backtrace, even in a process that has an empty environment or a signal handler of cmocka. */
const char *__asan_default_options(void);

const char *
__asan_default_options(void)
{
	return "handle_sigill=2";
}
