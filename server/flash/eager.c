/* server/flash/eager.c: for tests: moves every string out as soon as no command uses it.
 *
 * Any test then shows whether its commands load the values that they need. */
#include "server/flash/impl.h"

void
eager_note(struct flash *f, struct slice name)
{
	lock_take(&f->eager_lock);
	key_list_add(&f->eager_keys, name);
	lock_release(&f->eager_lock);
}

static void
assert_no_value_was_lacking(const struct flash *f)
{
	ASSERT(store_flash_stats(f->store).evictions[FLASH_EVICTED_UNEXPECTED] == 0);
}

void
eager_observe(void *flash, const struct store_mutation *m)
{
	assert_no_value_was_lacking(flash);
	if (m->event == STORE_EVENT_SET && m->view->type == STORE_STRING)
		eager_note(flash, slice_of(m->key->data, m->key->len));
}

/* A value that is in use, or that the buffer might refuse, waits for the next call. A script can
 * write one locked key thousands of times, so repeats are dropped. */
void
flash_move_eagerly(struct worker *w)
{
	struct flash *f = w->server->flash;
	struct key_list keys;
	struct slice name;
	uint64_t last = 0;

	if (!f->options.is_eager || flash_is_busy(f))
		return;
	assert_no_value_was_lacking(f);
	lock_take(&f->eager_lock);
	keys = f->eager_keys;
	f->eager_keys = (struct key_list){0};
	lock_release(&f->eager_lock);
	while (key_list_take(&keys, &name)) {
		const struct store_key key = store_key(w->store, name.ptr, name.len);

		if (key.hash != last && (flash_is_busy(f) || !store_move_out(w->store, &key)))
			eager_note(f, name);
		last = key.hash;
	}
	key_list_fini(&keys);
}
