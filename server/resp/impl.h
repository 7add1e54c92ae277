/* server/resp/impl.h: between the files that take a Redis command from the input to its executor.
 * The worker that owns the connection calls all functions. */
#ifndef SERVER_RESP_IMPL_H
#define SERVER_RESP_IMPL_H

#include "server/command/command.h"
#include "server/core/protocol.h"
#include "server/resp/call.h"

/* The long command that C was receiving, if any, is whole or is given up. */
static inline void
resp_upload_end(struct conn *c)
{
	if (likely(c->session->upload.conn == NULL))
		return;
	uploads_leave(c, &c->session->upload);
	c->session->upload.conn = NULL;
	c->session->cramped_since = 0;
}

/* ---------------------------------------------------------------- fast.c */

/* protocol_ops.fast_path. */
bool resp_fast_path(struct conn *c, struct slice *input);

/* protocol_ops.plan_keys. */
void resp_plan_keys(const struct conn *c, struct key_plan *plan);

/* ---------------------------------------------------------------- get.c */

/* protocol_ops.run_key. KEY is not a long key. */
void resp_run_key(struct conn *c, struct store_key *key);

/* ---------------------------------------------------------------- oversized.c */

/* The most bytes of a client's command with OP. */
size_t resp_command_max(const struct conn *c, unsigned op);

/* Amends the parser's PARSE_MORE for WINDOW. After an error, cmd->resp.argc arguments are to be dropped. */
enum parse_result resp_check_size(
    struct conn *c, struct slice window, struct command *cmd, struct parse_error *error);

/* The same for the length of such an argument, which the parser has taken for an inline command. */
enum parse_result resp_drop_argument(
    const struct conn *c, struct command *cmd, struct parse_error *error);

/* protocol_ops.reject. */
void resp_reject(struct conn *c, const struct command *cmd, const struct parse_error *error);

/* ---------------------------------------------------------------- pace.c */

/* The command that C has just run took EFFORT, which is at least one step. */
void resp_pace(struct conn *c, uint64_t effort);

/* ---------------------------------------------------------------- run.c */

/* protocol_ops.run and protocol_ops.executors. */
bool resp_run(struct conn *c, const struct command_call *call);
extern exec_function *const resp_executors[RESP_OP_END];

/* The handler of CONN_REPORT: report_step, after convoys have taken their followers from INPUT. */
bool resp_report_step(struct conn *c, struct slice *input);

/* Replies with an error in place of CALL, which is neither executed nor queued. Returns false. */
bool resp_refuse(const struct resp_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The same with Redis' errors for an unknown command, for an unknown subcommand of CONTAINER, and
 * for a command that a RESP2 subscriber must not send. */
bool resp_refuse_unknown(const struct resp_call *call);
bool resp_refuse_subcommand(const struct resp_call *call, const char *container);
bool resp_refuse_subscriber(const struct resp_call *call);

/* ---------------------------------------------------------------- slowlog.c */

/* protocol_ops.quote_command and protocol_ops.quote_client. */
struct slow_entry;
void resp_quote_command(const struct command *cmd, struct slow_entry *e);
void resp_quote_client(const struct conn *c, struct slow_entry *e);

/* ---------------------------------------------------------------- clients.c */

/* protocol_ops.describe_client. */
const char *resp_describe_client(const struct conn *c, struct buffer *text);

/* ---------------------------------------------------------------- rights.c */

/* Whether C's client has PERMISSIONS (enum user_group). resp_requires also refuses CALL if not. */
bool resp_has_permission(const struct conn *c, unsigned permissions);
bool resp_requires(const struct resp_call *call, unsigned permissions);

/* Whether the client may run CALL, with all of its keys. If not, refuses CALL. Writes the audit
 * lines in both cases. */
bool resp_authorize(const struct resp_call *call);

/* The same question without a reply and without audit lines. */
bool resp_is_permitted(const struct resp_call *call);

/* Whether rename-command has taken away the name that CALL uses. */
bool resp_has_hidden_name(const struct resp_call *call);

/* Whether CALL is refused for a key, a channel or a flushed prefix, which is then *KEY. */
bool resp_has_foreign_key(const struct resp_call *call, struct slice *key);

/* The audit lines alone, for a CALL that is permitted. */
void resp_audit(const struct resp_call *call);

/* ---------------------------------------------------------------- stall.c */

/* protocol_ops.check_stall. */
void resp_check_stall(struct conn *c);

/* ---------------------------------------------------------------- recognise.c */

/* protocol_ops.recognise. */
enum recognition resp_recognise(const struct conn *c, struct slice window);

#endif
