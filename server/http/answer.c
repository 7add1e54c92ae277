/* server/http/answer.c: what is at which path, and who may ask for it. libevent itself answers what is no HTTP, or too long. */
#include <string.h>

#include "server/core/server.h"
#include "server/http/browser/browser.h"
#include "server/http/files.h"
#include "server/http/impl.h"
#include "server/http/reply.h"

static void
tell_health(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	(void)rest;
	if (health_is_alive(site->server))
		reply_text(request, HTTP_OK, REPLY_TEXT, SLICE_LITERAL("alive\n"));
	else
		reply_error(request, HTTP_SERVUNAVAIL, "%s", health_read(site->server).reason);
}

static void
tell_readiness(struct http_site *site, struct evhttp_request *request, const char *rest)
{
	const struct health_report health = health_read(site->server);

	(void)rest;
	if (health_passes_probe(site->server, health.state))
		reply_text(request, HTTP_OK, REPLY_TEXT, SLICE_LITERAL("ready\n"));
	else
		reply_error(request, HTTP_SERVUNAVAIL, "%s", health.reason);
}

/* ---------------------------------------------------------------- paths */

/* One that ends with a slash takes what follows it as REST; so does /v1/stats. */
static const struct path {
	const char *path;
	const char *allow; /* the methods */
	enum access access;
	void (*answer)(struct http_site *site, struct evhttp_request *request, const char *rest);
} paths[] = {
    {"/", "GET, HEAD", ACCESS_ALL, files_page},
    {"/metrics", "GET, HEAD", ACCESS_ALL, metrics_answer},
    {"/healthz", "GET, HEAD", ACCESS_ALL, tell_health},
    {"/readyz", "GET, HEAD", ACCESS_ALL, tell_readiness},
    {"/v1/openapi.json", "GET, HEAD", ACCESS_ALL, files_openapi},
    {ITEMS_PATH, "GET, HEAD, PUT, DELETE", ACCESS_ITEM, items_answer},
    {"/v1/prefixes/", "DELETE", ACCESS_PREFIX, prefixes_answer},
    {"/v1/keys", "GET, HEAD, POST", ACCESS_COMMANDS, browser_search},
    {"/v1/key", "GET, HEAD, POST", ACCESS_COMMANDS, browser_show},
    {"/v1/cluster", "GET, HEAD", ACCESS_CLIENT, view_cluster},
    {"/v1/history", "GET, HEAD", ACCESS_CLIENT, view_history},
    {"/v1/overview", "GET, HEAD", ACCESS_KEYS, view_overview},
    {"/v1/activity", "GET, HEAD", ACCESS_KEYS, view_activity},
    {"/v1/clients", "GET, HEAD", ACCESS_KEYS, clients_answer},
    {"/v1/memory", "GET, HEAD", ACCESS_CLIENT, usage_memory},
    {"/v1/commands", "GET, HEAD", ACCESS_CLIENT, usage_commands},
    {"/v1/stats", "GET, HEAD", ACCESS_CLIENT, view_stats},
    {"/v1/stats/", "GET, HEAD", ACCESS_STATS, view_stats},
    {"/v1/admin/cluster/rebalance", "POST", ACCESS_ADMIN, jobs_rebalance},
    {"/v1/admin/jobs/", "GET, HEAD", ACCESS_ADMIN, jobs_answer},
};

/* Returns what is at PATH, and in *REST what follows; NULL where there is nothing. */
static const struct path *
find(const char *path, const char **rest)
{
	for (size_t i = 0; path != NULL && i < sizeof(paths) / sizeof(paths[0]); i++) {
		size_t len = strlen(paths[i].path);
		bool takes_rest = len > 1 && paths[i].path[len - 1] == '/';

		*rest = path + len;
		if (strncmp(path, paths[i].path, len) == 0 && (path[len] == '\0') == !takes_rest)
			return &paths[i];
	}
	return NULL;
}

static bool
takes_key(const struct path *path)
{
	return path->access == ACCESS_ITEM || path->access == ACCESS_PREFIX;
}

/* Whether METHOD is one of the list ALLOW. */
static bool
is_allowed(const char *allow, enum evhttp_cmd_type method)
{
	switch (method) {
	case EVHTTP_REQ_GET:
	case EVHTTP_REQ_HEAD:
		return strncmp(allow, "GET", 3) == 0;
	case EVHTTP_REQ_PUT:
		return strstr(allow, "PUT") != NULL;
	case EVHTTP_REQ_DELETE:
		return strstr(allow, "DELETE") != NULL;
	case EVHTTP_REQ_POST:
		return strstr(allow, "POST") != NULL;
	default:
		return false;
	}
}

bool
request_is_read(const struct evhttp_request *request)
{
	const enum evhttp_cmd_type method = evhttp_request_get_command(request);

	return method == EVHTTP_REQ_GET || method == EVHTTP_REQ_HEAD;
}

void
answer_request(struct http_site *site, struct evhttp_request *request)
{
	const char *rest;
	const struct path *path =
	    find(evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request)), &rest);

	if (path == NULL) {
		reply_error(request, HTTP_NOTFOUND,
		    "not found; see /, /metrics, /healthz, /readyz and /v1/openapi.json");
		return;
	}
	if (!is_allowed(path->allow, evhttp_request_get_command(request))) {
		reply_header(request, "Allow", path->allow);
		reply_error(request, HTTP_BADMETHOD, "method not allowed; use %s", path->allow);
		return;
	}
	if (site->probes_only && path->answer != tell_health)
		tell_readiness(site, request, rest);
	else if ((!takes_key(path) || pool_header_apply(site, request, &rest)) &&
	    access_allows(site, request, path->access, rest))
		path->answer(site, request, rest);
}
