/* t/cli/print_ringctl_manual.c: prints the manual page that belongs to ringctl's tables of options and commands. */
#include <stdio.h>

#include "ringctl/option_ids.h"
#include "t/cli/roff.h"

static const struct row {
	const char *name, *argument, *text;
} commands[] = {
#define GROUP(title)                                        {NULL, NULL, title},
#define COMMAND(symbol, name, arguments, least, most, text) {name, arguments, text},
#include "ringctl/tbl/commands.h"
#undef COMMAND
};

static const struct option_row {
	int letter;
	struct row row;
} options[] = {
#define OPTION(letter, name, argument, scope, commands, text) {letter, {name, argument, text}},
#include "ringctl/tbl/options.h"
#undef OPTION
};

static void
put_options(void)
{
	(void)puts(".SH OPTIONS");
	for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
		const struct row *row = &options[i].row;

		(void)fputs(".TP\n.B ", stdout);
		if (options[i].letter <= OPTION_LAST_LETTER)
			(void)printf("\\-%c, ", options[i].letter);
		(void)printf("\\-\\-%s", row->name);
		if (row->argument != NULL) {
			(void)putchar('=');
			put(row->argument);
		}
		(void)putchar('\n');
		put(row->text);
		(void)puts(".");
	}
}

static void
put_commands(void)
{
	(void)puts(".SH COMMANDS");
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		if (commands[i].name == NULL) {
			(void)printf(".SS %s\n", commands[i].text);
			continue;
		}
		(void)printf(".TP\n.B %s", commands[i].name);
		if (commands[i].argument[0] != '\0')
			(void)putchar(' ');
		put(commands[i].argument);
		(void)putchar('\n');
		put(commands[i].text);
		(void)puts(".");
	}
}

static void
put_statuses(void)
{
	static const char *const texts[] = {
#define STATUS(symbol, text) text,
#include "ringctl/tbl/statuses.h"
#undef STATUS
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		(void)printf(".TP\n.B %zu\n", i);
		put(texts[i]);
		(void)puts("");
	}
	(void)puts(".PP\nIf several of the statuses from 4 up apply, the lowest is returned.");
}

static const char head[] =
    ".\\\" Generated from ringctl's option and command tables by make manual.\n"
    ".TH RINGCTL 1\n"
    ".SH NAME\n"
    "ringctl \\- inspect and manage a Ringcache server or cluster\n"
    ".SH SYNOPSIS\n"
    ".B ringctl\n"
    ".RI [ option ...]\n"
    ".I command\n"
    ".RI [ argument ...]\n"
    ".SH DESCRIPTION\n"
    "Connects to a standalone server or to any node of a cluster, and prints the result as text, or as JSON with\n"
    ".BR \\-\\-json .\n"
    "If a command fails, that JSON is an object with the members error and status, unless the command has a result.\n"
    "Options may come before or after the command. An argument of\n"
    ".B \\-\\-\n"
    "ends the options. A command that only reads also works in capitals.\n"
    "Tab completion for bash, zsh and fish is installed with ringctl. For node names, it asks the server for at most two seconds.\n";

static const char setting_up[] =
    ".SH SETTING UP A CLUSTER\n"
    "\\fBinit\\fR writes a directory for each node, \\fIadmin\\fR with the CAs and the administrator's login, and \\fIapp\\fR with the application's URL and CA.\n"
    "For \\fBredis\\fR, \\fIapp/sentinel.json\\fR lists the sentinels and the first master name. For \\fBredis\\-cluster\\fR, \\fIapp/cluster.json\\fR lists the seed nodes.\n"
    "\\fBinit\\fR contacts no machine, and prints the commands to run. It remembers the connection, unless another one is remembered.\n"
    "\\fBinit add\\fR, \\fBremove\\fR and \\fBrenew\\fR rewrite those lists, and keep the files that they replace in \\fIadmin/previous\\fR. To replace a node, add the new node first.\n"
    ".PP\n"
    "A HOST has the form of ringcached's \\-\\-peers: [NAME=]HOST[:PORT][/PEER\\-PORT][@ZONE][*WEIGHT], followed by ! for a witness.\n"
    "Nodes on a loopback address take the next free ports, so \\fBinit cache localhost localhost localhost\\fR works on one machine.\n"
    "Without \\-\\-memory, such nodes and nodes that share a host get 256 MB, those of a cache 1024 MB, and durable nodes what fits their machine.\n"
    "With \\fBredis\\-cluster\\fR, PORT is the cluster port, and the replica port follows it. If a replica, sentinel or HTTP port is taken on a machine, the node gets the next free one.\n"
    ".PP\n"
    "Each node's directory has the script \\fBstart\\fR. Run by root on a machine with ringcached.service, it installs and enables that service,\n"
    "unless the service has data or an edited configuration. Otherwise the node runs in its directory. See \\fBstart \\-\\-help\\fR.\n";

