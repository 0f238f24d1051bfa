/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the writer and the parser of the warm start state file. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "speaker/layer2/control/state_file.h"
#include "test/lib/literal.h"
#include "test/lib/unit.h"

/* Adds one VIP of one Service. @names is a list such as "eth0,eth1", or "" for all interfaces. */
static void add(
        struct state_file_writer *w, const char *ip_text, const char *names, const char *ns, const char *name)
{
        char text[128], *remaining = text;
        const char *v[8];
        struct ip ip = literal_ip(ip_text);
        size_t n = 0;

        (void)snprintf(text, sizeof(text), "%s", names);
        while (*names && (v[n] = strsep(&remaining, ",")))
                n++;
        state_file_add(w, &ip, v, n, ns, name);
}

static void write_sample(struct state_file_writer *w)
{
        state_file_begin(w, "worker-1");
        add(w, "10.4.11.1", "eth0,eth1", "default", "web");
        add(w, "fd00::1", "", "default", "web");
        add(w, "fd00::1", "", "kube-system", "other");
        state_file_end(w);
}

/* The checksum was computed independently, with Python's zlib.crc32. */
static const char sample[] = "metallb-speaker-announces 1\n"
                             "node worker-1\n"
                             "10.4.11.1 eth0 eth1 default/web\n"
                             "fd00::1 default/web kube-system/other\n"
                             "end 2 e26d032c\n";

TEST(writes_documented_format)
{
        struct state_file_writer w = {};

        write_sample(&w);
        ck_assert(buf_ok(&w.out));
        ck_assert_str_eq(buf_str(&w.out), sample);
        write_sample(&w); /* The writer can be reused. */
        ck_assert_str_eq(buf_str(&w.out), sample);
        buf_fini(&w.out);
}

TEST(parses_written_file)
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        struct ip four = literal_ip("10.4.11.1"), six = literal_ip("fd00::1");
        struct err e = {};

        ck_assert_msg(state_file_parse(&s, sample, strlen(sample), &e) == 0, "%s", e.text);
        ck_assert_str_eq(s->node, "worker-1");
        ck_assert_uint_eq(s->n, 2);
        ck_assert(ip_equal(&s->vips[0].ip, &four));
        ck_assert_uint_eq(s->vips[0].n_interfaces, 2);
        ck_assert_str_eq(s->vips[0].interfaces[1], "eth1");
        ck_assert_uint_eq(s->vips[0].n_services, 1);
        ck_assert(ip_equal(&s->vips[1].ip, &six));
        ck_assert_uint_eq(s->vips[1].n_interfaces, 0);
        ck_assert_uint_eq(s->vips[1].n_services, 2);
        ck_assert_str_eq(s->vips[1].services[1], "kube-system/other");
}

TEST(empty_set_is_valid)
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        struct state_file_writer w = {};

        state_file_begin(&w, "n");
        state_file_end(&w);
        ck_assert_int_eq(state_file_parse(&s, buf_str(&w.out), w.out.len, nullptr), 0);
        ck_assert_uint_eq(s->n, 0);
        buf_fini(&w.out);
}

/* Omitting an invalid interface name must not leave an empty list, which would mean "all interfaces". */
static const struct {
        const char *names, *line; /* line is nullptr if the VIP must be omitted. */
} odd_cases[] = {
        { "eth 0", nullptr },
        { "eth0\n1.2.3.4", nullptr },
        { "a/b", nullptr },
        { "a:1", nullptr },
        { "sixteen-letters-", nullptr },
        { "fifteen-letters", "10.4.11.1 fifteen-letters default/web\n" },
        { "a/b,eth0,c d", "10.4.11.1 eth0 default/web\n" },
        { "*", "10.4.11.1 * default/web\n" },
};

