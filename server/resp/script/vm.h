/* server/resp/script/vm.h: a Lua interpreter, which runs one script at a time as a program.
 *
 * It has a stack and a heap of its own. So it can pause anywhere, and a script is stopped by freeing
 * both. One worker owns it.
 */
#ifndef SERVER_RESP_SCRIPT_VM_H
#define SERVER_RESP_SCRIPT_VM_H

#include "server/core/worker.h"
#include "server/resp/program.h"
#include "server/resp/script/cache.h"

struct vm;

/* False if the server was built without Lua. */
extern const bool vm_is_available;

enum vm_status {
	VM_PAUSED, /* it has issued a command, or yielded */
	VM_DONE,   /* it has replied */
	VM_OVER_LIMIT,
	VM_NO_MEMORY,
	VM_TOO_DEEP,
};

/* Takes an interpreter for SCRIPT, which gets the keys and arguments of p->call. With ONLY_COMPILES
 * it does not run, and only an error is replied. NULL if memory is out. */
struct vm *vm_begin(struct program *p, struct script *script, bool only_compiles);

/* Takes an interpreter that runs the code of LIBRARY, and appends the functions that it registers to
 * REGISTERED (../function/libset.h). Only an error is replied. */
struct vm *vm_begin_library(struct program *p, struct script *library, struct buffer *registered);

/* Runs the script for a short time. NOW is monotonic_us. Only VM_PAUSED allows another call. */
enum vm_status vm_resume(struct vm *vm, uint64_t now);

/* eval.c: the interpreter has given P the words of a command. True if that has run, and p->result is
 * its reply. Otherwise the interpreter must pause. */
bool script_run_ahead(struct program *p);

/* Whether the script only asks if its command is permitted, and expects a boolean. */
bool vm_only_asks(const struct vm *vm);

/* Gives an interpreter back in any state. Takes NULL too. */
void vm_end(struct vm **interpreter);

/* Frees the idle interpreters of W. */
void vm_worker_fini(struct worker *w);

static inline struct scripts *
scripts_of(const struct worker *w)
{
	return w->server->resp->scripts;
}

#endif