static const char connecting[] =
    ".SH CHOOSING A SERVER\n"
    ".B \\-\\-server\n"
    "accepts a host, a port or both (10.0.0.1:11212, cache1, 11212, [::1]:11212), or the path of a Unix socket.\n"
    "The defaults are 127.0.0.1 and 11211. A server with a Redis profile listens on 6379, so write HOST:6379.\n"
    "A host that is remembered with a port keeps that port, unless you give another.\n"
    "Given a comma\\-separated list, ringctl uses the first server that responds.\n"
    ".PP\n"
    "It also accepts a URL: redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE], or rediss:// for TLS. The default port is 6379.\n"
    "Write % in a password as %25. The query parameters db, username, password, ssl, ssl_ca_certs, ssl_certfile and ssl_keyfile\n"
    "apply, and others are ignored: the server's certificate is always verified. A URL overrides a remembered login and TLS mode.\n"
    "The database applies to set, del, flush\\-prefix and the commands that take \\-\\-redis\\-db. But /0 limits only the commands\n"
    "that delete all keys. To keep a password out of the shell's history and the list of processes, set RINGCTL_SERVER.\n"
    ".SH STOPPING ONE NODE\n"
    "prepare\\-stop exits with 0 when the node in \\-\\-server can stop safely; then send SIGTERM within 30 seconds.\n"
    "Nodes that ask at the same time take turns. If \\-\\-wait or \\-\\-deadline ends first, the status is 1.\n"
    "\\-\\-dry\\-run answers at once. \\-\\-force ends all waits of that node within 10 seconds, or at \\-\\-deadline.\n"
    ".SH REMEMBERING THE CONNECTION\n"
    "The options from \\-\\-server to \\-\\-timeout can be set in variables such as RINGCTL_SERVER and RINGCTL_NO_TLS, or in\n"
    "ringcache/ringctl.conf under $XDG_CONFIG_HOME (default: ~/.config). \\-\\-config or RINGCTL_CONFIG names another file.\n"
    "The command line overrides the environment, which overrides the file. An empty variable counts as unset.\n"
    ".PP\n"
    "The file has the syntax and the limits of ringcached's \\-\\-config: one option per line, such as \"server 10.0.0.1\".\n"
    "A relative path starts at the file's directory, and ~/ at your home directory. A flag takes yes or no.\n"
    "A remembered timeout is always the timeout per node. Overriding cert also drops the remembered key.\n"
    ".SH AUTHENTICATION\n"
    "Nodes started with\n"
    ".BR \\-\\-users ,\n"
    ".B \\-Y\n"
    "or\n"
    ".B \\-S\n"
    "require authentication. For the first two, use\n"
    ".B \\-\\-user\n"
    "with a file whose first line is NAME:PASSWORD. The requirepass of a redis.conf is the password of the user default.\n"
    ".PP\n"
    "Alternatively, use\n"
    ".B \\-\\-secret\n"
    "with the cluster secret. ringctl then connects to the peer ports, where it can inspect the cluster, change its\n"
    "topology, settings and pools, and use single keys. These commands still need \\-\\-user: backup, restore, import, export,\n"
    "verify, bigkeys, flush\\-all, flush\\-prefix, pause, unpause, kill\\-scripts, snapshot, warm, and stats with most arguments.\n"
    "The default peer port is the client port + 10000. Specify a different one after a slash:\n"
    "\\-\\-server=10.0.0.1:11211/7000.\n";

