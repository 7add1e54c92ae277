/* ringctl/commands/findings.h: the verdict of `status` and `top`, and each problem once.
 *
 * Three lists describe the same faults: the nodes' own diagnosis ("problems"), what ringctl sees of
 * each node ("troubles", which decide the exit status), and the advice. A *finding* is a problem
 * together with the troubles and the advice that belong to it. A trouble that belongs to no problem
 * is a finding of its own, so the verdict is never "healthy" while `status --check` fails.
 */
#ifndef RINGCTL_COMMANDS_FINDINGS_H
#define RINGCTL_COMMANDS_FINDINGS_H

#include <stdio.h>

#include "ringctl/ringctl.h"

/* Adds "verdict" to STATUS, and without --json what the functions below print. ADVICE is the result
 * of advice_of, or NULL. */
void status_add_findings(json_t *status, const struct options *o, json_t *advice);

bool status_is_verbose(json_t *status);

/* Returns the verdict as a sentence. The caller releases it. */
json_t *findings_verdict(json_t *status);

/* Writes each finding, and then the advice that belongs to none, with GAP before each. Lines are
 * broken at WIDTH columns. */
void findings_write(FILE *out, json_t *status, const char *gap, size_t width);

#endif
