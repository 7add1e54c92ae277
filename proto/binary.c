/* proto/binary.c: see binary.h.
 *
 * The checks have memcached's order: the lengths against each other, the body against the highest limit, the length of
 * the key, then the grammar of the opcode. Only then is a byte behind the header read or waited for.
 *
 * binary_parse takes a whole request of a key alone itself, parse_keyed any other good request with a key. All others
 * take the general way.
 */
#include "proto/binary.h"

#include <endian.h>

#include "base/assert.h"
#include "base/atomics.h"

#define BODY_MAX      (1u << 30) /* bytes of extras, key and value */
#define MECHANISM_MAX 32u        /* bytes of the name of a SASL mechanism */

/* ---------------------------------------------------------------- tables */

enum {
	BINARY_QUIET = 1u,
	BINARY_WITH_KEY = 2u,
};

/* FLAGS_OP_<symbol>: the flags of the BINARY commands as constants. */
enum {
#define COMMAND_BINARY(op, name, arguments, grammar, executor, flags, ...) FLAGS_##op = (flags),
#include "proto/tbl/commands.h"
};

static const struct opcode_info {
	bool known;
	uint16_t op;
	uint8_t flags, extras;
	uint16_t command_flags; /* enum command_flag */
	bool key_alone;         /* a key, and neither extras nor a value */
} opcode_infos[256] = {
#define OPCODE(code, symbol, command, flags, extras)                                               \
	[code] = {true, OP_##command, flags, extras, FLAGS_OP_##command,                           \
	    (extras) == 0 && (FLAGS_OP_##command & (CMD_KEY | CMD_VALUE)) == CMD_KEY},
#include "proto/tbl/opcodes.h"
#undef OPCODE
};

struct slice
binary_status_text(uint16_t status)
{
	switch (status) {
#define STATUS(symbol, code, text)                                                                 \
	case code:                                                                                 \
		return SLICE_LITERAL(text);
#include "proto/tbl/statuses.h"
#undef STATUS
	default:
		return SLICE_LITERAL("");
	}
}

/* ---------------------------------------------------------------- the header */

struct header {
	uint16_t key_length;
	uint8_t extras_length;
	uint32_t body_length;
	uint32_t value_length;
};

static inline uint32_t
get_u32(const char *p)
{
	uint32_t v;

	memcpy(&v, p, 4);
	return be32toh(v);
}

static inline uint64_t
get_u64(const char *p)
{
	uint64_t v;

	memcpy(&v, p, 8);
	return be64toh(v);
}

static void
read_header(const char *p, struct header *header, struct command *command)
{
	header->key_length = (uint16_t)(get_u32(p) & 0xffff);
	header->extras_length = (uint8_t)p[4];
	header->body_length = get_u32(p + 8);
	command->binary.opcode = (uint8_t)p[1];
	command->binary.opaque = get_u32(p + 12);
	command->binary.with_key = false;
	command->binary.has_extras = header->extras_length > 0;
	command->cas = get_u64(p + 16);
}

/* ---------------------------------------------------------------- results */

/* Refuses the header with STATUS. The caller sets what else of the request is to be dropped. */
static enum parse_result
refuse(struct command *command, struct parse_error *error, uint16_t status)
{
	command->used = BINARY_HEADER_SIZE;
	*error = (struct parse_error){.reply = {"", 0}, .status = status};
	return PARSE_ERROR;
}

static enum parse_result
refuse_and_close(struct command *command, struct parse_error *error, uint16_t status)
{
	refuse(command, error, status);
	error->close = true;
	return PARSE_ERROR;
}

/* ---------------------------------------------------------------- parts of a request */

static bool
is_too_large(const struct header *header, const struct parse_limits *limits, uint32_t client_flags)
{
	uint64_t total = (uint64_t)limits->item_overhead + (client_flags != 0 ? 4 : 0) +
	    header->key_length + 1 + (uint64_t)header->value_length + 2;

	return total > limits->item_size_max;
}

/* Reads the extras at P. Their length says what they are. */
static void
read_extras(const char *p, const struct header *header, struct command *command)
{
	command->client_flags = 0;
	command->exptime = 0;
	switch (header->extras_length) {
	case 4:
		command->exptime = (int32_t)get_u32(p);
		break;
	case 8:
		command->client_flags = get_u32(p);
		command->exptime = (int32_t)get_u32(p + 4);
		break;
	case 20:
		command->delta = get_u64(p);
		command->initial = get_u64(p + 8);
		command->exptime = (int32_t)get_u32(p + 16);
		break;
	default:
		break;
	}
}

/* ---------------------------------------------------------------- requests with a value */

static enum parse_result
refuse_too_large(const struct header *header, struct command *command, struct parse_error *error)
{
	size_t used = command->used;

	refuse(command, error, BINARY_STATUS_E2BIG);
	command->used = used;
	error->swallow = header->value_length;
	error->drop_key = (command_infos[command->op].flags & CMD_SET) != 0;
	error->too_large = true;
	return PARSE_ERROR;
}

/* Takes the value behind the first command->used bytes of WINDOW. */
static enum parse_result
take_value(struct slice window, const struct header *header, const struct parse_limits *limits,
    struct command *command, struct parse_error *error)
{
	size_t head = command->used, size = header->value_length;

	command->size = header->value_length;
	if (is_too_large(header, limits, command->client_flags))
		return refuse_too_large(header, command, error);
	if (size > limits->inline_value_max)
		return PARSE_STREAM;
	if (window.len - head < size)
		return parse_need_more(command, head + size);
	command->value = slice_of(window.ptr + head, size);
	command->used = head + size;
	return PARSE_COMMAND;
}

/* ---------------------------------------------------------------- grammars */

/* A request of a known opcode whose lengths agree with each other. */
struct request {
	struct slice window;
	const struct parse_limits *limits;
	const struct opcode_info *info;
	struct header header;
};

/* Reads a request by one grammar of proto/tbl/commands.h. The caller has put the header into COMMAND. */
typedef enum parse_result request_parser(
    const struct request *request, struct command *command, struct parse_error *error);

/* Takes extras and key. False: the window ends before the value, and command->need is set. */
static bool
take_head(const struct request *request, struct command *command)
{
	const struct opcode_info *info = request->info;
	const struct header *header = &request->header;
	size_t head = BINARY_HEADER_SIZE + (size_t)header->extras_length + header->key_length;
	const char *extras = request->window.ptr + BINARY_HEADER_SIZE;

	ASSERT(header->key_length <= PROTO_KEY_MAX && header->body_length <= BODY_MAX);
	if (request->window.len < head) {
		parse_need_more(command, head);
		return false;
	}
	command->op = info->op;
	command->noreply = (info->flags & BINARY_QUIET) != 0;
	command->binary.with_key = (info->flags & BINARY_WITH_KEY) != 0;
	command->key = slice_of(extras + header->extras_length, header->key_length);
	command->used = head;
	read_extras(extras, header, command);
	return true;
}

/* Takes a request without a value, or refuses one that is not WELL_FORMED or has a value. */
static enum parse_result
parse_head(bool well_formed, const struct request *request, struct command *command,
    struct parse_error *error)
{
	if (!well_formed || request->header.value_length != 0)
		return refuse_and_close(command, error, BINARY_STATUS_EINVAL);
	return take_head(request, command) ? PARSE_COMMAND : PARSE_MORE;
}

static enum parse_result
parse_bare(const struct request *request, struct command *command, struct parse_error *error)
{
	const struct header *header = &request->header;

	return parse_head(
	    header->extras_length == 0 && header->key_length == 0, request, command, error);
}

static enum parse_result
parse_delay(const struct request *request, struct command *command, struct parse_error *error)
{
	const struct header *header = &request->header;
	bool well_formed =
	    header->key_length == 0 && (header->extras_length == 0 || header->extras_length == 4);

	return parse_head(well_formed, request, command, error);
}

static enum parse_result
parse_group(const struct request *request, struct command *command, struct parse_error *error)
{
	enum parse_result result =
	    parse_head(request->header.extras_length == 0, request, command, error);

	if (result == PARSE_COMMAND)
		command->rest = command->key;
	return result;
}

/* Whether REQUEST has a key, and extras as long as its opcode wants them. */
static bool
is_keyed(const struct request *request)
{
	return request->header.key_length > 0 &&
	    request->header.extras_length == request->info->extras;
}

static enum parse_result
parse_key(const struct request *request, struct command *command, struct parse_error *error)
{
	return parse_head(is_keyed(request), request, command, error);
}

static enum parse_result
parse_key_value(const struct request *request, struct command *command, struct parse_error *error)
{
	ASSERT((request->info->command_flags & CMD_VALUE) != 0);
	if (!is_keyed(request))
		return refuse_and_close(command, error, BINARY_STATUS_EINVAL);
	if (!take_head(request, command))
		return PARSE_MORE;
	return take_value(request->window, &request->header, request->limits, command, error);
}

static enum parse_result
parse_mechanisms(const struct request *request, struct command *command, struct parse_error *error)
{
	enum parse_result result = parse_bare(request, command, error);

	if (result == PARSE_COMMAND && !load_relaxed(&request->limits->sasl))
		return refuse(command, error, BINARY_STATUS_UNKNOWN_COMMAND);
	return result;
}

/* Returns the status with which SASL refuses REQUEST for its lengths; 0 = they are good. */
static uint16_t
credentials_status(const struct request *request)
{
	if (!load_relaxed(&request->limits->sasl))
		return BINARY_STATUS_UNKNOWN_COMMAND;
	if (request->header.key_length > MECHANISM_MAX)
		return BINARY_STATUS_EINVAL;
	return request->header.value_length > PROTO_SASL_MAX ? BINARY_STATUS_ENOMEM : 0;
}

static enum parse_result
parse_credentials(const struct request *request, struct command *command, struct parse_error *error)
{
	uint16_t status = credentials_status(request);
	size_t head, size = request->header.value_length;

	if (!is_keyed(request))
		return refuse_and_close(command, error, BINARY_STATUS_EINVAL);
	if (!take_head(request, command))
		return PARSE_MORE;
	head = command->used;
	if (status != 0) {
		refuse(command, error, status);
		command->used = head;
		error->swallow = size;
		return PARSE_ERROR;
	}
	if (request->window.len - head < size)
		return parse_need_more(command, head + size);
	command->size = request->header.value_length;
	command->value = slice_of(request->window.ptr + head, size);
	command->used = head + size;
	return PARSE_COMMAND;
}

static request_parser *const parsers[OP_COUNT] = {
#define COMMAND_BINARY(op, name, arguments, grammar, ...) [op] = parse_##grammar,
#include "proto/tbl/commands.h"
};

/* ---------------------------------------------------------------- the general way */

/* Parses any request, good or bad. */
static __attribute__((noinline)) enum parse_result
parse_general(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	struct request request = {.window = window, .limits = limits};
	struct header *header = &request.header;

	ASSERT(window.len > 0);
	if ((unsigned char)window.ptr[0] != PROTO_BINARY_MAGIC) {
		refuse_and_close(command, error, 0);
		command->used = 1;
		return PARSE_ERROR;
	}
	if (window.len < BINARY_HEADER_SIZE)
		return parse_need_more(command, BINARY_HEADER_SIZE);
	command->noreply = false;
	read_header(window.ptr, header, command);
	if ((uint32_t)header->key_length + header->extras_length > header->body_length)
		return refuse_and_close(command, error, BINARY_STATUS_UNKNOWN_COMMAND);
	if (header->body_length > BODY_MAX || header->key_length > PROTO_KEY_MAX)
		return refuse_and_close(command, error, BINARY_STATUS_EINVAL);
	header->value_length = header->body_length - header->key_length - header->extras_length;
	request.info = &opcode_infos[command->binary.opcode];
	if (!request.info->known) {
		refuse(command, error, BINARY_STATUS_UNKNOWN_COMMAND);
		error->swallow = header->body_length;
		return PARSE_ERROR;
	}
	return parsers[request.info->op](&request, command, error);
}

/* ---------------------------------------------------------------- the fast way */

/* Puts the header at P and the key behind it into COMMAND. FIRST and SECOND are the first 16 bytes of the header, whose
 * lengths the caller has checked. The caller then reads the extras. */
static ALWAYS_INLINE void
take_request(const char *p, const struct opcode_info *info, uint64_t first, uint64_t second,
    struct command *command)
{
	size_t key_length = (uint16_t)(first >> 32);
	size_t before = BINARY_HEADER_SIZE + (size_t)info->extras;

	command->op = info->op;
	command->noreply = (info->flags & BINARY_QUIET) != 0;
	command->used = before + key_length;
	command->exptime = 0;
	command->client_flags = 0;
	command->key = slice_of(p + before, key_length);
	command->cas = get_u64(p + 16);
	command->binary.opaque = (uint32_t)second;
	command->binary.opcode = (uint8_t)(first >> 48);
	command->binary.with_key = (info->flags & BINARY_WITH_KEY) != 0;
	command->binary.has_extras = info->extras > 0;
}

/* Parses a request whose header is whole. One without a key, or with any fault, takes the general way. */
static __attribute__((noinline)) enum parse_result
parse_keyed(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	uint64_t first = get_u64(window.ptr), second = get_u64(window.ptr + 8);
	const struct opcode_info *info = &opcode_infos[first >> 48 & 0xff];
	struct header header = {
	    .key_length = (uint16_t)(first >> 32),
	    .extras_length = (uint8_t)(first >> 24),
	    .body_length = (uint32_t)(second >> 32),
	};
	size_t front = (size_t)header.extras_length + header.key_length;

	if (unlikely(first >> 56 != PROTO_BINARY_MAGIC || header.extras_length != info->extras ||
		(info->command_flags & CMD_KEY) == 0 || header.key_length - 1u >= PROTO_KEY_MAX ||
		header.body_length > BODY_MAX || window.len - BINARY_HEADER_SIZE < front ||
		header.body_length < front))
		return parse_general(window, limits, command, error);
	header.value_length = (uint32_t)(header.body_length - front);
	take_request(window.ptr, info, first, second, command);
	if (header.extras_length > 0)
		read_extras(window.ptr + BINARY_HEADER_SIZE, &header, command);
	if ((info->command_flags & CMD_VALUE) != 0)
		return take_value(window, &header, limits, command, error);
	if (unlikely(header.value_length > 0))
		return parse_general(window, limits, command, error);
	return PARSE_COMMAND;
}

enum parse_result
binary_parse(struct slice window, const struct parse_limits *limits, struct command *command,
    struct parse_error *error)
{
	const struct opcode_info *info;
	uint64_t first, second;
	unsigned length;

	if (unlikely(window.len < BINARY_HEADER_SIZE))
		return parse_general(window, limits, command, error);
	first = get_u64(window.ptr);
	second = get_u64(window.ptr + 8);
	info = &opcode_infos[first >> 48 & 0xff];
	length = (uint16_t)(first >> 32);
	if (first >> 56 != PROTO_BINARY_MAGIC || (uint8_t)(first >> 24) != 0 || !info->key_alone ||
	    second >> 32 != length || length - 1 >= PROTO_KEY_MAX ||
	    window.len - BINARY_HEADER_SIZE < length)
		return parse_keyed(window, limits, command, error);
	take_request(window.ptr, info, first, second, command);
	return PARSE_COMMAND;
}
