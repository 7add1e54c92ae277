/* ringctl/restore/summary.h: prints the result of `restore` for people. */
#ifndef RINGCTL_RESTORE_SUMMARY_H
#define RINGCTL_RESTORE_SUMMARY_H

#include <jansson.h>
#include <stdio.h>

/* Prints what --replace will delete and restore. RESULT has the reports of the input and the plan. */
void summary_print_plan(FILE *to, json_t *result);

#endif
