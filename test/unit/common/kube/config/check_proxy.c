/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the choice of a proxy: which variable applies, NO_PROXY, and the proxy's URL. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/kube/config/proxy.h"
#include "test/lib/unit.h"

#define ENV(text) ((char[]){ text })
#define P         "http://p:1"

static const struct {
        bool is_tls;
        const char *host, *proxy_url;
        char *env[4];
        const char *url, *source;
} choices[] = {
        { true, "api", nullptr, {}, "", nullptr },
        { true, "api", nullptr, { ENV("HTTPS_PROXY=" P) }, P, "HTTPS_PROXY" },
        { true, "api", nullptr, { ENV("https_proxy=x"), ENV("HTTPS_PROXY=" P) }, P, "HTTPS_PROXY" },
        { true, "api", nullptr, { ENV("HTTPS_PROXY="), ENV("https_proxy=" P) }, P, "https_proxy" },
        { true, "api", nullptr, { ENV("HTTP_PROXY=" P), ENV("HTTPS_PROXY_2=" P) }, "", nullptr },
        { true, "api", nullptr, { ENV("ALL_PROXY=" P), ENV("all_proxy=" P) }, "", nullptr },
        { false, "api", nullptr, { ENV("HTTPS_PROXY=" P) }, "", nullptr },
        { false, "api", nullptr, { ENV("http_proxy=x"), ENV("HTTP_PROXY=" P) }, P, "HTTP_PROXY" },
        { true, "api", nullptr, { ENV("HTTPS_PROXY=" P), ENV("no_proxy=api") }, "", nullptr },
        { true, "api", nullptr, { ENV("HTTPS_PROXY=" P), ENV("no_proxy=api"), ENV("NO_PROXY=x") }, P,
                "HTTPS_PROXY" },
        { true, "api", nullptr, { ENV("HTTPS_PROXY=" P), ENV("no_proxy=x"), ENV("NO_PROXY=api") }, "",
                nullptr },
        { true, "api", nullptr, { ENV("HTTPS_PROXY=ftp://unused"), ENV("NO_PROXY=api") }, "", nullptr },
        { true, "api", P, { ENV("HTTPS_PROXY=x"), ENV("NO_PROXY=*") }, P, "proxy-url" },
        { true, "127.0.0.1", P, {}, P, "proxy-url" },
};

TEST(source_is_chosen, .rows = ARRAY_LEN(choices))
{
        const struct proxy_query q = { choices[_i].host, "6443", choices[_i].is_tls, choices[_i].proxy_url,
                choices[_i].env };
        struct proxy p;

        ck_assert_int_eq(proxy_select(&p, &q, nullptr), 0);
        ck_assert_str_eq(p.url, choices[_i].url);
        ck_assert_pstr_eq(p.source, choices[_i].source);
}

static const struct {
        const char *host, *no_proxy; /* The server's port is 6443. */
        bool is_direct;
} exceptions[] = {
        { "localhost", "", true },
        { "127.9.9.9", "", true },
        { "[::1]", "", true },
        { "[::ffff:127.0.0.1]", "", true },
        { "127.example.com", "", false },
        { "localhost.example.com", "", false },
        { "api", "x, * ,y", true },
        { "10.0.0.1", "*", true },
        { "api", " ,,\t", false },
        { "api", ":6443", false },
        { "api", "x api", false },
        { "api", "a*", false },
        { "example.com", "example.com", true },
        { "a.Example.com", "x,EXAMPLE.com ", true },
        { "badexample.com", "example.com", false },
        { "com", "example.com", false },
        { "a.example.com", ".example.com", true },
        { "example.com", ".example.com", false },
        { "a.b.example.com", "*.example.com", true },
        { "example.com", "*.example.com", false },
        { "example.com", "example.com:6443", true },
        { "example.com", "example.com:443", false },
        { "10.0.0.1", "10.0.0.1", true },
        { "10.0.0.11", "10.0.0.1", false },
        { "10.0.0.1", ".0.1", false },
        { "10.0.0.1", "10.0.0.1:6443", true },
        { "10.0.0.1", "10.0.0.1:443", false },
        { "10.0.0.1", "10.9.9.9/8", true },
        { "11.0.0.1", "10.0.0.0/8", false },
        { "10.0.0.1", "10.0.0.0/33", false },
        { "api", "0.0.0.0/0", false },
        { "10.0.0.1", "::/0", false },
        { "[fd00::1]", "FD00::/8", true },
        { "[fd00::1]", "fe00::/8", false },
        { "fd00::1", "fd00:0::1", true },
        { "[fd00::1]", "[fd00::1]:6443", true },
        { "[fd00::1]", "[fd00::1]:443", false },
        { "[fd00::1]", "[fd00::1]", false },
};

