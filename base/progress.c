/* base/progress.c: see progress.h. */
#include "base/progress.h"

#include <stddef.h>

_Thread_local __attribute__((tls_model("local-exec"))) uint64_t progress_count;

static _Thread_local void (*thread_listener)(void *context);
static _Thread_local void *thread_context;

void
progress_listen(void (*listener)(void *context), void *context)
{
	thread_listener = listener;
	thread_context = context;
}

void
progress_report(void)
{
	if (thread_listener != NULL)
		thread_listener(thread_context);
}
