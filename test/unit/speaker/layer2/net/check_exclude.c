/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing of excludel2.yaml and the matching of interface names, including compatibility with Go's
 * regular expressions. */
#include <stdlib.h>
#include <string.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "speaker/layer2/net/exclude.h"
#include "test/lib/unit.h"

/* Each case has a Go pattern, a name that it matches, and a name that it does not match (nullptr if there is
 * none). The cases were checked against Go's regexp package. */
static const struct {
        const char *pattern, *yes, *no;
} match_cases[] = {
        { "^docker.*", "docker0", "mydocker0" },
        { "^lo$", "lo", "lo0" },
        { "veth", "myveth1", "eth0" }, /* patterns are unanchored */
        { "^eth[0-9]+$", "eth12", "ethx" },
        { "^eth[^0-9]", "ethx", "eth1" },
        { "^eth\\d+$", "eth12", "ethd" },
        { "^eth\\D", "ethx", "eth1" },
        { "^\\w+$", "eth_0", "eth.0" },
        { "\\W", "eth.0", "eth_0" },
        { "\\s", "a b", "ab" },
        { "\\S", "ab", " " },
        { "^eth0\\.10$", "eth0.10", "eth0x10" },
        { "^[\\w.-]+$", "eth0.10-a", "eth0/1" },
        { "^[\\d]+$", "12", "d" },
        { "^[[:alpha:]]+$", "eth", "eth0" },
        { "^a|b$", "xb", "bx" },
        { "^(a|b)$", "b", "ab" },
        { "^(?:a|b)x$", "bx", "b" },
        { "^a*?b$", "aab", "ac" },
        { "^a+?$", "aa", "b" },
        { "^a??b$", "b", "aab" },
        { "^a{2}$", "aa", "a" },
        { "^a{2,}$", "aaa", "a" },
        { "^a{1,2}?$", "aa", "aaa" },
        { "^a{$", "a{", "a" },
#if PCRE2_MINOR < 43 /* later versions read {,n} as {0,n}, as Perl does */
        { "^a{,2}$", "a{,2}", "aa" },
#endif
        { "^a{x}$", "a{x}", "ax" },
        { "^a}$", "a}", "a" },
        { "\\Aeth\\z", "eth", "xeth" },
        { "\\bv1\\b", "a v1", "av1" },
        { "^\\<a\\>$", "<a>", "a" }, /* literals in Go, but word anchors in the C library */
        { "^\\`\\'$", "`'", "" },
        { "^\\-\\_\\/\\@\\:$", "-_/@:", "" },
        { "^[\\-\\].]+$", "-].", "a" },
        { "^[]a]+$", "]a", "b" },
        { "^[^]a]+$", "b", "]" },
        { "^[a\\]]+$", "a]", "b" },
        { "^[\\^]+$", "^", "a" },
        { "^[a^]+$", "a^", "b" },
        { "^[\\^-]+$", "^-", "a" },
        { "^[^^]+$", "a", "^" },
        { "^[a-]+$", "a-", "b" },
        { "^[-a]+$", "a-", "b" },
        { "^[+--]+$", "+,-", "." },
        { "^[a-c0-2]+$", "a2c", "d" },
        { "^[\\[.]+$", "[.", "a" },
        { "^[.[]+$", "[.", "a" },
        { "^[[.]+$", "[.", "a" },
        { "(?i)^ETH", "eth0", "xeth" },
        { "", "anything", nullptr },
        { ".", "a", "" },
        { "^\\$\\^\\|\\(\\)\\[\\]\\{\\}\\*\\+\\?\\\\$", "$^|()[]{}*+?\\", "" },
        { "^en(p[0-9]+s[0-9]+|o[0-9]+)$", "enp3s0", "ens3" },
        /* Cases in which PCRE2's default behaviour differs from Go's. */
        { "^eth0$", "eth0", "eth0\n" },
        { "^eth0\\z", "eth0", "eth0\n" },
        { "^[\\w-.]+$", "eth0.10-a", "eth0/1" },
        { "^[\\w-.-0]+$", "a./0", "," },
        { "^[[:alpha:]-_\\d-.]+$", "a-_1.", "/" },
        { "^[:alpha:]+$", "alpha:", "beta" },
        { "^[.0.]+$", "0.0", "01" },
        { "^[[=a=]$", "=", "b" },
        { "^[[:alpha]+$", "[:alpha", "beta" },
        { "^*lan$", "wlan", "lan0" },
        { "^{2}b$", "b", "ab" },
        { "^+eth\\b+\\W", "eth.0", "xeth.0" },
        /* Features that only a full regular expression library supports. */
        { "^\\pL\\pN$", "\u03b21", "11" },
        { "^\\p{Greek}+$", "\u03b1\u03b2", "ab" },
        { "^\\P{Greek}\\p{^L}$", "a1", "\u03b21" },
        { "^[\\pL\\d]+$", "\u03b21", "-" },
        { "^\\Qa.b\\E+$", "a.bb", "axb" },
        { "^a\\Q+(", "a+(", "aa(" },
        { "^\\x41\\x{e9}\\102$", "A\u00e9B", "AeB" },
        { "\\n", "a\nb", "ab" },
        { "^[\\D]+$", "eth", "eth0" },
        { "^[[:^digit:]]+$", "eth", "eth0" },
        { "^(?i:A)b$", "ab", "aB" },
        { "^a(?i)b$", "aB", "AB" },
        { "(?i)^a(?-i)b$", "Ab", "AB" },
        { "^(a(?i)b|c)$", "C", "A" },
        { "(?i)^[[:upper:]]\u00c9$", "a\u00e9", "ae" },
        { "(?s)^a.b$", "a\nb", "ab" },
        { "^a.b$", "a b", "a\nb" },
        { "(?U)^a+b*$", "aab", "ba" },
        { "(?ims-U)^b$", "a\nB", "ab" },
        { "^(?P<n>a)(?P<n>b)$", "ab", "a" },
        { "^b\u00fcro.$", "b\u00fcro1", "buro1" },
        { "^.{2}$", "\u00e9\u00e9", "\u00e9" },
        { "^eth.$", "eth\xe9", "eth" }, /* the name is not valid UTF-8 */
        { "^eth\\W\\W$", "eth\xe2\x82", "eth\u20ac" },
        { "^a{0,1000}$", "aaa", "b" },
        { "^((a{2}){2}){250}|b{1000}|c$", "c", "b" },
        /* A backtracking matcher would take exponential time here. */
        { "^(((\\w*)*)*)*[.-]$", "enx00112233445-", "enx001122334455" },
        /* Go rejects the remaining patterns. */
        { "^(?!eth0$)", "eth1", "eth0" },
        { "^v(?=eth).*(?<!0)$", "veth1", "veth0" },
        { "^a{0,1001}$", "aaa", "b" },
};

