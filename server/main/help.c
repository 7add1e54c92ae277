/* server/main/help.c: what --help and --license print and what the manual page says, out of the rows of the settings. */
#include "server/main/options.h"

#include <ctype.h>
#include <string.h>

#include "base/slice.h"

#define TEXT_COLUMN 28
#define TEXT_RIGHT  80

static const char license[] =
    "Redistribution and use in source and binary forms, with or without modification,\n"
    "are permitted provided that the following conditions are met:\n"
    "\n"
    "1. Redistributions of source code must retain the above copyright notice, this\n"
    "   list of conditions and the following disclaimer.\n"
    "\n"
    "2. Redistributions in binary form must reproduce the above copyright notice,\n"
    "   this list of conditions and the following disclaimer in the documentation\n"
    "   and/or other materials provided with the distribution.\n"
    "\n"
    "3. Neither the name of the copyright holder nor the names of its contributors\n"
    "   may be used to endorse or promote products derived from this software without\n"
    "   specific prior written permission.\n"
    "\n"
    "THIS SOFTWARE IS PROVIDED BY THE COPYRIGHT HOLDERS AND CONTRIBUTORS \"AS IS\" AND\n"
    "ANY EXPRESS OR IMPLIED WARRANTIES, INCLUDING, BUT NOT LIMITED TO, THE IMPLIED\n"
    "WARRANTIES OF MERCHANTABILITY AND FITNESS FOR A PARTICULAR PURPOSE ARE\n"
    "DISCLAIMED. IN NO EVENT SHALL THE COPYRIGHT HOLDER OR CONTRIBUTORS BE LIABLE FOR\n"
    "ANY DIRECT, INDIRECT, INCIDENTAL, SPECIAL, EXEMPLARY, OR CONSEQUENTIAL DAMAGES\n"
    "(INCLUDING, BUT NOT LIMITED TO, PROCUREMENT OF SUBSTITUTE GOODS OR SERVICES; LOSS\n"
    "OF USE, DATA, OR PROFITS; OR BUSINESS INTERRUPTION) HOWEVER CAUSED AND ON ANY\n"
    "THEORY OF LIABILITY, WHETHER IN CONTRACT, STRICT LIABILITY, OR TORT (INCLUDING\n"
    "NEGLIGENCE OR OTHERWISE) ARISING IN ANY WAY OUT OF THE USE OF THIS SOFTWARE, EVEN\n"
    "IF ADVISED OF THE POSSIBILITY OF SUCH DAMAGE.\n";

void
options_license(FILE *out)
{
	(void)fprintf(out, "ringcached %s\n\n", PACKAGE_VERSION);
	(void)fprintf(
	    out, "Copyright (c) the Ringcache authors. All rights reserved.\n\n%s\n", license);
	(void)fprintf(out,
	    "Uses libevent (BSD-3-Clause), OpenSSL (Apache-2.0), userspace RCU (LGPL-2.1),\n"
	    "xxHash (BSD-2-Clause), Jansson (MIT), Zstandard (BSD-3-Clause) and LibLZF\n"
	    "(BSD-2-Clause). Depending on the build, also uses liburing (LGPL-2.1 or MIT),\n"
	    "LuaJIT (MIT), Lua CJSON (MIT) and libsasl2 (BSD-3-Clause-Attribution).\n");
}

/* Prints TEXT from column COLUMN on, in lines up to TEXT_RIGHT. */
static void
print_wrapped(FILE *out, const char *text, size_t column)
{
	while (*text != '\0') {
		size_t word = strcspn(text, " ");

		if (column > TEXT_COLUMN && column + word + 1 > TEXT_RIGHT) {
			(void)fprintf(out, "\n%*s", TEXT_COLUMN, "");
			column = TEXT_COLUMN;
		} else if (column > TEXT_COLUMN) {
			(void)fputc(' ', out);
			column++;
		}
		(void)fwrite(text, 1, word, out);
		column += word;
		text += word + (text[word] == ' ');
	}
	(void)fputc('\n', out);
}

/* "-p, --port=<port>", "--no-pin" and so on. */
static void
spell_option(enum setting_id id, char *out, size_t room)
{
	const struct setting_row *row = settings_row(id);
	char letter[8] = "";
	const char *dashes = row->place == PLACE_SUB || row->place == PLACE_OWNSUB ? "" : "--";

	if (row->letter != 0)
		(void)snprintf(letter, sizeof(letter), "-%c, ", row->letter);
	if (row->place == PLACE_OWN && settings_is_flag(id) && !settings_is_action(id))
		(void)snprintf(out, room, "--%s, --no-%s", row->name, row->name);
	else if (settings_is_flag(id))
		(void)snprintf(out, room, "%s%s%s", letter, dashes, row->name);
	else
		(void)snprintf(out, room, "%s%s%s=<%s>", letter, dashes, row->name, row->unit);
}

