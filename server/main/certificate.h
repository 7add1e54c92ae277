/* server/main/certificate.h: the certificate of the process: whether it needs one, and loading it. The main thread alone. */
#ifndef SERVER_MAIN_CERTIFICATE_H
#define SERVER_MAIN_CERTIFICATE_H

struct listen;
struct settings;
struct tls;

/* Makes *TLS where SETTINGS or a socket of LISTEN or HTTP, which may be NULL, want it. Warns of sockets that let nobody in. Returns 0, or the exit
 * status after it has logged the reason. */
int certificate_load(struct tls **tls, const struct settings *settings, const struct listen *listen,
    const struct listen *http);

#endif
