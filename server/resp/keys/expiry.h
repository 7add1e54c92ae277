/* server/resp/keys/expiry.h: expiry times in the arguments of commands. */
#ifndef SERVER_RESP_KEYS_EXPIRY_H
#define SERVER_RESP_KEYS_EXPIRY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/slice.h"
#include "server/resp/call.h"

struct target;

/* A deadline is a time in milliseconds on the store's clock, or one of these. */
#define DEADLINE_NEVER UINT64_C(0)
#define DEADLINE_PAST  UINT64_C(1)

/* The options of SET and GETEX that concern the expiry. They exclude each other. */
enum expiry_form {
	EXPIRY_NONE,
	EXPIRY_EX,
	EXPIRY_PX,
	EXPIRY_EXAT,
	EXPIRY_PXAT,
	EXPIRY_KEEPTTL,
	EXPIRY_PERSIST,
};

extern const char *const expiry_form_names[];

struct expiry_option {
	enum expiry_form form;
	struct slice time; /* for EX, PX, EXAT and PXAT */
};

/* Reads the option at argv[*I] into OPTION, and moves *I to its last word. WORD is the form without
 * a time that the command accepts. False for a syntax error; it does not reply. */
bool expiry_option_take(
    const struct resp_call *call, uint32_t *i, enum expiry_form word, struct expiry_option *option);

/* The deadline that OPTION specifies; DEADLINE_NEVER if it has no time. False after an error reply. */
bool expiry_option_deadline(
    const struct resp_call *call, const struct expiry_option *option, uint64_t *deadline);

/* The same as a Unix time in milliseconds, for the fields of a hash. A time of 0 is in the past. */
bool expiry_option_unix_ms(
    const struct resp_call *call, const struct expiry_option *option, uint64_t *unix_ms);

/* The Unix time in milliseconds at w->now_ms. */
uint64_t expiry_unix_now(const struct worker *w);

/* Reads NX, XX, GT and LT from argv[3] up to argv[END]. False after an error reply. */
bool expiry_parse_conditions(const struct resp_call *call, uint32_t end, unsigned *conditions);

/* Whether those CONDITIONS let DEADLINE replace PRESENT. */
bool expiry_is_allowed(unsigned conditions, uint64_t present, uint64_t deadline);

/* The deadline at a Unix time in milliseconds, and the one that is MS from now. */
uint64_t deadline_at(const struct worker *w, int64_t unix_ms);
uint64_t deadline_in(const struct worker *w, uint64_t ms);

/* Applies the default TTL and the jitter of T's pool to DEADLINE, which a client gave in FORM. */
uint64_t deadline_in_pool(const struct target *t, enum expiry_form form, uint64_t deadline);

/* The milliseconds until DEADLINE, or 0 if it has passed. */
uint64_t deadline_left(const struct worker *w, uint64_t deadline);

#endif