static bool
is_size(const struct setting_row *row)
{
	return strcmp(row->unit, "megabytes") == 0 || strcmp(row->unit, "kilobytes") == 0;
}

/* The default as the operator would write it; false where that says nothing. */
static bool
spell_default(enum setting_id id, char *out)
{
	const struct setting_row *row = settings_row(id);
	struct settings defaults;
	const char *text;

	settings_init(&defaults);
	text = settings_text(&defaults, id, out);
	if (settings_is_flag(id) || id == SETTING_growth_factor || strcmp(text, "NULL") == 0 ||
	    strcmp(text, "(null)") == 0 || strcmp(text, "no") == 0)
		return false;
	if (id == SETTING_item_size_max)
		text = "1m";
	else if (is_size(row) && settings_is_size(id))
		(void)snprintf(out, SETTINGS_ERROR_MAX, "%llu",
		    strtoull(text, NULL, 10) >> (row->unit[0] == 'm' ? 20 : 10));
	if (text != out)
		(void)snprintf(out, SETTINGS_ERROR_MAX, "%s", text);
	return true;
}

/* The names of an enumeration: " (a, b, c)". */
static void
spell_choices(enum setting_id id, char *out, size_t room)
{
	const struct setting_choice *choice = settings_choices(id);
	size_t len = 0;

	out[0] = '\0';
	for (; choice != NULL && choice->name != NULL && len < room; choice++)
		len += (size_t)snprintf(
		    out + len, room - len, "%s%s", len == 0 ? "; one of: " : ", ", choice->name);
}

static void
help_row(FILE *out, enum setting_id id)
{
	const struct setting_row *row = settings_row(id);
	char option[128] = "-o ", choices[256], value[SETTINGS_ERROR_MAX], text[1536];
	int width;
	const size_t skip =
	    row->place == PLACE_SUB || row->place == PLACE_OWNSUB ? strlen(option) : 0;

	spell_option(id, option + skip, sizeof(option) - skip);
	spell_choices(id, choices, sizeof(choices));
	if (row->effect == EFFECT_ABSENT)
		(void)snprintf(text, sizeof(text), "%s (not supported by this build)", row->text);
	else if (row->effect == EFFECT_COMPAT)
		(void)snprintf(
		    text, sizeof(text), "%s (ignored; accepted for compatibility)", row->text);
	else if (spell_default(id, value))
		(void)snprintf(text, sizeof(text), "%s%s (default: %s)", row->text, choices, value);
	else
		(void)snprintf(text, sizeof(text), "%s", row->text);
	width = fprintf(out, "%-*s", TEXT_COLUMN - 1, option);
	if (width >= TEXT_COLUMN) {
		(void)fprintf(out, "\n%*s", TEXT_COLUMN, "");
		width = TEXT_COLUMN;
	} else {
		(void)fputc(' ', out);
		width++;
	}
	print_wrapped(out, text, (size_t)width);
}

static bool
is_in_help(const struct setting_row *row)
{
	return row->place != PLACE_STATE && row->effect != EFFECT_UNNAMED &&
	    !(row->place == PLACE_SUB && row->effect == EFFECT_COMPAT);
}

/* Prints the options that NAMES specify, as in tbl/help_groups.h, unless they are in SHOWN already. */
static void
help_group(FILE *out, const char *title, const char *names, bool shown[SETTING_COUNT])
{
	(void)fprintf(out, "\n%s:\n", title);
	for (struct slice rest = slice_of_string(names); rest.len > 0;) {
		const struct slice name = slice_take_until(&rest, ' ');
		const bool is_prefix = name.ptr[name.len - 1] == '*';

		for (unsigned id = 0; id < SETTING_COUNT; id++) {
			const struct setting_row *row = settings_row(id);

			if (shown[id] || !is_in_help(row))
				continue;
			shown[id] = is_prefix ? strncmp(row->name, name.ptr, name.len - 1) == 0
					      : slice_is(name, row->name);
			if (shown[id])
				help_row(out, id);
		}
	}
}

/* Suboptions that mean nothing here, names only. */
static void
help_compat(FILE *out)
{
	char names[2048];
	size_t len = 0;

	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const struct setting_row *row = settings_row(id);

		if (row->place == PLACE_SUB && row->effect == EFFECT_COMPAT && len < sizeof(names))
			len += (size_t)snprintf(names + len, sizeof(names) - len, "%s%s",
			    len == 0 ? "" : " ", row->name);
	}
	(void)fprintf(out, "%-*s", TEXT_COLUMN, "ignored after -o:");
	print_wrapped(out, names, TEXT_COLUMN);
}

