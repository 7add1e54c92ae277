/* server/resp/script/without_lua.c: vm.h for a build without Lua, which refuses all scripts. */
#include "server/resp/script/vm.h"

const bool vm_is_available = false;

struct vm *
vm_begin(struct program *p UNUSED, struct script *script UNUSED, bool only_compiles UNUSED)
{
	return NULL;
}

struct vm *
vm_begin_library(
    struct program *p UNUSED, struct script *library UNUSED, struct buffer *registered UNUSED)
{
	return NULL;
}

enum vm_status
vm_resume(struct vm *vm UNUSED, uint64_t now UNUSED)
{
	panic("a script runs without Lua");
}

bool
vm_only_asks(const struct vm *vm UNUSED)
{
	return false;
}

void
vm_end(struct vm **interpreter UNUSED)
{
}

void
vm_worker_fini(struct worker *w UNUSED)
{
}
