/* Puts gcc's coverage counters on pages of their own, for coverage.c. */
SECTIONS
{
	.counters (NOLOAD) : ALIGN(65536)
	{
		coverage_begin = .;
		*(.bss.__gcov0.*)
		. = ALIGN(65536);
		coverage_end = .;
	}
}
INSERT BEFORE .bss;
