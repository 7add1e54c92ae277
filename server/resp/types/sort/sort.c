/* server/resp/types/sort/sort.c: SORT and SORT_RO as a program.
 *
 *	measure --> read a batch --> look up BY --> sort --> skip --> look up GET --> reply, or store
 *	                 ^-------------------'                            ^---------------'
 *
 * Both patterns take one path: a stage *asks* for the value of a pattern for an element, look_up
 * fetches the keys that a batch of such questions needs, and each answer goes to a function.
 *
 * The program is a chain of *stages*. A stage sets the next one and returns true to go on at once. It
 * returns false when it has issued a command, or has ended the reply.
 */
#include <endian.h>
#include <errno.h>
#include <string.h>

#include "base/key_name.h"
#include "proto/resp/double.h"
#include "server/core/logins.h"
#include "server/resp/acl/acl.h"
#include "server/resp/program.h"
#include "server/resp/types/algebra/batch.h"
#include "server/resp/types/algebra/sorter.h"
#include "server/resp/types/sort/options.h"
#include "server/resp/types/transfer.h"

/* Work is counted in bytes, and an element as so many more. */
#define ELEMENT_WORK ((size_t)128)
#define TURN_WORK    (1024 * ELEMENT_WORK)

/* A batch of questions should have no more bytes, and neither should its answers. Their size shows only
 * afterwards, so batches begin small. */
#define BATCH_BYTES     ((size_t)256 << 10)
#define FIRST_QUESTIONS 16u

/* A LIMIT that ends within this part of the elements is worth a heap. */
#define LIMIT_PART 8u

struct sort;
typedef bool sort_stage(struct sort *s);

/* VALUE is NULL if there is none. False after an error reply. */
typedef bool sort_answer(struct sort *s, struct slice element, const struct slice *value);

struct question {
	struct slice element;
	const struct sort_pattern *pattern;
};

struct sort {
	struct program *program;
	struct sort_options options;
	sort_stage *stage;
	size_t work;              /* since the last yield */
	size_t replied, reserved; /* bytes of the reply; bytes that the budget knows of */

	uint32_t type, length; /* of the sorted key */
	uint32_t rank, end;    /* what is left to read */
	struct batch batch;

	/* Each element is counted, and followed by its counted text if it has_texts. Its offset is its id. */
	struct buffer records;
	struct sorter sorter;
	/* The complements of the lowest orders so far, up to the end of LIMIT. */
	struct heap lowest;

	struct buffer questions, key;
	size_t asked;     /* bytes of the questions */
	uint32_t most;    /* questions in a batch */
	uint32_t lookups; /* questions that need a key */
	sort_answer *answer;
	sort_stage *then; /* after the last answer */

	uint32_t skip, left;   /* sorted elements to drop; and to return after those */
	struct slice element;  /* that is being returned */
	size_t get;            /* its next pattern */
	uint64_t total;        /* values in the result */
	struct buffer entries; /* for the destination */
	struct slice unsent;   /* of ENTRIES */
};

static sort_stage read_elements, skip_elements, return_elements;

static bool
go(struct sort *s, sort_stage *stage)
{
	s->stage = stage;
	return true;
}

/* STAGE gets the result of the command that has been issued, unless that is an error. */
static bool
await(struct sort *s, sort_stage *stage)
{
	s->stage = stage;
	return false;
}

static bool
fail(const struct sort *s, struct slice error)
{
	program_clear_reply(s->program);
	resp_error(s->program->conn, "%.*s", (int)error.len, error.ptr);
	return false;
}

/* ---------------------------------------------------------------- looking up patterns */

/* A key that is too long cannot exist. */
static bool
needs_key(const struct question *q)
{
	return q->pattern->kind == SORT_KEY &&
	    q->pattern->prefix.len + q->element.len + q->pattern->suffix.len <= KEY_BYTES_MAX;
}

static size_t
question_count(const struct sort *s)
{
	return s->questions.len / sizeof(struct question);
}

static bool
may_ask(const struct sort *s)
{
	return question_count(s) < s->most && s->asked < BATCH_BYTES && !s->questions.failed;
}

static bool
answer_without_key(struct sort *s, const struct question *q)
{
	return s->answer(s, q->element, q->pattern->kind == SORT_ELEMENT ? &q->element : NULL);
}

