/* SPDX-License-Identifier: Apache-2.0 */
/* Implements proxy.h. Pure: no I/O, clock or logging. */
#include "common/kube/config/proxy.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/base/ip.h"

#define SPACES     " \t\r\n\v\f"
#define DIGITS     "0123456789"
#define NAME_CHARS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._"
constexpr size_t ENTRY_SIZE = PROXY_HOST_MAX + sizeof("[]:65535");

struct proxy_host {
        const char *name; /* Without brackets; not NUL-terminated. */
        size_t len;
        const char *port; /* "" if there is none. */
        struct ip ip; /* The family is IP_NONE if `name` is not an IP address. */
};

/* Returns the value of the variable @upper or else @lower, and stores the name in *ret_name. Returns nullptr
 * if both are unset or empty. */
static const char *lookup(const char **ret_name, char *const *env, const char *upper, const char *lower)
{
        const char *const names[] = { upper, lower };

        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                size_t n = strlen(names[i]);

                for (char *const *v = env; v && *v; v++)
                        if (strncmp(*v, names[i], n) == 0 && (*v)[n] == '=' && (*v)[n + 1] != '\0') {
                                *ret_name = names[i];
                                return *v + n + 1;
                        }
        }
        return nullptr;
}

/* Splits "host", "host:port", "[host]" or "[host]:port". Any other text, such as an IPv6 address without
 * brackets, is a host as a whole. */
static struct proxy_host split_host(const char *text)
{
        struct proxy_host h = { .name = text, .len = strlen(text), .port = "" };
        const char *end = strchr(text, text[0] == '[' ? ']' : ':');

        if (end && text[0] == '[' && (end[1] == '\0' || end[1] == ':')) {
                h.name = text + 1;
                h.len = (size_t)(end - h.name);
                h.port = end[1] == ':' ? end + 2 : "";
        } else if (end && text[0] != '[' && !strchr(end + 1, ':')) {
                h.len = (size_t)(end - text);
                h.port = end + 1;
        }
        if (ip_parse_n(&h.ip, h.name, h.len) < 0)
                h.ip.family = IP_NONE;
        return h;
}

/* ---- servers that are reached directly ---- */

static bool is_loopback(const struct proxy_host *h)
{
        static const struct ip v6 = { .family = IP_V6, .b = { [15] = 1 } };

        if (h->ip.family == IP_NONE)
                return h->len == strlen("localhost") && strncmp(h->name, "localhost", h->len) == 0;
        return h->ip.family == IP_V4 ? h->ip.b[0] == 127 : ip_equal(&h->ip, &v6);
}

static bool is_in_domain(const struct proxy_host *server, const char *domain, size_t len)
{
        const char *tail;

        if (len >= 2 && domain[0] == '*' && domain[1] == '.') {
                domain++;
                len--;
        }
        if (len == 0 || len > server->len)
                return false;
        tail = server->name + server->len - len;
        return strncasecmp(tail, domain, len) == 0 &&
                (domain[0] == '.' || tail == server->name || tail[-1] == '.');
}

static bool matches_entry(const struct proxy_host *server, const char *entry)
{
        struct proxy_host h = split_host(entry);
        struct ip_prefix cidr;

        if (strcmp(entry, "*") == 0)
                return true;
        if (strchr(entry, '/'))
                return server->ip.family != IP_NONE && ip_prefix_parse(&cidr, entry, nullptr) == 0 &&
                        ip_prefix_has(&cidr, &server->ip);
        /* Go accepts brackets only together with a port. */
        if (entry[0] == '[' && entry[strlen(entry) - 1] == ']')
                return false;
        if (h.port[0] != '\0' && strcmp(h.port, server->port) != 0)
                return false;
        if (h.ip.family != IP_NONE || server->ip.family != IP_NONE)
                return h.ip.family == server->ip.family && ip_equal(&h.ip, &server->ip);
        return is_in_domain(server, h.name, h.len);
}

