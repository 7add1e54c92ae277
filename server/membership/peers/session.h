/* server/membership/peers/session.h: a handshake over one socket, in either direction, in the event loop of the cluster's
 * thread.
 *
 * cluster/handshake.h says what the two ends send each other; this moves the bytes. A session reads no byte more than
 * the handshake wants, because frames follow, and has two seconds in all
 * (five in a large cluster). Only the cluster's thread calls these.
 */
#ifndef SERVER_MEMBERSHIP_PEERS_SESSION_H
#define SERVER_MEMBERSHIP_PEERS_SESSION_H

#include <event2/event.h>
#include <openssl/types.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "cluster/handshake.h"

struct dial;
struct membership_thread;

/* How a session ends. It calls dial_session_ended or accept_session_ended, which frees it. */
enum session_end {
	SESSION_DONE,        /* the handshake has succeeded; the socket can go to a worker */
	SESSION_REFUSED,     /* one side has refused the other: s->handshake says which, and why */
	SESSION_UNREACHABLE, /* there was no connection, or this node gave it up */
	SESSION_TIMED_OUT,   /* there was a connection, but the handshake did not finish in time */
	SESSION_DROPPED, /* the connection broke, or was closed before the other end said anything */
	SESSION_NO_TLS   /* the TLS handshake failed, or only one end uses TLS */
};

struct session {
	struct membership_thread *thread;
	struct dial *dial; /* NULL: the connection was accepted */
	int fd;
	SSL *ssl;    /* NULL: in clear text */
	bool looks;  /* the first byte is to tell whether the other end speaks TLS */
	short waits; /* what OpenSSL waits for: EV_READ, EV_WRITE, or 0 */
	bool connected;
	bool port_closed; /* the connection was refused: nothing listens at the address */
	bool tls_failed;  /* the other end has sent something that TLS does not accept */
	bool resets;      /* closing the socket resets the connection */
	uint64_t begun;   /* as monotonic_ms */
	bool heard;       /* the other end has sent something */
	bool closed;      /* the other end has closed the connection during the handshake */
	bool passed;      /* another process has the socket, too */
	bool is_foreign;  /* the other end has another identity, and gets no link */
	struct event *io, *timeout;
	struct secrets *secrets; /* which this session holds, for the handshake */
	struct handshake handshake;
	struct slice out; /* of which OUT_AT bytes are sent */
	size_t out_at;
	unsigned char in[HANDSHAKE_PROVE]; /* the next message, of which IN_LEN bytes are there */
	size_t in_len;
	char address[64];           /* of the other end, for the log */
	TAILQ_ENTRY(session) entry; /* accepted: in the thread's list */
};

/* Begins a handshake over FD, a non-blocking socket that is the session's from then on. DIAL has made the connection,
 * which may not be there yet; NULL where it was accepted. MINE is copied. NULL where memory is out: FD is closed then. */
struct session *session_new(struct membership_thread *t, struct event_base *base, int fd,
    struct dial *dial, const struct hello *mine);

/* Sets the address that the log gives. */
void session_set_address(struct session *s, const struct sockaddr *address, socklen_t len);

/* Ends the events of S: it does not touch its socket any more. */
void session_stop(struct session *s);

/* Frees S, at any time. Without CLOSE_SOCKET its socket belongs to a worker already. */
void session_free(struct session *s, bool close_socket);

/* In admit.c: decides whether the other end, which has proved that it knows the secret, is admitted. CONTEXT is the
 * session. */
enum refusal session_judge(void *context, const struct hello *theirs);

/* In admit.c: the version of frames that the other end, which has said THEIRS, accepts. */
uint32_t accepted_version(const struct handshake *h, const struct hello *theirs);

#endif
