/* proto/command.h: what the parsers of all protocols make of bytes.
 *
 * A parser is a pure function of a window: the bytes that came and are not done with. It looks at the first command of
 * the window and says that the command is whole, that the window must grow first, or that the command is bad, and how
 * many bytes are done with. Parsers see no socket, no store, no clock and no thread. The slices of a command point into
 * the window, or into the command itself, and are valid as long as those.
 *
 * A parser writes only the fields that the command has; all others keep what an earlier command left there. Each field
 * below says for which commands it is set.
 */
#ifndef PROTO_COMMAND_H
#define PROTO_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

#define PROTO_KEY_MAX    250u
#define PROTO_PREFIX_MAX 200u /* of flush_prefix */
#define PROTO_OPAQUE_MAX 31u
#define PROTO_LINE_MAX                                                                             \
	2048u /* bytes without a line end that a text window may hold; get and gets: any number */
#define PROTO_LINE_WHOLE                                                                           \
	16384u /* bytes of a line whose end is in the window; get and gets: any number */
#define PROTO_SHORT_REPLY_MAX                                                                      \
	1056u /* bytes that a command with CMD_REPLICAS reserves for its reply */
#define PROTO_VALUE_MAX 2147483645u
#define PROTO_SASL_MAX  16384u /* bytes of a SASL message, or of "user password" with -Y */

/* Nodes send each other these numbers, so a new protocol goes last. */
enum protocol {
	PROTOCOL_UNKNOWN,
	PROTOCOL_TEXT,
	PROTOCOL_BINARY,
	PROTOCOL_REST,
	PROTOCOL_RESP,
	PROTOCOLS
};
#define PROTOCOL_FIRST PROTOCOL_TEXT

/* A connection whose first byte is this one speaks the binary protocol, any other the text protocols. */
#define PROTO_BINARY_MAGIC 0x80u

/* OP_COUNT also stands for an unknown command. The opcodes of RESP follow it (proto/resp/table.h). */
enum opcode {
#define COMMAND(symbol, ...) OP_##symbol,
#include "proto/tbl/commands.h"
	OP_COUNT
};

_Static_assert(OP_GET == 0 && OP_GETS == 1 && OP_GAT == 2 && OP_GATS == 3, "nodes exchange these");

/* What a command has, and what it does. */
enum command_flag {
	CMD_READ = 1u << 0,            /* looks items up */
	CMD_WRITE = 1u << 1,           /* may change items */
	CMD_KEY = 1u << 2,             /* has one key */
	CMD_KEYS = 1u << 3,            /* has one key or more: see proto_token_next */
	CMD_VALUE = 1u << 4,           /* has a data block */
	CMD_ADMIN = 1u << 5,           /* changes or watches the server itself, and is audited */
	CMD_UNAUTHENTICATED = 1u << 6, /* allowed before authentication */
	CMD_DEBUG = 1u << 7,           /* only where configured with --enable-debug-commands */
	CMD_UNPADDED = 1u << 8,        /* ADMIN: takes no blank in front and no noreply */
	CMD_SET = 1u << 9,             /* where its value is refused, what was there is removed */
	CMD_REPLICAS = 1u << 10,       /* can ask to wait for replicas */
	CMD_FENCE = 1u << 11,          /* only marks a place in a pipeline */
	CMD_STATS = 1u << 12,          /* reports statistics */
	CMD_ENDLESS = 1u << 13,        /* its reply never ends */
	CMD_UNFORWARDED = 1u << 14,    /* only the key's primary accepts it */
	CMD_UNBATCHED = 1u << 15,      /* always ends its batch, so parsing ahead would be wasted */
};

enum surface {
	SURFACE_CLASSIC,
	SURFACE_META,
	SURFACE_ADMIN,
	SURFACE_BINARY,
	SURFACE_REST,
	SURFACE_RESP
};

struct command_info {
	const char *symbol, *name, *arguments, *help;
	uint16_t flags;  /* enum command_flag */
	uint8_t surface; /* enum surface */
};

/* The rows of all tables, by opcode. */
extern const struct command_info command_infos[];

/* What a parser says of the first command of its window.
 *
 * PARSE_STREAM: command.used counts the bytes in front of the value; command.size bytes of value follow in the stream,
 * and, in text, "\r\n", which the caller checks. Where the caller finds two other bytes, it drops them, stores nothing
 * and answers REPLY_BAD_DATA_CHUNK; noreply hides that answer, but for OP_MS. */