static const char changing[] =
    ".SH CHANGING USERS\n"
    "Without \\-\\-users, the users commands change all nodes and sidecars of a cluster with \\-\\-cluster\\-users, and list\n"
    "those that lack the change. They need an administrator's login, or only the secret. There, users add \\-\\-force replaces a user.\n"
    "If the password of the remembered login changes, ringctl updates that login's file. With \\-\\-users, users rotate\n"
    "writes FILE.next, and users retire puts it in place.\n"
    "After init, a new password of the user app is also saved in app/url and app/password.\n"
    ".SH CHANGING SETTINGS\n"
    ".B config set\n"
    "changes settings on all nodes, after each node that is up has checked them. The values are saved, and override\n"
    "each node's own options until\n"
    ".BR config\\ unset .\n"
    "Names, addresses, paths, logins and the placement of keys cannot be changed this way.\n"
    ".B config diff\n"
    "exits with status 1 if a setting differs, is ignored or needs a restart, and otherwise with 7 if a node did not answer.\n"
    ".SH CHANGING THE MEMBERSHIP\n"
    ".BR nodes\\ add ,\n"
    ".B nodes remove\n"
    "and\n"
    ".B nodes set\n"
    "send a new topology with a higher epoch to all old and new nodes.\n"
    "They require the cluster secret and access to the peer ports.\n"
    ".B nodes set\n"
    "takes the complete membership, in the format of ringcached's\n"
    ".BR \\-\\-peers .\n"
    "A node that has failed over stays drained if it does not have its items.\n"
    ".PP\n"
    "With automatic failover, a change runs as a job in several steps and causes no misses.\n"
    "New nodes become primaries once they have their items. Nodes that leave are drained first, one at a time.\n"
    ".B nodes weight\n"
    "moves keys in the same way.\n"
    "The command returns after the last step. If it is interrupted, run it again to continue.\n"
    ".PP\n"
    "A node that is started with\n"
    ".B \\-\\-join\n"
    "adds itself. Otherwise, start the new node before you add it, with a\n"
    ".B \\-\\-peers\n"
    "list that includes it. The change is rejected if the new node does not respond or has a different secret, or if\n"
    "items would be lost. ringctl first reports how many keys will move and how many would be lost.\n"
    ".B \\-\\-dry\\-run\n"
    "prints only this report, and\n"
    ".B \\-\\-force\n"
    "skips the checks.\n"
    ".PP\n"
    "Without automatic failover, a change is complete when all nodes report the new epoch, or when\n"
    ".B \\-\\-timeout\n"
    "expires. A node that missed the change gets it from its peers when it reconnects. Use\n"
    ".B ringctl wait\n"
    "to wait until all items have moved.\n"
    ".SH FAILOVER\n"
    "A cluster of three or more nodes, or two with etcd, fails over automatically when a node goes down, and fails back when the node\n"
    "has caught up.\n"
    ".B ringctl status \\-\\-verbose\n"
    "shows how many voters are reachable and the last failover, or why automatic failover is off.\n"
    ".PP\n"
    ".B ringctl failover\n"
    "manually promotes the replicas of a node that is up, down or hung.\n"
    "It requires the cluster secret and notifies all reachable nodes on their peer ports.\n"
    "If some keys have no reachable replica, the command is rejected unless you use\n"
    "\\fB\\-\\-force\\fR.\n"
    "A node that is drained while it is up stays drained, even after a restart.\n"
    ".PP\n"
    ".B ringctl failover \\-\\-back\n"
    "waits up to\n"
    ".B \\-\\-wait\n"
    "seconds for the node to catch up, then makes it the primary for its keys again.\n"
    ".SH WAITING\n"
    ".B ringctl wait\n"
    "returns when all nodes are up, have the same topology and have caught up, and a new cluster can fail over. After\n"
    ".B \\-\\-timeout\n"
    "seconds (default: 600), it exits with the status of the remaining problem. Times accept a unit: 90s, 5m.\n"
    "A default time limit counts from the last progress of a load, a resync, a snapshot or a copy.\n"
    "In shutdown, it is at least 32 seconds per GB of the largest memory limit.\n"
    "A limit that you give is the total time. \\fBstatus\\fR shows the progress of loads and resyncs.\n";