TEST(no_proxy_is_matched, .rows = ARRAY_LEN(exceptions))
{
        char list[1200];
        char *env[] = { ENV("HTTPS_PROXY=" P), list, nullptr };
        const struct proxy_query q = { exceptions[_i].host, "6443", true, nullptr, env };
        struct proxy p;

        /* The first entry is too long to be a host, and must not hide the others. */
        (void)snprintf(list, sizeof(list), "NO_PROXY=%01000d,%s", 0, exceptions[_i].no_proxy);
        ck_assert_int_eq(proxy_select(&p, &q, nullptr), 0);
        ck_assert_msg(!p.source == exceptions[_i].is_direct, "%s with %s", q.host, exceptions[_i].no_proxy);
}

static const struct {
        const char *text, *url, *userinfo; /* `url` is nullptr if `text` is invalid. */
} urls[] = {
        { "p", "http://p:80", nullptr },
        { "p:3128", "http://p:3128", nullptr },
        { "HTTP://p/", "http://p:80", nullptr },
        { "https://p", "https://p:443", nullptr },
        { "socks5://p", "socks5h://p:1080", nullptr },
        { "socks5h://10.0.0.1:65535", "socks5h://10.0.0.1:65535", nullptr },
        { "http://[fd00::1]:8/x?y", "http://[fd00::1]:8", nullptr },
        { "http://me:secret@p:1", P, "me:secret" },
        { "me:a@secret%2F@p:1", P, "me:a@secret%2F" },
        { "http://me:1/secret@p", nullptr, nullptr },
        { "http://me:secret", nullptr, nullptr },
        { "ftp://me:secret@p", nullptr, nullptr },
        { "http://", nullptr, nullptr },
        { "p:65536", nullptr, nullptr },
        { "fd00::1", nullptr, nullptr },
        { "[fd00::1", nullptr, nullptr },
        { "[a:b]", nullptr, nullptr },
        { "p\n", nullptr, nullptr },
};

TEST(url_is_parsed, .rows = ARRAY_LEN(urls))
{
        const struct proxy_query q = { "api", "443", true, urls[_i].text, nullptr };
        CLEANUP(freep) char *userinfo = nullptr;
        struct err e = {};
        struct proxy p;

        ck_assert_int_eq(proxy_select(&p, &q, &e), urls[_i].url ? 0 : -EINVAL);
        if (!urls[_i].url) {
                ck_assert_msg(strstr(e.text, "proxy-url") && !strstr(e.text, "secret"), "%s", e.text);
                return;
        }
        ck_assert_str_eq(p.url, urls[_i].url);
        userinfo = p.userinfo ? strndup(p.userinfo, p.userinfo_len) : nullptr;
        ck_assert_pstr_eq(userinfo, urls[_i].userinfo);
}

TEST(host_length_is_limited)
{
        char url[400];
        const struct proxy_query q = { "api", "443", true, url, nullptr };
        struct proxy p;

        for (int n = PROXY_HOST_MAX; n < PROXY_HOST_MAX + 20; n++) {
                (void)snprintf(url, sizeof(url), "socks5://%0*d:65535", n, 0);
                ck_assert_int_eq(proxy_select(&p, &q, nullptr), n == PROXY_HOST_MAX ? 0 : -EINVAL);
        }
}

UNIT_MAIN();