/* ELEMENT must stay until s->answer has got it. False after an error reply. */
static bool
ask(struct sort *s, struct slice element, const struct sort_pattern *p)
{
	const struct question q = {element, p};

	if (question_count(s) == 0 && !needs_key(&q)) {
		s->work += ELEMENT_WORK / 2 + element.len;
		return answer_without_key(s, &q);
	}
	buffer_append(&s->questions, slice_of((const char *)&q, sizeof(q)));
	s->asked += element.len + p->prefix.len + p->suffix.len + p->field.len;
	return true;
}

/* A key of the wrong type has no value. */
static bool
answer_from_result(struct sort *s, struct slice element)
{
	struct resp_element e;

	(void)resp_take(&s->program->result, &e);
	if (e.type == '-' && !slice_is(e.text, RESP_WRONG_TYPE))
		return fail(s, e.text);
	return s->answer(s, element, e.type == '$' ? &e.text : NULL);
}

static bool
take_answers(struct sort *s)
{
	const struct question *all = (void *)s->questions.data;
	const size_t bytes = s->program->result.len;
	struct resp_element head;

	if (s->lookups > 1 && resp_take(&s->program->result, &head) && head.type == '-')
		return fail(s, head.text);
	for (size_t i = 0; i < question_count(s); i++) {
		const struct question *q = &all[i];

		if (needs_key(q) ? !answer_from_result(s, q->element) : !answer_without_key(s, q))
			return false;
	}
	if (bytes > BATCH_BYTES)
		s->most = (s->most + 1) / 2;
	else if (2 * s->most <= BATCH_MEMBERS)
		s->most *= 2;
	s->work += question_count(s) * ELEMENT_WORK + s->asked + bytes;
	s->questions.len = s->asked = s->lookups = 0;
	return go(s, s->then);
}

/* Valid until the next call. */
static struct slice
key_of(struct sort *s, const struct question *q)
{
	s->key.len = 0;
	buffer_append(&s->key, q->pattern->prefix);
	buffer_append(&s->key, q->element);
	buffer_append(&s->key, q->pattern->suffix);
	return buffer_bytes(&s->key);
}

/* Passes the answers to all questions to s->answer, and goes on with THEN. A command cannot be taken
 * back, so all keys are checked before its first word. */
static bool
look_up(struct sort *s, sort_stage *then)
{
	const struct question *all = (void *)s->questions.data;
	struct program *p = s->program;

	if (question_count(s) == 0)
		return go(s, then);
	s->then = then;
	for (size_t i = 0; i < question_count(s); i++) {
		if (!needs_key(&all[i]))
			continue;
		s->lookups++;
		if (!program_may_read(p, key_of(s, &all[i])))
			return false;
	}
	if (s->key.failed)
		return program_lack_memory(s->program);
	ASSERT(s->lookups > 0);
	program_word(p, SLICE_LITERAL("_lookup"));
	for (size_t i = 0; i < question_count(s); i++)
		if (needs_key(&all[i]))
			PROGRAM_CALL(p, key_of(s, &all[i]), all[i].pattern->field);
	return await(s, take_answers);
}

/* ---------------------------------------------------------------- the order */

/* Whether the elements are ordered by other strings than themselves. */
static bool
has_texts(const struct sort *s)
{
	return s->options.is_alpha && s->options.by.kind == SORT_KEY;
}

/* buffer_append_counted, for short elements. */
static void
add_element(struct sort *s, struct slice element)
{
	const uint32_t len = htole32((uint32_t)element.len);
	char *to = buffer_extend(&s->records, sizeof(len) + element.len);

	if (to != NULL)
		bytes_copy(mempcpy(to, &len, sizeof(len)), element.ptr, element.len);
}

static struct slice
element_at(const struct sort *s, size_t id)
{
	uint32_t len;

	memcpy(&len, s->records.data + id, sizeof(len));
	return slice_of(s->records.data + id + sizeof(len), le32toh(len));
}

/* What decides between equal orders. */
static struct slice
text_at(const struct sort *s, size_t id)
{
	const struct slice element = element_at(s, id);

	return has_texts(s) ? element_at(s, id + sizeof(uint32_t) + element.len) : element;
}