static const char backups[] =
    ".SH MEMORY\n"
    "\\fBmemory\\fR counts each key once. It is exact up to 100,000 items per node; above that it takes a sample and shows the margins of error.\n"
    "In a prefix, * stands for ids, as in \\fBringctl memory 'user:*:'\\fR. Prefixes and keys need the permission dump.\n"
    "If a node does not answer, \\fBmemory\\fR and \\fBcommands\\fR show the other nodes and fail.\n"
    ".SH BACKUP AND RESTORE\n"
    ".B ringctl backup\n"
    "reads each key once from its primary, also if the topology changes meanwhile. It needs the dump and read permissions.\n"
    "If all primaries have a journal, the items of each are of one moment. The summary says which kind a backup is.\n"
    "An existing backup is replaced only when the new one is complete.\n"
    ".PP\n"
    "With \\fB\\-\\-consistent\\fR, all items of a backup or an export are of one moment. One primary with \\-\\-data\\-dir needs no pause for that.\n"
    "With several, writes wait until each has fixed its moment. Without \\-\\-data\\-dir, they wait until all items are in a temporary file,\n"
    "beside FILE or in $TMPDIR. The pause needs the administer permission, and ends no other pause.\n"
    "It ends within three seconds if ringctl dies or hangs. The command fails if the pause lapses on any node.\n"
    ".PP\n"
    "In a directory, each backup gets a dated file. After that file has been read back, \\fB\\-\\-keep\\fR deletes older backups,\n"
    "but only those that ringctl wrote there. Give each cluster its own directory. \\fBringcached\\-backup.timer\\fR runs such a backup daily.\n"
    ".PP\n"
    "A backup with at most half the items or a tenth of the bytes of the previous one is a sharp drop.\n"
    "The previous backup then stays until three later drops have begun at a similar or larger size; a FILE stays as FILE.before\\-TIME.\n"
    ".PP\n"
    ".B ringctl restore\n"
    "loads a backup into a cluster of any size, or a standalone server. It needs the write permission.\n"
    "Items keep their flags and expiry times, and an item that the target already has stays as it is.\n"
    "Keys that were deleted since the backup come back, so a target that has items requires\n"
    ".BR \\-\\-force .\n"
    ".B \\-\\-dry\\-run\n"
    "checks the backup, and works without a server too.\n"
    ".PP\n"
    "With \\fB\\-\\-replace\\fR, it checks the whole input, the memory and the permissions, shows what it will delete, and asks for consent.\n"
    "It then deletes all keys, or those of \\fB\\-\\-prefix\\fR and \\fB\\-\\-redis\\-db\\fR, and loads the backup. With a filter, or if a flush is not permitted,\n"
    "it deletes key by key, which also needs the dump and read permissions. \\fB\\-\\-yes\\fR gives consent, and skips no check.\n"
    "\\fB\\-\\-force\\fR has no effect with \\-\\-replace. Otherwise it stands for \\fB\\-\\-add\\-missing\\fR and \\fB\\-\\-salvage\\fR.\n"
    ".PP\n"
    "With \\fB\\-\\-until\\fR, it reads the \\-\\-data\\-dir of a server, or those of all nodes, and changes none. It restores the state at the end of that second,\n"
    "or just before a flush. \\fB\\-\\-dry\\-run\\fR lists the covered times and the flushes. Unless the server has \\-\\-journal\\-retain,\n"
    "copy the directory at once after a mistake, because the next snapshot deletes the history.\n"
    ".PP\n"
    "A pool with share=values refuses the items of a restore or an import. A dry run reports that, and exits with status 1.\n";