TEST(invalid_interface_names_are_omitted, .rows = ARRAY_LEN(odd_cases))
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        struct state_file_writer w = {};

        state_file_begin(&w, "n");
        add(&w, "10.4.11.1", odd_cases[_i].names, "default", "web");
        state_file_end(&w);
        ck_assert_int_eq(state_file_parse(&s, buf_str(&w.out), w.out.len, nullptr), 0);
        ck_assert_uint_eq(s->n, odd_cases[_i].line ? 1 : 0);
        if (odd_cases[_i].line)
                ck_assert_ptr_nonnull(strstr(buf_str(&w.out), odd_cases[_i].line));
        buf_fini(&w.out);
}

TEST(truncated_file_is_rejected)
{
        for (size_t len = 0; len < strlen(sample); len++) {
                struct state_file *s = nullptr;
                struct err e = {};
                char *exact = malloc(len + 1);

                memcpy(exact, sample, len);
                ck_assert_msg(state_file_parse(&s, exact, len, &e) < 0, "cut at %zu", len);
                ck_assert(!s && e.text[0] != '\0');
                free(exact);
        }
}

TEST(flipped_bit_is_rejected)
{
        for (size_t bit = 0; bit < 8 * strlen(sample); bit++) {
                struct state_file *s = nullptr;
                char *exact = malloc(strlen(sample));

                memcpy(exact, sample, strlen(sample));
                exact[bit / 8] = (char)(exact[bit / 8] ^ 1 << bit % 8);
                ck_assert_msg(state_file_parse(&s, exact, strlen(sample), nullptr) < 0, "bit %zu", bit);
                ck_assert_ptr_null(s);
                free(exact);
        }
}

/* Reference implementation of CRC-32 that processes one bit at a time. */
static uint32_t slow_crc(const char *p, size_t len)
{
        uint32_t c = 0xffffffff;

        for (size_t i = 0; i < len; i++) {
                c ^= (unsigned char)p[i];
                for (int k = 0; k < 8; k++)
                        c = c & 1 ? c >> 1 ^ 0xedb88320 : c >> 1;
        }
        return ~c;
}

#define HEAD "metallb-speaker-announces 1\nnode n\n"

/* Files with a correct checksum, as a different program or an attacker could write them. */
static const struct {
        const char *text;
        int want;
} checksummed_cases[] = {
        { HEAD "end 0 ", 0 },
        { HEAD "1.2.3.4 a/b\nend 1 ", 0 },
        { HEAD "1.2.3.4 a/b\nend 01 ", 0 },
        { HEAD "1.2.3.4 eth0 a/b c/d\n::1 a/b\nend 2 ", 0 },
        { HEAD "::1 a/b\n1.2.3.4 a/b\nend 2 ", 0 },
        { HEAD "1.2.3.4 a/b\n1.2.3.4 c/d\nend 2 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\n::1 c/d\n::ffff:1.2.3.4 c/d\nend 3 ", ERR_MALFORMED },
        { "metallb-speaker-announces 2\nnode n\nend 0 ", ERR_REJECTED },
        { "metallb-speaker-announces 11\nnode n\nend 0 ", ERR_REJECTED },
        { "metallb-speaker-announces \nnode n\nend 0 ", ERR_REJECTED },
        { "metallb-controller-announces 1\nnode n\nend 0 ", ERR_MALFORMED },
        { "end 0 ", ERR_MALFORMED },
        { "\nend 0 ", ERR_MALFORMED },
        { "metallb-speaker-announces 1\nend 0 ", ERR_MALFORMED },
        { "metallb-speaker-announces 1\nnode\nend 0 ", ERR_MALFORMED },
        { "metallb-speaker-announces 1\nnode \nend 0 ", ERR_MALFORMED },
        { "metallb-speaker-announces 1\nnode a b\nend 0 ", ERR_MALFORMED },
        { "metallb-speaker-announces 1\nnods a\nend 0 ", ERR_MALFORMED },
        { HEAD "end 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend 0 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend 2 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend 99999999999999999999 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend 1", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend -1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\nend ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b\n\nend 2 ", ERR_MALFORMED },
        { HEAD "1.2.3.4\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 \nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 eth0\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4  a/b\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b \nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b eth0\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 /b\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a/b/c\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4 a\tb/c\nend 1 ", ERR_MALFORMED },
        { HEAD "1.2.3.4/32 a/b\nend 1 ", ERR_MALFORMED },
        { HEAD "fe80::1%eth0 a/b\nend 1 ", ERR_MALFORMED },
        { HEAD " a/b\nend 1 ", ERR_MALFORMED },
};

TEST(content_is_validated_despite_correct_checksum, .rows = ARRAY_LEN(checksummed_cases))
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        const char *text = checksummed_cases[_i].text;
        struct err e = {};
        char file[512];
        int r;

        (void)snprintf(file, sizeof(file), "%s%08x\n", text, slow_crc(text, strlen(text)));
        r = state_file_parse(&s, file, strlen(file), &e);
        ck_assert_msg(r == checksummed_cases[_i].want, "%d %s: %s", r, e.text, file);
        ck_assert((s != nullptr) == (r == 0) && (e.text[0] == '\0') == (r == 0));
}