static struct exclude *exclude_of(const char *pattern, struct err *e)
{
        char text[2048] = "announcedInterfacesToExclude: ['";
        struct exclude *x = nullptr;

        strncat(text, pattern, sizeof(text) - 64);
        /* YAML escapes a single quote by doubling it. */
        for (char *quote = text + 32; (quote = strchr(quote, '\'')); quote += 2)
                memmove(quote + 1, quote, strlen(quote) + 1);
        strncat(text, "']\n", 4);
        return exclude_parse(&x, text, strlen(text), e) == 0 ? x : nullptr;
}

TEST(patterns_match_like_go, .rows = ARRAY_LEN(match_cases))
{
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        struct err e = {};

        x = exclude_of(match_cases[_i].pattern, &e);
        ck_assert_msg(x != nullptr, "%s: %s", match_cases[_i].pattern, e.text);
        ck_assert_msg(exclude_matches(x, match_cases[_i].yes), "%s: %s", match_cases[_i].pattern,
                match_cases[_i].yes);
        if (match_cases[_i].no)
                ck_assert_msg(!exclude_matches(x, match_cases[_i].no), "%s: %s", match_cases[_i].pattern,
                        match_cases[_i].no);
}

static const char *const bad_patterns[] = {
        "a(b",
        "[a",
        "[",
        "[^",
        "a\\",
        "*a",
        "[b-a]",
        "[[:nosuch:]]",
        "a{99999999999999999999}",
        "a{1,99999999999999999999}",
        "((a{100}){100}){100}",
        "a**",
        "\\p{Nosuch}",
        "\\q",
        "(?z)a",
        "\\C",
        "(a)\\1",
        "(?P<n>a)(?P=n)",
};

TEST(invalid_pattern_is_rejected, .rows = ARRAY_LEN(bad_patterns))
{
        struct err e = {};
        struct exclude *x = exclude_of(bad_patterns[_i], &e);

        ck_assert_msg(!x, "%s was taken", bad_patterns[_i]);
        ck_assert_msg(
                strstr(e.text, "announcedInterfacesToExclude[0]"), "%s: \"%s\"", bad_patterns[_i], e.text);
}

/* Uses the default list that MetalLB ships. */
TEST(default_list_excludes_virtual_interfaces)
{
        static const char yaml[] =
                "announcedInterfacesToExclude:\n"
                "- ^docker.*\n- ^cbr.*\n- ^dummy.*\n- ^virbr.*\n- ^lxcbr.*\n- ^veth.*\n- ^lo$\n"
                "- ^cali.*\n- ^tunl.*\n- ^flannel.*\n- ^kube-ipvs.*\n- ^cni.*\n- ^nodelocaldns.*\n"
                "- ^lxc.*\n";
        static const char *const in[] = { "docker0", "veth12ab", "lo", "cali0123", "kube-ipvs0", "lxc_health",
                "cni0" };
        static const char *const out[] = { "eth0", "ens3", "bond0", "br0", "eth0.10", "lo1", "wlan0" };
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        struct err e = {};

        ck_assert_int_eq(exclude_parse(&x, yaml, strlen(yaml), &e), 0);
        for (size_t i = 0; i < ARRAY_LEN(in); i++)
                ck_assert_msg(exclude_matches(x, in[i]), "%s", in[i]);
        for (size_t i = 0; i < ARRAY_LEN(out); i++)
                ck_assert_msg(!exclude_matches(x, out[i]), "%s", out[i]);
}

