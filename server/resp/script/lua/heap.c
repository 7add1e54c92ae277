/* server/resp/script/lua/heap.c: the memory of an interpreter, which is freed without asking Lua.
 *
 * Small objects are cut from shared blocks, and are reused only for their own size. A larger object
 * is a block.
 *
 * LuaJIT needs addresses below 2^47. Where malloc gives higher ones, as on arm64, the blocks come from
 * LuaJIT's own allocator, which searches for low ones.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/core/container.h"
#include "server/resp/script/lua/impl.h"
#include "server/settings/settings.h"

#define ADDRESS_BITS 47u
#define SHARED_BLOCK ((size_t)32 << 10)

/* The limit for all heaps together never stops a small one. */
#define ALWAYS_GRANTED ((size_t)1 << 20)

struct heap_block {
	LIST_ENTRY(heap_block) entry;
};

/* Stacks and mappings lie at the top of the address space. */
bool
heap_init(struct vm *vm)
{
	if ((uint64_t)(uintptr_t)__builtin_frame_address(0) >> ADDRESS_BITS == 0)
		return true;
	return (vm->heap.arena = luaL_newstate()) != NULL;
}

/* Frees BLOCK if SIZE is 0, and otherwise returns a new one. */
static void *
ask_system(const struct heap *h, void *block, size_t size)
{
	void *context;
	lua_Alloc allocate;

	if (h->arena != NULL) {
		allocate = lua_getallocf(h->arena, &context);
		return allocate(context, block, 0, size);
	}
	free(block);
	return size > 0 ? malloc(size) : NULL;
}

void
vm_allow(struct vm *vm, size_t size)
{
	const struct settings *s = vm->worker->server->settings;

	if (!load_relaxed(&s->given[SETTING_script_memory]))
		vm->limit = MIN(vm->limit + 4 * size, 3 * load_relaxed(&s->script_memory));
}

/* What a script holds usually came in a reply, and often leaves in another one. */
static bool
container_holds(const struct vm *vm, size_t all_heaps)
{
	return all_heaps <= 2 * ALWAYS_GRANTED ||
	    container_holds_reply(vm->worker->store, 2 * (uint64_t)all_heaps);
}

void
vm_need(struct vm *vm, size_t n)
{
	size_t all_heaps;

	if (vm->is_in_cjson)
		return;
	if (n > vm->limit || vm->heap.size > vm->limit - n)
		vm_stop(vm, VM_OVER_LIMIT);
	if (vm->heap.size + n <= ALWAYS_GRANTED)
		return;
	all_heaps = load_relaxed(&scripts_of(vm->worker)->memory) + n;
	if (all_heaps > 4 * load_relaxed(&vm->worker->server->settings->script_memory) ||
	    !container_holds(vm, all_heaps))
		vm_stop(vm, VM_NO_MEMORY);
}

/* CHANGE wraps around for less. */
static void
account(struct vm *vm, size_t change)
{
	vm->heap.size += change;
	(void)add_relaxed(&scripts_of(vm->worker)->memory, change);
}

static void *
take_block(struct vm *vm, size_t size)
{
	struct heap_block *block;

	vm_need(vm, size);
	if ((block = ask_system(&vm->heap, NULL, sizeof(*block) + size)) == NULL)
		vm_stop(vm, VM_NO_MEMORY);
	LIST_INSERT_HEAD(&vm->heap.blocks, block, entry);
	account(vm, size);
	vm_spend(vm, size / HEAP_GRAIN);
	return block + 1;
}

static void *
take(struct vm *vm, size_t size)
{
	struct heap *h = &vm->heap;
	void **unused, *p;

	h->has_allocated = true;
	if (size > HEAP_SMALL_MAX)
		return take_block(vm, size);
	unused = &h->unused[size / HEAP_GRAIN];
	if ((p = *unused) != NULL) {
		*unused = *(void **)p;
		__builtin_prefetch(*unused, 1);
		return p;
	}
	if (h->rest_size < size) {
		h->rest = take_block(vm, SHARED_BLOCK);
		h->rest_size = SHARED_BLOCK;
	}
	h->rest_size -= size;
	return h->rest + h->rest_size;
}

static void
give_back(struct vm *vm, void *p, size_t size)
{
	if (size > HEAP_SMALL_MAX) {
		struct heap_block *block = (struct heap_block *)p - 1;

		LIST_REMOVE(block, entry);
		(void)ask_system(&vm->heap, block, 0);
		account(vm, -size);
	} else {
		*(void **)p = vm->heap.unused[size / HEAP_GRAIN];
		vm->heap.unused[size / HEAP_GRAIN] = p;
	}
}

static size_t
rounded(size_t size)
{
	return (size + HEAP_GRAIN - 1) / HEAP_GRAIN * HEAP_GRAIN;
}

void *
heap_resize(void *context, void *old, size_t old_size, size_t size)
{
	struct vm *vm = context;
	void *p = size > 0 ? take(vm, rounded(size)) : NULL;

	if (p != NULL && old != NULL)
		memcpy(p, old, size < old_size ? size : old_size);
	if (old != NULL && old_size > 0)
		give_back(vm, old, rounded(old_size));
	vm_spend(vm, 8);
	return p;
}

void
heap_fini(struct vm *vm)
{
	struct heap_block *block, *next;

	for (block = LIST_FIRST(&vm->heap.blocks); block != NULL; block = next) {
		next = LIST_NEXT(block, entry);
		(void)ask_system(&vm->heap, block, 0);
		progress_add(HEAP_SMALL_MAX);
	}
	account(vm, -vm->heap.size);
	if (vm->heap.arena != NULL)
		lua_close(vm->heap.arena);
}

char *
scratch_extend(struct vm *vm, size_t n)
{
	if (vm->scratch_len + n >= vm->scratch_size) {
		const size_t size = 2 * vm->scratch_len + n + HEAP_SMALL_MAX;

		vm->scratch = heap_resize(vm, vm->scratch, vm->scratch_size, size);
		vm->scratch_size = size;
	}
	vm_spend(vm, 4 + n / HEAP_GRAIN);
	vm->scratch_len += n;
	return vm->scratch + vm->scratch_len - n;
}