static bool
precedes(const void *context, size_t a, size_t b)
{
	const struct sort *s = context;
	const int order = zset_compare_members(text_at(s, a), text_at(s, b));

	return order == 0 ? a < b : (order > 0) == s->options.is_descending;
}

static uint64_t
order_of_text(struct slice text)
{
	uint64_t order = 0;

	if (text.len >= sizeof(order)) {
		memcpy(&order, text.ptr, sizeof(order));
		return be64toh(order);
	}
	for (size_t i = 0; i < text.len; i++)
		order |= (uint64_t)(unsigned char)text.ptr[i] << (56 - 8 * i);
	return order;
}

static bool
never_precedes(const void *context UNUSED, size_t a UNUSED, size_t b UNUSED)
{
	return false;
}

/* Whether so many elements have a lower ORDER that a small LIMIT cannot reach this one. */
static bool
is_beyond_limit(struct sort *s, uint64_t order)
{
	const uint32_t wanted = s->skip + s->left;

	if (wanted == 0 || wanted > s->length / LIMIT_PART || s->options.by.kind == SORT_NOTHING)
		return false;
	if (heap_count(&s->lowest) < wanted)
		heap_push(&s->lowest, ~order, 0);
	else if (~order < heap_first_order(&s->lowest))
		return true;
	else
		heap_replace_first(&s->lowest, ~order, 0);
	return false;
}

/* A sort_answer for BY. A missing number is 0, and a missing text comes before an empty one. */
static bool
weigh(struct sort *s, struct slice element, const struct slice *value)
{
	const size_t id = s->records.len;
	double score = 0;
	uint64_t order;

	errno = 0;
	if (s->options.by.kind == SORT_NOTHING)
		order = id;
	else if (s->options.is_alpha)
		order = value != NULL ? order_of_text(*value) : 0;
	else if (value == NULL || (resp_parse_double_bound(*value, &score) && errno != ERANGE))
		order = zset_order(score);
	else
		return fail(
		    s, SLICE_LITERAL("ERR One or more scores can't be converted into double"));
	if (s->options.is_descending)
		order = ~order;
	if (is_beyond_limit(s, order))
		return true;
	add_element(s, element);
	if (has_texts(s)) {
		const size_t begin = buffer_begin_counted(&s->records);

		if (value != NULL) {
			buffer_append(&s->records, SLICE_LITERAL("+"));
			buffer_append(&s->records, *value);
		}
		buffer_end_counted(&s->records, begin);
	}
	if (!s->records.failed)
		sorter_add(&s->sorter, order, id, s->records.len - id);
	return true;
}

static struct slice
pop_element(struct sort *s)
{
	const size_t id = sorter_take(&s->sorter);

	s->work += ELEMENT_WORK + text_at(s, id).len;
	return element_at(s, id);
}

/* ---------------------------------------------------------------- the result */

static bool
reply_value(struct sort *s, struct slice element UNUSED, const struct slice *value)
{
	if (value != NULL)
		resp_bulk(s->program->conn, *value);
	else
		resp_null(s->program->conn);
	s->replied += sizeof("$10\r\n\r\n") + (value != NULL ? value->len : 0);
	return true;
}

static bool
store_value(struct sort *s, struct slice element UNUSED, const struct slice *value)
{
	const struct slice none = SLICE_LITERAL("");

	structure_encode_entry(&s->entries, none, value != NULL ? *value : none, none);
	s->unsent = buffer_bytes(&s->entries);
	return true;
}

static bool
put(struct sort *s, struct transfer_put piece, sort_stage *then)
{
	const struct resp_call *call = s->program->call;

	if (piece.entries.len == 0)
		piece.entries = SLICE_LITERAL("");
	piece.type = STORE_LIST;
	piece.event = NOTIFY_SORTSTORE;
	transfer_put(s->program, call->argv[resp_key_index(call, 1)], &piece);
	return await(s, then);
}

static bool
reply_total(struct sort *s)
{
	resp_integer(s->program->conn, (int64_t)s->total);
	return false;
}

static bool
has_more(const struct sort *s)
{
	return s->left > 0 || s->get > 0;
}

