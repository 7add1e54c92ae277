/* server/main/redis_conf/tbl/directives.h: the directives of redis.conf that have an effect.
 *
 * DIRECTIVE(symbol, name, kind, default, choices)
 *
 *	kind     how read.c checks the line: parse_<kind>
 *	default  Redis' value for value.number
 *	choices  for the kind `choice`, separated by spaces; value.number is the index
 *
 * The includer defines DIRECTIVE, and this file undefines it.
 */
DIRECTIVE(BIND,              "bind",                       words,    0,    NULL)
DIRECTIVE(PORT,              "port",                       port,     6379, NULL)
DIRECTIVE(PROTECTED_MODE,    "protected-mode",             choice,   1,    "no yes")
DIRECTIVE(TCP_BACKLOG,       "tcp-backlog",                count,    0,    NULL)
DIRECTIVE(UNIXSOCKET,        "unixsocket",                 text,     0,    NULL)
DIRECTIVE(UNIXSOCKETPERM,    "unixsocketperm",             text,     0,    NULL)
DIRECTIVE(UNIXSOCKETGROUP,   "unixsocketgroup",            text,     0,    NULL)
DIRECTIVE(MAXCLIENTS,        "maxclients",                 count,    0,    NULL)
DIRECTIVE(TIMEOUT,           "timeout",                    count,    0,    NULL)

DIRECTIVE(TLS_PORT,          "tls-port",                   port,     0,    NULL)
DIRECTIVE(TLS_CERT,          "tls-cert-file",              text,     0,    NULL)
DIRECTIVE(TLS_KEY,           "tls-key-file",               text,     0,    NULL)
DIRECTIVE(TLS_CA,            "tls-ca-cert-file",           text,     0,    NULL)
DIRECTIVE(TLS_AUTH_CLIENTS,  "tls-auth-clients",           choice,   2,    "no optional yes")
DIRECTIVE(TLS_PROTOCOLS,     "tls-protocols",              text,     0,    NULL)
DIRECTIVE(TLS_CIPHERS,       "tls-ciphers",                text,     0,    NULL)
DIRECTIVE(TLS_CIPHERSUITES,  "tls-ciphersuites",           text,     0,    NULL)
DIRECTIVE(TLS_REPLICATION,   "tls-replication",            choice,   0,    "no yes")

/* The rows from BUS_PORT to READS_WHEN_DOWN have an effect only in a cluster. */
DIRECTIVE(CLUSTER,           "cluster-enabled",            choice,   0,    "no yes")
DIRECTIVE(BUS_PORT,          "cluster-port",               port,     0,    NULL)
DIRECTIVE(TLS_CLUSTER,       "tls-cluster",                choice,   0,    "no yes")
DIRECTIVE(ENDPOINT_TYPE,     "cluster-preferred-endpoint-type", choice, 0, "ip hostname unknown-endpoint")
DIRECTIVE(ANNOUNCE_HOSTNAME, "cluster-announce-hostname",  text,     0,    NULL)
DIRECTIVE(ANNOUNCE_IP,       "cluster-announce-ip",        text,     0,    NULL)
DIRECTIVE(ANNOUNCE_PORT,     "cluster-announce-port",      port,     0,    NULL)
DIRECTIVE(ANNOUNCE_TLS_PORT, "cluster-announce-tls-port",  port,     0,    NULL)
DIRECTIVE(CLIENT_IPV4,       "cluster-announce-client-ipv4", text,   0,    NULL)
DIRECTIVE(CLIENT_IPV6,       "cluster-announce-client-ipv6", text,   0,    NULL)
DIRECTIVE(CLIENT_PORT,       "cluster-announce-client-port", port,   0,    NULL)
DIRECTIVE(CLIENT_TLS_PORT,   "cluster-announce-client-tls-port", port, 0,  NULL)
DIRECTIVE(READS_WHEN_DOWN,   "cluster-allow-reads-when-down", choice, 0,   "no yes")
DIRECTIVE(REPLICA_IP,        "replica-announce-ip",        text,     0,    NULL)
DIRECTIVE(REPLICA_PORT,      "replica-announce-port",      port,     0,    NULL)

DIRECTIVE(REQUIREPASS,       "requirepass",                text,     0,    NULL)
DIRECTIVE(USER,              "user",                       user,     0,    NULL)
DIRECTIVE(ACLFILE,           "aclfile",                    text,     0,    NULL)
DIRECTIVE(ACL_PUBSUB,        "acl-pubsub-default",         choice,   0,    "resetchannels allchannels")
DIRECTIVE(RENAME_COMMAND,    "rename-command",             rename,   0,    NULL)

DIRECTIVE(MAXMEMORY,         "maxmemory",                  size,     0,    NULL)
DIRECTIVE(POLICY,            "maxmemory-policy",           choice,   0,
    "noeviction allkeys-lru allkeys-lfu allkeys-random volatile-lru volatile-lfu volatile-random volatile-ttl allkeys-lrm volatile-lrm")
DIRECTIVE(MAX_BULK_LEN,      "proto-max-bulk-len",         size,     0,    NULL)
DIRECTIVE(DATABASES,         "databases",                  count,    16,   NULL)
DIRECTIVE(SLOWLOG_THRESHOLD, "slowlog-log-slower-than",    integer,  0,    NULL)
DIRECTIVE(SLOWLOG_LENGTH,    "slowlog-max-len",            count,    0,    NULL)
DIRECTIVE(LATENCY_THRESHOLD, "latency-monitor-threshold",  count,    0,    NULL)
DIRECTIVE(NOTIFY,            "notify-keyspace-events",     text,     0,    NULL)
DIRECTIVE(TRACKING_KEYS,     "tracking-table-max-keys",    count,    0,    NULL)
DIRECTIVE(OUTPUT_LIMIT,      "client-output-buffer-limit", limits,   0,    NULL)

/* The rows from DIR to LOAD_TRUNCATED are about Redis' data files. */
DIRECTIVE(DIR,               "dir",                        dir,      0,    NULL)
DIRECTIVE(SAVE,              "save",                       save,     1,    NULL)
DIRECTIVE(DBFILENAME,        "dbfilename",                 text,     0,    NULL)
DIRECTIVE(APPENDONLY,        "appendonly",                 choice,   0,    "no yes")
DIRECTIVE(APPENDFSYNC,       "appendfsync",                choice,   0,    "everysec always no")
DIRECTIVE(APPENDFILENAME,    "appendfilename",             text,     0,    NULL)
DIRECTIVE(APPENDDIRNAME,     "appenddirname",              text,     0,    NULL)
DIRECTIVE(LOAD_TRUNCATED,    "aof-load-truncated",         choice,   1,    "no yes")
DIRECTIVE(MIN_REPLICAS,      "min-replicas-to-write",      count,    0,    NULL)

DIRECTIVE(DAEMONIZE,         "daemonize",                  choice,   0,    "no yes")
DIRECTIVE(PIDFILE,           "pidfile",                    text,     0,    NULL)
DIRECTIVE(LOGFILE,           "logfile",                    text,     0,    NULL)
DIRECTIVE(LOGLEVEL,          "loglevel",                   choice,   2,    "nothing warning notice verbose debug")
DIRECTIVE(LOG_FORMAT,        "log-format",                 choice,   0,    "legacy logfmt json")

#undef DIRECTIVE