enum parse_result {
	PARSE_COMMAND, /* it is whole: used counts its value, too */
	PARSE_STREAM,  /* its value is longer than limits.inline_value_max */
	PARSE_MORE,    /* the window ends within it: used is 0, need is set */
	PARSE_ERROR,   /* it is bad: struct parse_error says what to do */
};

/* The settings that the parsers need. An item is too large where item_overhead, its key and its value are more than
 * item_size_max. */
struct parse_limits {
	uint64_t item_size_max;    /* -I: bytes */
	uint32_t item_overhead;    /* bytes of memcached's item header: 56, or 48 with -C */
	uint32_t inline_value_max; /* bytes; longer values are streamed */
	bool strict; /* hang up after an error that leaves a data block of unknown length */
	bool sasl;   /* -S; without it the SASL opcodes are unknown */
};

/* What the caller does about a bad command.
 *
 * Text: it answers reply, a whole line in static storage; where that is empty, nothing. Binary: it answers status with
 * reply_binary_status; where that is 0, nothing. While authentication (-S) is still due, the caller looks at
 * command.binary.opcode before status. */
struct parse_error {
	struct slice reply;
	uint64_t swallow; /* bytes to drop behind command.used: the data block */
	uint16_t status;
	bool silent;    /* answer nothing: the command has a noreply that memcached obeys here */
	bool close;     /* hang up after the answer */
	bool drop_key;  /* delete command.key: a set that is too large does that */
	bool too_large; /* the value is too large; command.op and key are set */
	bool oversized; /* the request itself exceeds a limit, and more of it may be arriving */
};

/* The bit of meta flag C ('A' to 'z') in meta_request.flags. */
#define META_FLAG(c) (UINT64_C(1) << ((c) - 'A'))

/* What a meta command asks for, beside its key. Flags, tokens, wire_key and mode are always set, the others where the
 * flag of the comment is there. */
struct meta_request {
	uint64_t flags;                /* META_FLAG of each flag seen */
	struct slice tokens;           /* the flags as they came: answers keep their order */
	struct slice wire_key;         /* the key as it came (base64 with b) */
	uint64_t compare_cas;          /* C */
	uint64_t explicit_cas;         /* E */
	uint64_t initial;              /* J; 0 without it. restore: p */
	uint64_t delta;                /* D; 1 without it. restore: o */
	int32_t ttl;                   /* T */
	int32_t vivify_ttl;            /* N */
	int32_t recache_ttl;           /* R */
	char mode;                     /* ms: S A R P E; ma: I D; the defaults are S and I */
	char key_bytes[PROTO_KEY_MAX]; /* the decoded key with b */
};

/* The header of a binary request, in host order. */
struct binary_request {
	uint32_t opaque;
	uint8_t opcode;  /* as it came */
	bool with_key;   /* GETK, GETKQ, GATK, GATKQ: the answer has the key */
	bool has_extras; /* FLUSH: the request has an exptime */
};

#define ADMIN_WORDS_MAX 22

/* The streams of "watch". */
enum watch_stream {
#define WATCH(symbol, name) WATCH_##symbol,
#include "proto/tbl/watches.h"
#undef WATCH
	WATCH_COUNT
};

enum shutdown_mode { SHUTDOWN_NOW, SHUTDOWN_GRACEFUL, SHUTDOWN_UNKNOWN };

/* "slabs automove" with ratio, freeratio or window and a number. */
#define AUTOMOVE_TUNING 3

/* The arguments of an administration command: words has those behind the name, 22 at most (memcached ignores the rest),
 * and numbers what they mean:
 *
 *	VERBOSITY, CACHE_MEMLIMIT, CRAWLER_TOCRAWL, CRAWLER_SLEEP    numbers[0]
 *	SLABS_REASSIGN    source and target: any 32-bit integers, the store knows which of them are classes
 *	SLABS_AUTOMOVE    numbers[0]: 0, 1, 2, or AUTOMOVE_TUNING
 *	LRU_TEMP_TTL      numbers[0]: seconds, negative = off
 *	SHUTDOWN          numbers[0]: enum shutdown_mode; the server first looks whether it allows the command at all
 *	WATCH             numbers[0]: 1 << enum watch_stream of each; 0 = a word is unknown: REPLY_ERROR
 *	DEBUGTIME         words[0] is "p" or "r", or numbers[0] are seconds to add
 *	WAIT              numbers[0]: replicas; numbers[1]: milliseconds
 *	READ_FROM         numbers[0]: 1 with "primary", 0 with "any"
 *	BACKUP            numbers[0]: enum backup_form
 *	CRAWLER_CRAWL, CRAWLER_METADUMP, CRAWLER_MGDUMP    words[0], as it came
 */