static bool
store_entries(struct sort *s)
{
	struct slice piece = s->unsent, key, value;

	if (has_more(s) && s->entries.len < TRANSFER_PIECE)
		return go(s, return_elements);
	while (piece.len - s->unsent.len < TRANSFER_PIECE &&
	    structure_take_entry(&s->unsent, &key, &value))
		continue;
	piece.len -= s->unsent.len;
	if (s->unsent.len > 0)
		return put(s, (struct transfer_put){.entries = piece}, store_entries);
	s->entries.len = 0;
	return put(s, (struct transfer_put){.entries = piece, .is_last = !has_more(s)},
	    has_more(s) ? return_elements : reply_total);
}

static bool
return_elements(struct sort *s)
{
	if (!has_more(s))
		return s->options.stores && go(s, store_entries);
	s->answer = s->options.stores ? store_value : reply_value;
	while (has_more(s) && may_ask(s) && s->work < TURN_WORK) {
		if (s->get == 0) {
			s->element = pop_element(s);
			s->left--;
		}
		if (!ask(s, s->element, sort_get_at(&s->options, s->get)))
			return false;
		if (++s->get == sort_get_count(&s->options))
			s->get = 0;
	}
	return look_up(s, s->options.stores ? store_entries : return_elements);
}

static bool
skip_elements(struct sort *s)
{
	if (s->skip > 0 && s->left > 0) {
		s->skip--;
		(void)pop_element(s);
		return true;
	}
	s->total = (uint64_t)s->left * sort_get_count(&s->options);
	if (!s->options.stores)
		resp_array(s->program->conn, s->total);
	return go(s, return_elements);
}

/* ---------------------------------------------------------------- the sorted key */

/* Takes an integer or the head of an array off the result. */
static uint32_t
take_number(const struct sort *s)
{
	struct resp_element e;

	return resp_take(&s->program->result, &e) ? (uint32_t)e.number : 0;
}

/* A locked key can still be flushed or evicted. It then counts as empty. */
static bool
accept_batch(struct sort *s, uint32_t length)
{
	if (length == s->length && s->batch.next != s->batch.end)
		return go(s, read_elements);
	s->skip = s->left = 0;
	return go(s, skip_elements);
}

static bool
take_element(struct slice *batch, struct scored *m)
{
	return slice_take_counted(batch, &m->member);
}

static bool
take_batch(struct sort *s)
{
	struct resp_element e;
	uint32_t length;

	(void)take_number(s);
	(void)take_number(s);
	length = take_number(s);
	if (resp_take(&s->program->result, &e))
		batch_decode(&s->batch, e.text, take_element);
	return accept_batch(s, length);
}

static uint32_t
batch_size(const struct sort *s)
{
	return s->end - s->rank < BATCH_MEMBERS ? s->end - s->rank : BATCH_MEMBERS;
}

static void
batch_body(struct structure *key, void *context)
{
	struct sort *s = context;

	batch_read(&s->batch, key, false, s->rank, batch_size(s));
	(void)accept_batch(s, members_count(key));
}

/* Has BODY read the sorted key and set the next stage, or else has TAKE get the reply to _elements. */
static bool
read_key(struct sort *s, void (*body)(struct structure *key, void *context), sort_stage *take)
{
	struct local_read r = {.key = s->program->call->argv[1],
	    .types = TYPE_BIT(STORE_LIST) | TYPE_BIT(STORE_SET_TYPE) | TYPE_BIT(STORE_ZSET),
	    .body = body,
	    .context = s};

	if (local_read(s->program, &r))
		return r.result == STRUCTURE_OK;
	PROGRAM_CALL(s->program, SLICE_LITERAL("_elements"), r.key);
	program_integer(s->program, s->rank);
	program_integer(s->program, batch_size(s));
	return await(s, take);
}

static bool
read_elements(struct sort *s)
{
	struct batch *b = &s->batch;

	s->answer = weigh;
	for (; s->rank < s->end && b->next != b->end && may_ask(s); s->rank++, b->next++)
		if (!ask(s, b->next->scored.member, &s->options.by))
			return false;
	if (question_count(s) > 0 || s->questions.failed)
		return look_up(s, read_elements);
	if (s->rank < s->end)
		return read_key(s, batch_body, take_batch);
	sorter_close(&s->sorter);
	return go(s, skip_elements);
}