static bool matches_list(const struct proxy_host *server, const char *list)
{
        while (*(list += strspn(list, SPACES ",")) != '\0') {
                size_t whole = strcspn(list, ","), n = whole;
                char entry[ENTRY_SIZE];

                while (n > 0 && strchr(SPACES, list[n - 1]))
                        n--;
                if (n < sizeof(entry)) {
                        memcpy(entry, list, n);
                        entry[n] = '\0';
                        if (matches_entry(server, entry))
                                return true;
                }
                list += whole;
        }
        return false;
}

/* ---- the proxy's URL ---- */

/* The port is always passed to curl, whose default for an HTTP proxy is 1080. Go lets a SOCKS5 proxy resolve
 * the server's name, which curl calls socks5h. Only curl supports SOCKS4. */
static const struct {
        const char *prefix, *curl_prefix, *port;
} schemes[] = {
        { "http://", "http://", "80" },
        { "https://", "https://", "443" },
        { "socks5://", "socks5h://", "1080" },
        { "socks5h://", "socks5h://", "1080" },
        { "socks4://", "socks4://", "1080" },
        { "socks4a://", "socks4a://", "1080" },
};

static bool is_valid_port(const char *port)
{
        size_t n = strlen(port);

        return strspn(port, DIGITS) == n && (n < 5 || (n == 5 && strcmp(port, "65535") <= 0));
}

/* Parses "[scheme://][userinfo@]host[:port][/path]". Returns false if @text is invalid. */
static bool parse_url(struct proxy *p, const char *text)
{
        char authority[ENTRY_SIZE];
        struct proxy_host h;
        const char *at;
        size_t scheme = 0, n;
        bool has_colon;

        if (strstr(text, "://")) {
                while (strncasecmp(text, schemes[scheme].prefix, strlen(schemes[scheme].prefix)) != 0)
                        if (++scheme == ARRAY_LEN(schemes))
                                return false;
                text += strlen(schemes[scheme].prefix);
        }
        at = strrchr(text, '@');
        if (at) {
                p->userinfo = text;
                p->userinfo_len = (size_t)(at - text);
                if (strcspn(text, "/?#") < p->userinfo_len)
                        return false;
                text = at + 1;
        }
        n = strcspn(text, "/?#");
        if (n >= sizeof(authority))
                return false;
        memcpy(authority, text, n);
        authority[n] = '\0';
        h = split_host(authority);
        has_colon = memchr(h.name, ':', h.len) != nullptr;
        if (h.len == 0 || h.len > PROXY_HOST_MAX || !is_valid_port(h.port) ||
                (has_colon ? h.ip.family == IP_NONE || authority[0] != '['
                           : strspn(h.name, NAME_CHARS) < h.len))
                return false;
        return snprintf(p->url, sizeof(p->url), has_colon ? "%s[%.*s]:%s" : "%s%.*s:%s",
                       schemes[scheme].curl_prefix, (int)h.len, h.name,
                       h.port[0] != '\0' ? h.port : schemes[scheme].port) < (int)sizeof(p->url);
}

int proxy_select(struct proxy *ret, const struct proxy_query *q, struct err *e)
{
        struct proxy p = { .source = "proxy-url" };
        const char *url = q->proxy_url;

        if (!url) {
                struct proxy_host server = split_host(q->host);
                const char *name, *no_proxy = lookup(&name, q->env, "NO_PROXY", "no_proxy");

                server.port = q->port;
                if (!is_loopback(&server) && !(no_proxy && matches_list(&server, no_proxy)))
                        url = q->is_tls ? lookup(&p.source, q->env, "HTTPS_PROXY", "https_proxy")
                                        : lookup(&p.source, q->env, "HTTP_PROXY", "http_proxy");
        }
        if (!url)
                p.source = nullptr;
        else if (!parse_url(&p, url))
                return err_set(e, -EINVAL,
                        "%s is not a valid proxy URL: use http://, https:// or socks5://[USER:PASSWORD@]HOST[:PORT], "
                        "and percent-encode special characters in the password",
                        p.source);
        *ret = p;
        return 0;
}