static const char introduction[] =
    "usage: ringcached [option...]\n"
    "\n"
    "Examples:\n"
    "  ringcached -m 1024 -l 127.0.0.1                      # replace memcached\n"
    "  ringcached --profile=redis --data-dir=data           # replace Redis\n"
    "  ringcached --peers=host1,host2,host3 --secret=FILE   # one node of a cluster\n"
    "\n"
    "Common options:\n"
    "  -m <megabytes>            memory for items, such as 512 or 4g (default: 64)\n"
    "  -p <port>                 port for all clients (default: 11211)\n"
    "  -l <address>              addresses to listen on (default: all interfaces)\n"
    "  -c <connections>          connection limit (default: 1024)\n"
    "  -t <threads>              worker threads (default: 4)\n"
    "  -u <user>                 run as this user; required when started as root\n"
    "  --config=<file>           read options from this file\n"
    "  --password-file=<file>    require the password in this file\n"
    "  --data-dir=<directory>    keep the items across restarts\n"
    "  --http=<address>          serve the dashboard and metrics on this host:port\n"
    "\n"
    "All options follow, grouped by task.\n";

void
options_help(FILE *out)
{
	bool shown[SETTING_COUNT] = {false};

	/* Programs read the version from the first line, as with memcached. */
	(void)fprintf(out, "ringcached %s\n%s", PACKAGE_VERSION, introduction);
#define GROUP(title, names) help_group(out, title, names, shown);
#include "server/main/tbl/help_groups.h"
#undef GROUP
	(void)fprintf(out, "%-*s", TEXT_COLUMN, "-o, --extended=<list>");
	print_wrapped(
	    out, "comma-separated extended options: name, name=value or no_name", TEXT_COLUMN);
	help_compat(out);
	(void)fputs(
	    "\nThe defaults are those of --profile=cache. man ringcached explains each choice,\n"
	    "the configuration file, signals and exit statuses.\n",
	    out);
}

/* ---------------------------------------------------------------- the manual page */

/* Text with what man(7) would take for commands made harmless. */
static void
man_text(FILE *out, const char *text)
{
	for (; *text != '\0'; text++) {
		if (*text == '-')
			(void)fputs("\\-", out);
		else if (*text == '\\')
			(void)fputs("\\e", out);
		else
			(void)fputc(*text, out);
	}
}

static void
man_range(FILE *out, enum setting_id id)
{
	const struct setting_row *row = settings_row(id);
	char value[SETTINGS_ERROR_MAX];

	if (spell_default(id, value)) {
		(void)fputs("Default: ", out);
		man_text(out, value);
		(void)fputs(".\n", out);
	}
	if (row->max > row->min && !is_size(row) && id != SETTING_item_size_max &&
	    id != SETTING_unix_mask && row->max < INT32_MAX) {
		(void)fprintf(out, "%s ", row->min < 0 ? "From" : "Range:");
		(void)snprintf(value, sizeof(value), "%.12g to %.12g", row->min, row->max);
		man_text(out, value);
		(void)fputs(".\n", out);
	}
}

static void
man_choices(FILE *out, enum setting_id id)
{
	const struct setting_choice *choice = settings_choices(id);

	for (; choice != NULL && choice->name != NULL; choice++) {
		(void)fputs(".br\n.B ", out);
		man_text(out, choice->name);
		(void)fputs("\n", out);
		man_text(out, choice->text);
		(void)fputs(".\n", out);
	}
}

static void
man_row(FILE *out, enum setting_id id)
{
	const struct setting_row *row = settings_row(id);
	char option[128];

	spell_option(id, option, sizeof(option));
	(void)fputs(".TP\n.B ", out);
	man_text(out, option);
	(void)fprintf(out, "\n%c", toupper((unsigned char)row->text[0]));
	man_text(out, row->text + 1);
	(void)fputs(".\n", out);
	if (row->effect == EFFECT_COMPAT || row->effect == EFFECT_UNNAMED)
		(void)fputs("Ignored; accepted for compatibility.\n", out);
	else if (row->effect == EFFECT_ABSENT)
		(void)fputs("Not supported by this build.\n", out);
	else if (row->effect == EFFECT_LIVE)
		(void)fputs("A reload applies a change.\n", out);
	man_range(out, id);
	man_choices(out, id);
}