TEST(embedded_nul_is_rejected)
{
        char file[128] = HEAD "1.2.3.4 a/b";
        struct state_file *s = nullptr;
        size_t len = strlen(file);

        file[len++] = '\0';
        len += (size_t)snprintf(file + len, sizeof(file) - len, "x\nend 1 ");
        len += (size_t)snprintf(file + len, sizeof(file) - len, "%08x\n", slow_crc(file, len));
        ck_assert_int_eq(state_file_parse(&s, file, len, nullptr), ERR_MALFORMED);
}

static struct ip plus(const struct ip *ip, unsigned n)
{
        struct u128 v = ip_to_u128(ip);

        v.lo += n;
        return ip_from_u128(ip->family, v);
}

TEST(ten_thousand_vips_round_trip)
{
        CLEANUP(state_file_freep) struct state_file *s = nullptr;
        struct state_file_writer w = {};
        struct ip ip = literal_ip("10.0.0.0");
        char name[32];

        state_file_begin(&w, "n");
        for (int i = 0; i < 10000; i++) {
                (void)snprintf(name, sizeof(name), "service-%d", i);
                state_file_add(&w, &ip, nullptr, 0, "default", name);
                ip = plus(&ip, 1);
        }
        state_file_end(&w);
        ck_assert(buf_ok(&w.out));
        ck_assert_int_eq(state_file_parse(&s, buf_str(&w.out), w.out.len, nullptr), 0);
        ck_assert_uint_eq(s->n, 10000);
        ck_assert_str_eq(s->vips[9999].services[0], "default/service-9999");
        buf_fini(&w.out);
}

TEST(oversized_file_is_rejected)
{
        struct state_file_writer w = {};
        struct ip ip = literal_ip("fd00::");
        char name[254], *zeros = calloc(1, STATE_FILE_BYTES_MAX + 1);
        struct state_file *s = nullptr;

        memset(name, 'a', sizeof(name) - 1);
        name[sizeof(name) - 1] = '\0';
        state_file_begin(&w, "n");
        for (int i = 0; i < 20000; i++) {
                state_file_add(&w, &ip, nullptr, 0, "default", name);
                ip = plus(&ip, 1);
        }
        state_file_end(&w);
        ck_assert(!buf_ok(&w.out));
        ck_assert_int_eq(state_file_parse(&s, zeros, STATE_FILE_BYTES_MAX + 1, nullptr), ERR_TOO_BIG);
        ck_assert_int_eq(state_file_parse(&s, zeros, STATE_FILE_BYTES_MAX, nullptr), ERR_MALFORMED);
        buf_fini(&w.out);
        free(zeros);
}

UNIT_MAIN();
