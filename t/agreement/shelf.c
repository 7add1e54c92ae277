/* t/agreement/shelf.c: see shelf.h. */
#include "t/agreement/shelf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

/* ---------------------------------------------------------------- keys */

struct shelf_value *
shelf_find(struct shelf *s, const char *key)
{
	struct shelf_value *free = NULL;

	for (unsigned i = 0; i < SHELF_KEYS; i++) {
		if (strcmp(s->values[i].key, key) == 0)
			return &s->values[i];
		if (free == NULL && s->values[i].revision == 0)
			free = &s->values[i];
	}
	ASSERT(free != NULL);
	(void)snprintf(free->key, sizeof(free->key), "%s", key);
	return free;
}

/* VALUE with a pointer that is NULL deletes the key. */
static void
put(struct shelf *s, const char *key, struct slice value)
{
	struct shelf_value *v = shelf_find(s, key);

	free(v->value);
	v->value = NULL;
	v->revision = value.ptr == NULL ? 0 : s->revision;
	v->size = value.len;
	s->changes += strcmp(key, "map") == 0;
	if (value.ptr == NULL)
		return;
	v->value = malloc(value.len + 1);
	ASSERT(v->value != NULL);
	memcpy(v->value, value.ptr, value.len);
}

void
shelf_write(struct shelf *s, const char *key, struct slice value)
{
	s->revision++;
	put(s, key, value);
}

void
shelf_clear(struct shelf *s)
{
	for (unsigned i = 0; i < SHELF_KEYS; i++)
		free(s->values[i].value);
	memset(s->values, 0, sizeof(s->values));
	while (s->calls != NULL) {
		struct shelf_call *c = s->calls;

		s->calls = c->next;
		shelf_call_free(&c);
	}
}

/* ---------------------------------------------------------------- calls */

static void
post(struct shelf *s, struct shelf_call *call, uint64_t due)
{
	struct shelf_call **at = &s->calls;

	call->due = due;
	while (*at != NULL && (*at)->due <= due)
		at = &(*at)->next;
	call->next = *at;
	*at = call;
}

void
shelf_call_free(struct shelf_call **call)
{
	free((*call)->answer);
	free((*call)->bytes);
	free(*call);
	*call = NULL;
}

void
shelf_send(struct shelf *s, const struct registry_request *request, unsigned node, uint64_t number,
    uint64_t due)
{
	struct shelf_call *c = calloc(1, sizeof(*c));
	size_t size = 1, at = 0;

	ASSERT(c != NULL);
	c->node = node;
	c->number = number;
	c->request = *request;
	for (unsigned i = 0; i < request->write_count; i++)
		size += request->writes[i].value.len;
	c->bytes = malloc(size);
	ASSERT(c->bytes != NULL);
	for (unsigned i = 0; i < request->write_count; i++) {
		struct slice *value = &c->request.writes[i].value;

		if (value->ptr == NULL)
			continue;
		memcpy(c->bytes + at, value->ptr, value->len);
		value->ptr = c->bytes + at;
		at += value->len;
	}
	post(s, c, due);
}

struct shelf_call *
shelf_next(struct shelf *s, uint64_t now)
{
	struct shelf_call *c = s->calls;

	if (c == NULL || c->due > now)
		return NULL;
	s->calls = c->next;
	return c;
}

static struct registry_entry
entry_of(const struct shelf_value *v)
{
	struct registry_entry e = {.revision = v->revision, .value = slice_of(v->value, v->size)};

	memcpy(e.key, v->key, sizeof(e.key));
	return e;
}

/* Values are those of the shelf: they are copied when all are known. */
static void
copy_values(struct shelf_call *c)
{
	struct registry_answer *a = c->answer;
	size_t size = 1 + a->fetched.value.len, at = 0;
	char *bytes;

	for (unsigned i = 0; i < a->entry_count; i++)
		size += a->entries[i].value.len;
	bytes = malloc(size);
	ASSERT(bytes != NULL);
	for (unsigned i = 0; i <= a->entry_count; i++) {
		struct slice *value =
		    i == a->entry_count ? &a->fetched.value : &a->entries[i].value;

		if (value->len > 0)
			memcpy(bytes + at, value->ptr, value->len);
		value->ptr = bytes + at;
		at += value->len;
	}
	free(c->bytes);
	c->bytes = bytes;
}

static bool
holds(const struct registry_check *check, const struct shelf_value *v)
{
	if (check->value[0] == '\0')
		return v->revision == check->revision;
	return slice_equal(slice_of(v->value, v->size), slice_of_string(check->value));
}

void
shelf_answer(struct shelf *s, struct shelf_call *c, uint64_t due)
{
	const struct registry_request *r = &c->request;
	struct registry_answer *a = calloc(1, sizeof(*a));
	bool done = true;

	ASSERT(a != NULL && !c->answered);
	for (unsigned i = 0; i < r->check_count; i++)
		done &= holds(&r->checks[i], shelf_find(s, r->checks[i].key));
	if (done && r->write_count > 0)
		s->revision++;
	for (unsigned i = 0; done && i < r->write_count; i++)
		put(s, r->writes[i].key, r->writes[i].value);
	if (due == 0) {
		free(a);
		shelf_call_free(&c);
		return;
	}
	a->store = s->number;
	a->revision = s->revision;
	a->done = done;
	if (!done && r->fetches[0] != '\0')
		a->fetched = entry_of(shelf_find(s, r->fetches));
	for (unsigned i = 0; r->reads[0] != '\0' && i < SHELF_KEYS; i++)
		if (s->values[i].revision != 0 &&
		    strncmp(s->values[i].key, r->reads, strlen(r->reads)) == 0)
			a->entries[a->entry_count++] = entry_of(&s->values[i]);
	c->answer = a;
	c->answered = true;
	copy_values(c);
	post(s, c, due);
}