static void
man_place(FILE *out, enum setting_place place, enum setting_effect effect)
{
	for (unsigned id = 0; id < SETTING_COUNT; id++) {
		const struct setting_row *row = settings_row(id);
		const unsigned listed_as = row->effect == EFFECT_LIVE ? EFFECT_ACTS : row->effect;

		if (row->place == place && (place == PLACE_OPTION || listed_as == effect))
			man_row(out, id);
	}
}

static const char man_head[] =
    ".\\\" Generated from the settings table by make manual.\n"
    ".TH RINGCACHED 1\n"
    ".SH NAME\n"
    "ringcached \\- distributed in\\-memory cache that speaks the memcached and Redis protocols\n"
    ".SH SYNOPSIS\n"
    ".B ringcached\n"
    ".RI [ options ]\n"
    ".SH DESCRIPTION\n"
    "On one machine, ringcached is a drop\\-in replacement for memcached, with the same clients and options.\n"
    "Redis clients connect to the same port, and see the same items.\n"
    "With \\-\\-peers or \\-\\-join, several nodes form one replicated cache in which any node serves any key.\n"
    "By default, ringcached listens on port 11211 on all interfaces and uses 64 megabytes for items.\n"
    "To replace a Redis server, use \\-\\-profile=redis or \\-\\-redis\\-conf, which change many of the defaults below.\n"
    ".SH OPTIONS\n";

static const char man_tail[] =
    ".SH VALUES\n"
    "Spaces and quotes around a value are ignored. An option and its value may be passed as one argument, as in\n"
    "\"\\-m 1024\". Sizes accept the suffixes k, m, g and t (64m, 64MB, 1.5g, 4Gi). Times accept us, ms, s, min, h and d.\n"
    "A file name keeps its trailing space if a file with that exact name exists.\n"
    ".SH CONFIGURATION FILE\n"
    "The \\-\\-config file has one option per line, by its long name: \"memory\\-limit 4096\" or \"memory\\-limit = 4096\".\n"
    "Extended options are written in the same way. A flag takes yes or no, or stands alone. # starts a comment, and\n"
    "\"include PATH\" reads other files; PATH may end in a wildcard. Relative paths start at the file's directory.\n"
    "Lines such as \"\\-m 64\" work too, so Debian's /etc/memcached.conf needs no changes; its \\-d and logfile are ignored.\n"
    "The limit is 1 MiB and 4096 options, including all included files.\n"
    ".SH SIGNALS\n"
    ".TP\n"
    ".B SIGTERM, SIGINT\n"
    "Shut down. With automatic failover, a cluster node first hands its keys over to other nodes, waiting\n"
    "up to \\-\\-peer\\-timeout, and answers the requests that it has received.\n"
    "It waits for a peer that is still resyncing its items, until no resync has advanced for 4 minutes. With \\-e it waits 6 seconds, except under systemd.\n"
    ".TP\n"
    ".B SIGUSR1\n"
    "Shut down gracefully, after answering the requests already received. A cluster node also waits for forwarded\n"
    "requests and for replication, up to about twice \\-\\-peer\\-timeout.\n"
    "With \\-e, all three signals save the cache.\n"
    ".TP\n"
    ".B SIGHUP\n"
    "Reload the \\-\\-config and \\-\\-redis\\-conf files, the users (\\-\\-users, \\-Y, \\-S), the TLS certificate, the files\n"
    "of \\-\\-remote and the \\-\\-secret file, as the \\-u user, and reopen the \\-\\-log\\-file.\n"
    "If a configuration file has an error, nothing is reloaded. Changes that need a restart are logged.\n"
    "If the secret has changed, the node connects with the new secret and also accepts the previous one until the\n"
    "next SIGHUP.\n"
    ".SH REDIS ARGUMENTS\n"
    "With a Redis profile, a redis.conf and its directives work as arguments, as in\n"
    "\\-\\-profile=redis redis.conf \\-\\-maxmemory 256mb \\-\\-save 60 1.\n"
    "Called as redis\\-server or valkey\\-server, the program accepts only the syntax of Redis, and implies \\-A.\n"
    ".PP\n"
    "Without a Redis profile, an argument that is not an option is ignored with a warning, as in memcached. It stops the start\n"
    "if it asks for a login, or names a file that does so or cannot be read.\n";