static const char importing[] =
    ".SH IMPORTING\n"
    ".B ringctl import\n"
    "copies items, with their flags and TTLs, into the cluster of \\-\\-server. It never replaces an item,\n"
    "so empty the cluster after a rehearsal. It names the keys that it skips, and reports evictions.\n"
    "These leave the exit status at 0, unless \\-\\-strict is given. A source that cannot be read to its end fails the import.\n"
    ".TP\n"
    ".B memcached://[USER@]HOST[:PORT][,HOST[:PORT]...]\n"
    "A pool of memcached 1.5.4 or later. A server that uses SASL or \\-X cannot list its keys.\n"
    "Long lists of keys are kept in $TMPDIR.\n"
    ".TP\n"
    ".B redis://[USER@]HOST[:PORT][,HOST[:PORT]...][/DATABASE]\n"
    "The strings, hashes, sets, lists, sorted sets and streams of Redis or Valkey servers.\n"
    "Any node of a Redis Cluster stands for all of its primaries.\n"
    ".TP\n"
    ".I dump.rdb\n"
    "An RDB file of Redis up to 8.8 or Valkey up to 9.1, recognized by its content. A regular file is checked before\n"
    "anything is stored. Damage is reported with its byte offset, and the exit status is 1. Keys of modules, arrays\n"
    "and databases that the target lacks are skipped and named. \\-\\-redis\\-db stores all keys in one database.\n"
    ".TP\n"
    ".I FILE\n"
    "One JSON object per line, with key or key_base64, value or value_base64, and optionally flags, and\n"
    "ttl (seconds) or expires (Unix time). Lines with db and type hold any Redis type, as an export writes them.\n"
    "Invalid lines are reported and skipped, and the exit status is 1.\n"
    ".TP\n"
    ".I DIRECTORY\n"
    "The AOF of Redis or Valkey; a manifest or an appendonly.aof works too. Its commands are replayed, so their databases\n"
    "must be empty in the cluster. A key that a command cannot be applied to is left out and named, and the exit status is 1.\n"
    ".PP\n"
    "The schemes memcacheds:// and rediss:// imply \\-\\-source\\-tls. The password comes from \\-\\-source\\-user,\n"
    "from USER:PASSWORD@ in the URL, or from RINGCTL_SOURCE_PASSWORD, in this order.\n"
    "\\-\\-timeout also applies to the source (default: 10 seconds), and \\-\\-wait limits the wait for a busy LRU crawler\n"
    "or for the failover of a Redis Cluster. A broken connection is opened again.\n"
    "If a source is unreachable, hung or restarted, the exit status is 3. \\-\\-dry\\-run only reads, and works without a cluster too.\n"
    ".PP\n"
    "Without \\-\\-follow, an import does not see later changes. Stop the writers, or have them send each write and delete\n"
    "to the source first and to Ringcache second, or limit the age of the copies with \\-\\-max\\-ttl.\n";

static const char verifying[] =
    ".SH VERIFYING\n"
    ".B ringctl verify\n"
    "compares a URL, an RDB file, JSON Lines, a backup or data directories with the cluster, and writes to neither. It needs the dump and read permissions.\n"
    "It finds keys that only one side has, and other types, values, flags, TTLs, stream groups and libraries of functions.\n"
    "Encodings do not matter, and a key that expires meanwhile is no difference. Keys that differ from a server's are read again.\n"
    "Give it the \\-\\-redis\\-db, \\-\\-max\\-ttl and \\-\\-source options of the import.\n"
    "The exit status is 0 only if all of the source was read and nothing differs. Long lists of keys are kept in $TMPDIR.\n";

static const char exporting[] =
    ".SH EXPORTING\n"
    ".B ringctl export\n"
    "reads each key once from its primary, as a backup does, and needs the dump and read permissions.\n"
    "It names the keys that it skips or that lose something, and \\-\\-strict then makes it fail.\n"
    ".TP\n"
    ".IB FILE .rdb\n"
    "An RDB file for Redis 7.0 or later and for Valkey. Use \\-\\-release=redis\\-5 for older releases. Fields of hashes keep\n"
    "their TTLs with \\-\\-release=redis\\-7.4 or \\-\\-release=valkey\\-9, which refuse each other's files.\n"
    ".TP\n"
    ".IB FILE .jsonl\n"
    "JSON Lines with every type, which ringctl import reads. This is the default for standard output.\n"
    ".TP\n"
    ".B redis://[USER@]HOST[:PORT][/DATABASE]\n"
    "Redis, Valkey, or any node of a Redis Cluster. With a DATABASE, only that one is exported, or that of \\-\\-redis\\-db.\n"
    ".TP\n"
    ".B memcached://[USER@]HOST[:PORT][,HOST[:PORT]...]\n"
    "A pool, which gets the strings with their flags and TTLs. Several servers require \\-\\-target\\-hash.\n"
    ".PP\n"
    "A file that no export has written is replaced only with \\-\\-force. A server that has keys requires \\-\\-existing.\n"
    "Logins and TLS work as for an import, with the \\-\\-target options and RINGCTL_TARGET_PASSWORD.\n";

