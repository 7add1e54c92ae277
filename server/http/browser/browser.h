/* server/http/browser/browser.h: the routes of the key browser. The HTTP thread calls them, after
 * access_allows has found out who the client is. */
#ifndef SERVER_HTTP_BROWSER_BROWSER_H
#define SERVER_HTTP_BROWSER_BROWSER_H

struct evhttp_request;
struct http_site;

/* /v1/keys: one page of the keys that match a pattern. */
void browser_search(struct http_site *site, struct evhttp_request *request, const char *rest);

/* /v1/key: the type, TTL and size of a key, and one page of its value. */
void browser_show(struct http_site *site, struct evhttp_request *request, const char *rest);

#endif
