/* server/core/container.h: keeps the server within the memory limit of its cgroup.
 *
 * The operator *configures* a limit for items, and the store gets the limit *in effect*. The two
 * differ only in a standalone server that was started as redis-server, because only its settings
 * were written for a program that needs less memory beside its items:
 *
 *	without maxmemory, it has the largest limit that fits the cgroup
 *	if every pool may evict any item, it has at most the limit that fits
 *
 * Any other server that does not fit keeps its limit, and warns. The result depends only on the
 * present settings and the present cgroup, so a restart gives the same limit.
 *
 * settings.memory_limit is the limit in effect. Any thread. The servers of unit tests have no
 * container, so container_lift, container_review and container_stats accept NULL. */
#ifndef SERVER_CORE_CONTAINER_H
#define SERVER_CORE_CONTAINER_H

#include <stdbool.h>
#include <stdint.h>

struct container;
struct settings;
struct store;

/* In bytes. */
struct container_stats {
	uint64_t memory;     /* the cgroup's limit, or 0 if there is none */
	uint64_t needed;     /* by a full server with the limit in effect */
	uint64_t configured; /* the limit for items that the operator has chosen, or its default */
};

/* Puts a limit into effect in S, before anything is sized by it. S must outlive the result, which is
 * NULL if memory is out. KEEPS_ITEMS is what store_keeps_items will say. It logs nothing. */
struct container *container_new(struct settings *s, bool is_redis, bool keeps_items);
void container_free(struct container **c);

/* Logs what container_new has found, if the operator should know. */
void container_log(struct container *c);

/* Must precede the four functions below, which need the store. */
void container_attach(struct container *c, struct store *st);

/* Another process needs BYTES of the container until the next call. The items make room. */
void container_lend(struct container *c, uint64_t bytes);

/* Configures the limit. False, and nothing is changed, if the store refuses the limit in effect. */
bool container_configure(struct container *c, uint64_t bytes);

/* Returns to having no maxmemory. False, and nothing is changed, if the limit would then not follow
 * a cgroup. */
bool container_lift(struct container *c);

/* Follows a change of the policies or of the cgroup's limit. It reads a few files of the kernel. */
void container_review(struct container *c);

struct container_stats container_stats(struct container *c);

/* Whether a budget for clients (peak_memory_budget) has room beyond the HELD bytes. In a container,
 * it is at most a part of the memory that ST has left, so it shrinks as the store fills. */
bool container_has_budget(struct store *st, uint64_t held);

/* Whether buffers of BYTES fit into all the memory that ST has left. */
bool container_holds_buffers(struct store *st, uint64_t bytes);

/* One reply may overdraw a budget by any size, but only if the container has room for its copies. */
bool container_holds_reply(struct store *st, uint64_t bytes);

#endif