static const char following[] =
    ".SH FOLLOWING A LIVE REDIS\n"
    ".B ringctl import \\-\\-follow redis://HOST\n"
    "attaches as a replica to a server, or to every primary of a Redis Cluster. It copies the snapshot,\n"
    "applies every later write, and resumes after a broken link or a failover. The source must allow PSYNC.\n"
    "The target's databases must be empty; \\-\\-flush empties them, to start again.\n"
    ".PP\n"
    "It prints its state once a second and at each change; with \\-\\-json, one object per line.\n"
    "The state \\fBsynced\\fR means a lag of zero: the target and its replicas have reached the source's current offset, and no key\n"
    "is in doubt. To switch, stop the writers, wait for \\fBsynced\\fR, stop ringctl with SIGINT or SIGTERM, and repoint\n"
    "the writers. The exit status is 0 only if the copy is complete.\n"
    ".PP\n"
    "The source keeps deleting the keys that expire there, so ringctl copies nothing more once another client writes\n"
    "to the target. It then fails if the source gets another write. \\-\\-force turns that off, and accepts pools that change TTLs.\n";

static const char examples[] =
    ".SH EXAMPLES\n"
    ".nf\n"
    "ringctl \\-s 10.0.0.1:11211 status\n"
    "ringctl \\-s 10.0.0.1:11211 ring user:42\n"
    "ringctl \\-s 10.0.0.1:11211 status \\-\\-check \\-\\-writes || echo \"status $?\"\n"
    "ringctl \\-s 10.0.0.1:11211 \\-S /etc/ringcached.secret nodes add d=10.0.0.4:11211\n"
    "ringctl \\-s 10.0.0.1:11211 wait \\-\\-timeout=300\n"
    "ringctl \\-s 10.0.0.1:11211 \\-S /etc/ringcached.secret nodes remove b\n"
    "ringctl \\-s 10.0.0.1:11211 \\-S /etc/ringcached.secret nodes set \\e\n"
    "    a=10.0.0.1:11211,b=10.0.0.2:11211,c=10.0.0.3:11211\n"
    "ringctl backup /var/backups/cache \\-\\-keep 7,30d \\-\\-zstd\n"
    "ringctl restore \\-\\-replace \\-\\-prefix user: cache.rcb\n"
    "ringctl restore \\-\\-until flush \\-\\-replace /var/lib/ringcached\n"
    "ringctl import \\-\\-strict dump.rdb && ringctl verify dump.rdb\n"
    "ringctl import \\-\\-follow redis://10.0.0.5:6379\n"
    "ringctl status \\-\\-json | jq '.nodes[] | select(.state == \"unreachable\") | .name'\n"
    ".fi\n"
    ".SH SEE ALSO\n"
    ".BR ringcached (1),\n"
    ".BR ringbench (1)\n"
    ".PP\n"
    "The manual, with pages such as upgrading.md, is in the package's documentation directory.\n";

int
main(void)
{
	(void)fputs(head, stdout);
	put_options();
	put_commands();
	(void)fputs(setting_up, stdout);
	(void)fputs(connecting, stdout);
	(void)fputs(changing, stdout);
	(void)fputs(backups, stdout);
	(void)fputs(importing, stdout);
	(void)fputs(following, stdout);
	(void)fputs(verifying, stdout);
	(void)fputs(exporting, stdout);
	(void)puts(".SH EXIT STATUS");
	put_statuses();
	(void)fputs(examples, stdout);
	return 0;
}
