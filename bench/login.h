/* bench/login.h: authenticates a connection before the load starts. */
#ifndef BENCH_LOGIN_H
#define BENCH_LOGIN_H

#include "auth/login_file.h"
#include "bench/net.h"
#include "bench/wire.h"

/* Logs in on L, which must still block: with SASL PLAIN in the binary protocol, with AUTH in
 * RESP, otherwise with a set of the key "auth". Returns false after a message on stderr. */
bool link_log_in(struct channel *l, enum wire wire, const struct login_file *login);

#endif