struct admin_request {
	int64_t numbers[2];
	uint8_t count;
	struct slice words[ADMIN_WORDS_MAX];
};

struct resp_call;

#define RESP_KEPT_WORDS 8u

/* A Redis command (proto/resp/parse.h). */
struct resp_request {
	struct slice bytes; /* as the client sent it */
	uint32_t argc;      /* with the name */
	uint16_t named;     /* its row, also if op is OP_RESP_INVALID; or RESP_OP_NONE */

	/* The first arguments of an array. An inline command has none here. */
	uint16_t kept;
	struct slice words[RESP_KEPT_WORDS];

	/* The server sets these. */
	bool prefetched;               /* its member has been fetched into the CPU's cache */
	bool queued;                   /* it is inside MULTI, and touches no key yet */
	bool keyless;                  /* its row has CMD_KEY, but these arguments name no key */
	bool is_last;                  /* no input had arrived behind it */
	const struct resp_call *call;  /* while the command runs */
	char key_bytes[PROTO_KEY_MAX]; /* command.key, if it differs from the client's key */
};

enum backup_form { BACKUP_FORM_PLAIN, BACKUP_FORM_DONE, BACKUP_FORM_MOMENT, BACKUP_FORM_PROBE };

/* A command. Its exptime is as it came: relative, absolute or negative. It is set for storage commands, touch, gat,
 * gats, flush_all (0 without a delay), binary incr and decr (-1 = do not create), and for all of META: the time of T,
 * or that of N where an ms may create by appending, or 0. */
struct command {
	uint16_t op;  /* enum opcode; always */
	bool noreply; /* noreply, q or a quiet opcode; always, but for PARSE_ERROR and PARSE_MORE */
	size_t used;  /* bytes of the window that are done with; always */
	size_t need;  /* PARSE_MORE: bytes of the window to retry with; 0 = one '\n' more */
	int32_t exptime;
	uint32_t client_flags; /* CMD_VALUE, META (0 without F) */
	uint32_t size;         /* CMD_VALUE: bytes of the value */
	struct slice key;      /* the (first) key or the prefix; binary: empty without a key */
	struct slice
	    rest; /* CMD_KEYS: the line behind KEY; ADMIN: behind the first word; STAT: KEY */
	struct slice value; /* CMD_VALUE, SASL: the value; not after PARSE_STREAM */
	uint64_t cas;       /* cas, binary: the CAS token to compare with; binary: 0 = none */
	uint64_t delta;     /* incr, decr */
	uint64_t initial;   /* binary incr, decr */
	union {
		struct meta_request meta;     /* META, REST */
		struct binary_request binary; /* BINARY */
		struct resp_request resp;     /* RESP */
		struct admin_request admin;   /* ADMIN; not VERSION, STATS, FLUSH_ALL, QUIT */
	};
};

/* Whether the item of CMD, which has a value, would exceed -I. */
static inline bool
command_is_too_large(const struct command *cmd, const struct parse_limits *limits)
{
	return (uint64_t)limits->item_overhead + (cmd->client_flags != 0 ? 4 : 0) + cmd->key.len +
	    1 + cmd->size + 2 >
	    limits->item_size_max;
}

/* Whether CMD changes no item. An mg may, but does so only where its flags ask for it. */
bool command_only_reads(const struct command *cmd);

/* Whether CMD is an mg that changes nothing unless it wins. */
static inline bool
command_only_wins(const struct command *cmd)
{
	return cmd->op == OP_MG && !(cmd->meta.flags & META_FLAG('T'));
}

/* Whether the read OP may give another reply each time. */
bool command_is_random(unsigned op);

/* What remains of a command for a reply that is written later. */
struct reply_to {
	struct binary_request binary; /* BINARY */
	uint16_t op;                  /* enum opcode */
	bool noreply;
};

/* For parsers: the window ends within COMMAND. See command.need. */
static inline enum parse_result
parse_need_more(struct command *command, size_t need)
{
	command->used = 0;
	command->need = need;
	return PARSE_MORE;
}

static inline struct reply_to
command_reply_to(const struct command *cmd)
{
	return (struct reply_to){cmd->binary, cmd->op, cmd->noreply};
}

/* Takes the next word off REST into *WORD; only blanks split words. False: there are no more. In the rest of a CMD_KEYS
 * command every word is a key of 1 to PROTO_KEY_MAX bytes. */
bool proto_token_next(struct slice *rest, struct slice *word);

/* Takes up to MAX words, at least 1, off REST into WORDS, faster than one by one; returns how many. Fewer than MAX:
 * there are no more. */
unsigned proto_tokens_next(struct slice *rest, struct slice *words, unsigned max);

#endif