static const char man_environment[] =
    ".SH ENVIRONMENT\n"
    ".TP\n"
    ".B REDIS_PASSWORD, VALKEY_PASSWORD, MEMCACHED_PASSWORD\n"
    "In the container image, the password that clients need if no other login is configured, as in Bitnami's images.\n"
    "MEMCACHED_USERNAME, REDIS_ACLFILE and VALKEY_ACLFILE work too. With the suffix _FILE, each names a file that has the value.\n"
    ".TP\n"
    ".B MEMCACHED_PORT_FILENAME\n"
    "Write the listening ports to this file, one per line, such as \"TCP INET: 11211\".\n"
    ".TP\n"
    ".B MEMCACHED_SASL_PWDB\n"
    "File of user:password lines for \\-S. If HOST is this host's name, NAME@HOST is the user NAME.\n"
    ".TP\n"
    ".B SASL_CONF_PATH\n"
    "Directories, separated by colons, in which \\-S looks for libsasl2's memcached.conf. The default is /etc/sasl:/etc/sasl2.\n"
    ".TP\n"
    ".B NOTIFY_SOCKET\n"
    "Socket for notifying systemd of readiness and shutdown.\n"
    ".TP\n"
    ".B RINGCACHED_DEFAULT_LISTEN\n"
    "The addresses to listen on if no option or file specifies any. script/server sets it to 127.0.0.1.\n"
    ".TP\n"
    ".B RINGCACHED_READINESS\n"
    "If this is strict, as in the Helm chart, a cluster node becomes ready only after it has joined its peers and has all of its items,\n"
    "and not with settings that would harm the cluster. The nodes must then start at the same time.\n"
    ".TP\n"
    ".B RINGCACHE_IMAGE_DATA\n"
    "The container image sets it. redis\\-server then has the defaults of the image of Redis, without protected mode.\n"
    ".TP\n"
    ".B RINGCACHE_OPT_*\n"
    "One option each, such as RINGCACHE_OPT_MEMORY_LIMIT=4096. Empty variables are ignored.\n"
    ".TP\n"
    ".B STATE_DIRECTORY\n"
    "Default for \\-\\-state\\-dir. systemd sets it.\n"
    ".SH EXIT STATUS\n"
    ".TP\n"
    ".B 0\n"
    "Stopped by a signal or the shutdown command.\n"
    ".TP\n"
    ".B 1\n"
    "Invalid option value, or any error not listed here.\n"
    ".TP\n"
    ".B 64\n"
    "Conflicting options, an option that this build does not support, an invalid port, protocol or certificate,\n"
    "or a start as root without \\-u.\n"
    ".TP\n"
    ".B 65\n"
    "The saved libraries of functions cannot be loaded.\n"
    ".TP\n"
    ".B 67\n"
    "Unknown user.\n"
    ".TP\n"
    ".B 69\n"
    "io_uring is unavailable, but \\-\\-io=uring was given.\n"
    ".TP\n"
    ".B 70\n"
    "The keeper (failover agent) exited or hung. Restart the node.\n"
    ".TP\n"
    ".B 71\n"
    "Operating system error, such as a port that is already in use.\n"
    ".TP\n"
    ".B 73\n"
    "The \\-\\-log\\-file cannot be opened.\n"
    ".TP\n"
    ".B 75\n"
    "No \\-\\-join node responded.\n"
    ".TP\n"
    ".B 78\n"
    "Invalid configuration file, RINGCACHE_OPT_* variable, peer list, node name or secret.\n"
    "Also a \\-\\-data\\-dir that is in use, and with \\-\\-durable, a start that would lose items.\n"
    ".SH NOTES\n"
    "Without \\-\\-log\\-file, the log goes to standard error, or to syslog if \\-d is given without \\-v.\n"
    "With \\-d, the command returns once the server is ready or has failed to start.\n"
    ".SH SEE ALSO\n"
    ".BR memcached (1),\n"
    ".BR ringctl (1),\n"
    ".BR ringbench (1)\n";

void
options_manual(FILE *out)
{
	(void)fputs(man_head, out);
	man_place(out, PLACE_OPTION, EFFECT_ACTS);
	(void)fputs(
	    ".TP\n.B \\-o, \\-\\-extended=<list>\nComma\\-separated extended options; see below.\n",
	    out);
	(void)fputs(".SH RINGCACHE OPTIONS\n", out);
	man_place(out, PLACE_OWN, EFFECT_ACTS);
	(void)fputs(
	    ".SH EXTENDED OPTIONS\nTo turn a flag off, prefix its name with\n.BR no_ .\n", out);
	man_place(out, PLACE_SUB, EFFECT_ACTS);
	man_place(out, PLACE_OWNSUB, EFFECT_ACTS);
	(void)fputs(".SH IGNORED EXTENDED OPTIONS\n", out);
	man_place(out, PLACE_SUB, EFFECT_COMPAT);
	man_place(out, PLACE_SUB, EFFECT_UNNAMED);
	(void)fputs(man_tail, out);
	(void)fputs(man_environment, out);
}
