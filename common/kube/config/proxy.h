/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* proxy - decides which proxy, if any, is used to reach a server. The rules are those of Go programs such as
 * kubectl, and differ from curl's. Pure: the caller passes the environment.
 *
 * - The kubeconfig's proxy-url is always used, even for a loopback server or one in NO_PROXY.
 * - Otherwise HTTPS_PROXY applies to an https:// server and HTTP_PROXY to an http:// server, unless the server
 *   is "localhost", has a loopback address or matches NO_PROXY. ALL_PROXY is ignored.
 * - The lower-case name of a variable is read only if the upper-case one is unset or empty.
 * - NO_PROXY is a comma-separated list of "*", CIDRs, IP addresses and domains. An address or a domain may
 *   have a port. "example.com" matches that name and its subdomains; ".example.com" and "*.example.com"
 *   match only the subdomains. Names are never resolved. */
#include "common/base/base.h"
#include "common/base/err.h"

constexpr int PROXY_HOST_MAX = 255; /* Longest host of a proxy URL or of a NO_PROXY entry. */

struct proxy_query {
        const char *host; /* The server's name or IP address. An IPv6 address may be in brackets. */
        const char *port; /* In decimal, also if it is the scheme's default port. */
        bool is_tls;
        const char *proxy_url; /* From the kubeconfig, or nullptr. */
        char *const *env; /* Null-terminated "NAME=VALUE" entries, like environ. */
};

struct proxy {
        /* "scheme://host:port" for CURLOPT_PROXY, or "" for a direct connection. Contains no credentials, so
         * it may appear in messages. */
        char url[PROXY_HOST_MAX + 32];
        const char *source; /* "proxy-url" or the variable's name; nullptr for a direct connection. */
        /* Percent-encoded "user:password", or nullptr. Borrowed from the query and not NUL-terminated. */
        const char *userinfo;
        size_t userinfo_len;
};

/* Returns 0, or -EINVAL with a message in @e if the proxy that applies has an invalid URL. The message does
 * not quote the URL, which may contain a password. */
int proxy_select(struct proxy *ret, const struct proxy_query *q, struct err *e) MUST_CHECK;