static const struct {
        const char *yaml;
        int want;
} file_cases[] = {
        { "", 0 },
        { "# nothing\n", 0 },
        { "announcedInterfacesToExclude: []\n", 0 },
        { "announcedInterfacesToExclude:\n", 0 },
        { "other: 1\n", 0 },
        { "announcedInterfacesToExclude: [\"^lo$\"]\n", 0 },
        { "announcedInterfacesToExclude: ^lo$\n", ERR_MALFORMED },
        { "announcedInterfacesToExclude: {a: b}\n", ERR_MALFORMED },
        { "announcedInterfacesToExclude: [[a]]\n", ERR_MALFORMED },
        { "announcedInterfacesToExclude: [a, {b: c}]\n", ERR_MALFORMED },
        { "- ^lo$\n", ERR_MALFORMED },
        { "just text\n", ERR_MALFORMED },
        { "announcedInterfacesToExclude: [a\n", ERR_MALFORMED },
};

TEST(validates_file_structure, .rows = ARRAY_LEN(file_cases))
{
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        struct err e = {};
        int r = exclude_parse(&x, file_cases[_i].yaml, strlen(file_cases[_i].yaml), &e);

        ck_assert_msg(r == file_cases[_i].want, "\"%s\": got %d, %s", file_cases[_i].yaml, r, e.text);
        ck_assert((x != nullptr) == (r == 0));
        ck_assert((e.text[0] != '\0') == (r < 0));
        ck_assert(!exclude_matches(nullptr, "lo"));
}

TEST(enforces_count_and_length_limits)
{
        static char yaml[EXCLUDE_COUNT_MAX * 8 + EXCLUDE_PATTERN_MAX * 2];
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        size_t len = strlen("announcedInterfacesToExclude:\n");
        struct err e = {};

        memcpy(yaml, "announcedInterfacesToExclude:\n", len);
        for (unsigned i = 0; i < EXCLUDE_COUNT_MAX; i++, len += 4)
                memcpy(yaml + len, "- a\n", 4);
        ck_assert_int_eq(exclude_parse(&x, yaml, len, &e), 0);
        memcpy(yaml + len, "- a\n", 4);
        x = exclude_free(x);
        ck_assert_int_eq(exclude_parse(&x, yaml, len + 4, &e), ERR_TOO_BIG);

        len = strlen("announcedInterfacesToExclude:\n- ");
        memcpy(yaml, "announcedInterfacesToExclude:\n- ", len);
        memset(yaml + len, 'a', EXCLUDE_PATTERN_MAX + 1);
        ck_assert_int_eq(exclude_parse(&x, yaml, len + EXCLUDE_PATTERN_MAX, &e), 0);
        x = exclude_free(x);
        ck_assert_int_eq(exclude_parse(&x, yaml, len + EXCLUDE_PATTERN_MAX + 1, &e), ERR_TOO_BIG);
}

/* A name that exceeds the matcher's memory counts as excluded. The next name is matched normally. */
TEST(match_limit_counts_as_excluded)
{
        CLEANUP(exclude_freep) struct exclude *x = nullptr;
        char full[EXCLUDE_PATTERN_MAX + 1];
        struct err e = {};

        for (size_t i = 0; i < EXCLUDE_PATTERN_MAX; i += 4)
                memcpy(full + i, i + 4 < EXCLUDE_PATTERN_MAX ? "a?.*" : "[bc]", 5);
        /* Without repeated groups, the workspace is large enough for the longest pattern. */
        x = exclude_of(full, &e);
        ck_assert_msg(x != nullptr, "%s", e.text);
        ck_assert(exclude_matches(x, "aaaaaaaaaaaaaac") && !exclude_matches(x, "aaaaaaaaaaaaaaa"));
        x = exclude_free(x);
        x = exclude_of("^a(b?c?d?e?f?g?h?i?j?k?l?m?n?o?p?q?r?s?t?u?v?w?x?){100}$", &e);
        ck_assert_msg(x != nullptr, "%s", e.text);
        ck_assert(exclude_matches(x, "a!") && !exclude_matches(x, "eth0"));
}

/* MetalLB's YAML parser accepts a key in any case, and unquoted numbers and booleans as patterns. */
TEST(accepts_same_yaml_as_metallb)
{
        static const char yaml[] = "announcedinterfacestoExclude: ['^lo$', 57, true, '^[[:word:]]+x$']\n";
        static const char *const names[] = { "lo", "eth57", "istrue", "a_x" };
        struct exclude *x = nullptr;
        struct err e = {};

        ck_assert_int_eq(exclude_parse(&x, yaml, strlen(yaml), &e), 0);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                ck_assert_msg(exclude_matches(x, names[i]), "%s", names[i]);
        ck_assert(!exclude_matches(x, "eth0") && !exclude_matches(x, "a-x"));
        exclude_free(x);
}

UNIT_MAIN();