static uint32_t
clamp(int64_t n, uint32_t most)
{
	return n < 0 ? 0 : n < most ? (uint32_t)n : most;
}

/* The draft begins before any value is read, so that a later flush removes the result too. */
static bool
plan(struct sort *s)
{
	struct sort_options *o = &s->options;

	s->end = s->length;
	s->skip = clamp(o->offset, s->length);
	s->left = clamp(o->count < 0 ? INT64_MAX : o->count, s->length - s->skip);
	if (o->by.kind == SORT_NOTHING && s->type == STORE_SET_TYPE) {
		o->by.kind = SORT_ELEMENT;
		o->is_alpha = true;
	} else if (o->by.kind == SORT_NOTHING) {
		s->rank = o->is_descending ? s->length - s->skip - s->left : s->skip;
		s->end = s->rank + s->left;
		s->skip = 0;
	}
	if (o->stores)
		return put(s, (struct transfer_put){.is_first = true}, read_elements);
	return go(s, read_elements);
}

static bool
take_measure(struct sort *s)
{
	(void)take_number(s);
	s->type = take_number(s);
	s->length = take_number(s);
	return go(s, plan);
}

static void
measure_body(struct structure *key, void *context)
{
	struct sort *s = context;

	s->type = key->type;
	s->length = members_count(key);
	s->stage = plan;
}

/* In Redis' ACL rules, only a selector that reads all keys may look up others. Returns an error or NULL. */
static const char *
check_patterns(const struct sort_options *o, const struct resp_call *call, const struct user *user)
{
	const struct acl_request request = {.op = call->cmd->op,
	    .argc = call->argc,
	    .argv = call->argv,
	    .reads_any_key = true,
	    .db = resp_db(call->conn)};

	if (user == NULL || user->rules.len == 0 ||
	    resp_acl_check(user, &request).kind == AUTH_PERMITTED)
		return NULL;
	if (o->by.kind == SORT_KEY)
		return "ERR BY option of SORT denied due to insufficient ACL permissions.";
	if (o->has_get)
		return "ERR GET option of SORT denied due to insufficient ACL permissions.";
	return NULL;
}

static bool
start(struct sort *s)
{
	const char *error = sort_options_parse(&s->options, s->program->call);

	if (error == NULL)
		error = check_patterns(&s->options, s->program->call, conn_user(s->program->conn));
	sorter_begin(&s->sorter, precedes, s);
	return error != NULL ? fail(s, slice_of_string(error))
			     : read_key(s, measure_body, take_measure);
}

/* ---------------------------------------------------------------- the program */

static void
fini(void *state)
{
	struct sort *s = state;

	buffer_fini(&s->options.outputs);
	batch_fini(&s->batch);
	buffer_fini(&s->records);
	sorter_fini(&s->sorter);
	buffer_fini(&s->lowest.items);
	buffer_fini(&s->questions);
	buffer_fini(&s->key);
	buffer_fini(&s->entries);
}

/* False if it has replied with an error. */
static bool
check_memory(struct sort *s)
{
	const size_t bytes = s->options.outputs.len + batch_memory(&s->batch) + s->records.len +
	    s->sorter.all.items.len + s->lowest.items.len + s->entries.capacity + s->replied;
	const size_t before = s->reserved;

	if (s->options.outputs.failed || batch_has_failed(&s->batch) || s->records.failed ||
	    sorter_has_failed(&s->sorter) || s->questions.failed || s->entries.failed)
		return program_lack_memory(s->program);
	if (bytes <= before)
		return true;
	s->reserved = bytes + BATCH_MEMBERS * BATCH_MEMBER_BYTES;
	return program_reserve(s->program, s->reserved - before);
}

static void
resume(struct program *p, void *state)
{
	struct sort *s = state;

	s->program = p;
	if (s->stage != take_answers && program_passes_error(p))
		return;
	while (check_memory(s) && s->stage(s))
		if (s->work >= TURN_WORK) {
			s->work = 0;
			program_yield(p);
			return;
		}
}

void
resp_exec_sort(const struct resp_call *call)
{
	static const struct program_ops ops = {.resume = resume, .fini = fini};
	const struct sort s = {
	    .stage = start, .lowest.precedes = never_precedes, .most = FIRST_QUESTIONS};

	program_start(call, &ops, &s, sizeof(s));
}
